/**
 * Decides what a 502 or 504 costs a message (SPEC PU16). A proxy gives the same answer for an outage, for the message
 * that ended the receiver's process, and for all others until the restart. Only other calls tell these apart.
 */
import { BAD_GATEWAY, isIsolated } from '../groups/crashes.ts';
import { type DeliveryHistory, HISTORY_MAX } from '../groups/delivery-row.ts';
import { backOffMs, type RetryPolicy } from '../groups/group.ts';
import { countsWithoutSuccess, type Moment, type PushStatus } from './pace.ts';
import { GATEWAY_CODES, isSuspect, refusalsOf, refusedMsOf, wasOvertaken } from './refusals.ts';

/** A refused call that had one message. */
export interface SingleRefusal extends Moment {
  readonly code: string;
  readonly attempt: number;
  readonly past: DeliveryHistory;
  readonly settings: RetryPolicy;
  readonly sharesReceiver?: boolean;
}

/** `inconclusive` is a last attempt that another message may have ended, so it is repeated soon. */
export type Verdict = 'attempt' | 'inconclusive' | 'uncounted';

/** With this many refusals, a message is more likely the cause of the outages between them than their victim. */
const EXCUSED_REFUSALS_MAX = 3;
/** With this many, the same holds for a last attempt, and a message is sent only if its 502 would count. */
const UNCOUNTED_REFUSALS_MAX = 7;
/** The time that the receiver gets to restart, by the refusals of the suspect that is next. */
const RESTART_BACK_OFF = { baseMs: 1_000, factor: 2, capMs: 30_000 };
const POSTPONEMENT = { minMs: 4_000, maxMs: 300_000 };

export function verdictOf(before: PushStatus, call: SingleRefusal): Verdict {
  if (!GATEWAY_CODES.includes(call.code)) return 'uncounted';
  if (countsWithoutSuccess(before, call.nowMs)) return 'attempt';
  if (!wasOvertaken(call.past, before.successMs ?? 0) || isExcused(before, call))
    return 'uncounted';
  if (call.attempt < call.settings.maxAttempts) return 'attempt';
  // Two short restarts in a row look like a bad message, so a last attempt needs one more round.
  if (!isSuspect(call.past)) return 'uncounted';
  return mayShareCrash(before, call) ? 'inconclusive' : 'attempt';
}

/** Whether an outage since the message's last refusal explains this one. */
function isExcused(
  { outage, streak, recoveredMs = 0 }: PushStatus,
  { attempt, past, settings, startMs }: SingleRefusal,
): boolean {
  const wasUp = streak === undefined || streak.sinceMs > startMs;
  const refusalsMax =
    attempt < settings.maxAttempts ? EXCUSED_REFUSALS_MAX : UNCOUNTED_REFUSALS_MAX;
  if (wasUp && refusalsOf(past) >= refusalsMax) return false;
  return outage !== undefined || refusedMsOf(past) < recoveredMs;
}

/** Whether another message may have ended the receiver, during this call or the one before (SPEC S22). */
function mayShareCrash(
  { streak }: PushStatus,
  { code, attempt, past, settings, sharesReceiver }: SingleRefusal,
): boolean {
  if (attempt === 1 || code !== BAD_GATEWAY) return false;
  if (sharesReceiver && refusalsOf(past) < HISTORY_MAX) return true;
  return !isIsolated(past, settings) || streak !== undefined;
}

/** How long a suspect waits unsent, because another 502 would say nothing about it and could be one more crash. */
export function postponementMs(
  status: PushStatus,
  past: DeliveryHistory,
  nowMs: number,
): number | undefined {
  const { streak, refusedMs = 0 } = status;
  if (streak === undefined || countsWithoutSuccess(status, nowMs)) return undefined;
  if (!isSuspect(past) || past.history.at(-1)?.reason !== BAD_GATEWAY) return undefined;
  const isRestarting = nowMs - refusedMs < backOffMs(RESTART_BACK_OFF, refusalsOf(past));
  if (!isRestarting && refusalsOf(past) < UNCOUNTED_REFUSALS_MAX) return undefined;
  // Each postponement is a write, so they become rare while no call succeeds.
  return Math.min(POSTPONEMENT.minMs + (nowMs - streak.sinceMs) / 2, POSTPONEMENT.maxMs);
}
