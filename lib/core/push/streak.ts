/**
 * A streak of failed calls, and the probes that it leads to (SPEC PU11, PU17). The target has one. Under fair
 * delivery, errors go to a second one, which holds back only retries. Any success ends both.
 *
 *   healthy     -- no connection, three refusals or twenty failures in a row -->  probing
 *   probing     -- a new message succeeds after failures ---------------------->  fresh first, for 2 s
 *   probing     -- any other success ------------------------------------------>  healthy
 */

import { type DeliveryHistory, FRESH } from '../groups/delivery-row.ts';
import {
  type Cause,
  NO_WAIT,
  type Probes,
  type Streak,
  type StreakHolder,
  type Wait,
} from './push-status.ts';
import { isRetry } from './refusals.ts';

/** Which messages a target gets: all that are due, one probe at a time, or new messages before retries. */
export type Mode =
  | { readonly kind: 'healthy' }
  /** The target gets one probe at a time. Without a choice, that has the messages that are next in line. */
  | { readonly kind: 'probing'; readonly choice?: Choice }
  /** New messages go before retries. Otherwise each success would only admit the next twenty failing retries. */
  | { readonly kind: 'fresh-first' };

/** The one message that a probe may have. A kind of message that must wait is absent. */
export interface Choice {
  readonly fresh: 'newest' | 'oldest' | undefined;
  readonly retry: 'longest-waiting' | 'oldest' | undefined;
}

export interface Moment {
  /** When the call began. */
  readonly startMs: number;
  readonly nowMs: number;
  /** A random number in [0, 1). */
  readonly jitter: number;
}

export interface FailedCall {
  readonly cause: Cause;
  /**
   * The waits that this failure prolongs: that of its own kind of message, or both if the other kind would fare no
   * better.
   */
  readonly prolongs: 'fresh' | 'retry' | 'both';
  readonly offset?: number | undefined;
  /**
   * Whether the waits between probes stay short, because the group's backoff is short or the message itself caused a
   * refusal. Long waits only serve to save attempts.
   */
  readonly isQuick?: boolean;
}

export const HOUR_MS = 3_600_000;
/** How long a target may fail before that no longer passes for a deployment or a restart. */
export const PATIENCE_MS = 15 * 60_000;
/**
 * The numbers of refusals and of failures in a row that start probes. A refusal speaks of the target, whereas a run of
 * errors can come from bad messages.
 */
export const IN_A_ROW = { refusals: 3, failures: 20 };
/**
 * The first wait between probes, by cause. That after a refusal is short, because a rate limit often ends within a
 * second.
 */
export const FIRST_WAIT_MS = { down: 1_000, refusal: 250, failure: 1_000 };
/**
 * The longest waits between probes. A probe can use an attempt, so retries wait longer than new messages, and longest
 * once a repair is unlikely to be near.
 */
const WAIT_MS_MAX = { quick: 1_000, fresh: 5_000, firstHour: 20_000, later: 300_000 };
/**
 * For how long new messages go first after a run of errors. Those that waited for the probes then go before the retries
 * start another streak.
 */
const FRESH_FIRST_MS = 2_000;

export function modeOf({ streak, freshSuccessMs = 0 }: StreakHolder, nowMs: number): Mode {
  if (streak?.probes === undefined)
    return { kind: nowMs - freshSuccessMs < FRESH_FIRST_MS ? 'fresh-first' : 'healthy' };
  const { cause, fresh, retry } = streak.probes;
  if (cause === 'down' && streak.failures === 0) return { kind: 'probing' };
  // Bad messages come in runs, so probes take each end in turn.
  const freshEnd = fresh.rounds > 0 && fresh.rounds % 2 === 0 ? 'oldest' : 'newest';
  const retryEnd = retry.rounds % 2 === 1 ? 'oldest' : 'longest-waiting';
  return {
    kind: 'probing',
    choice: {
      fresh: fresh.untilMs <= nowMs ? freshEnd : undefined,
      retry: retry.untilMs <= nowMs ? retryEnd : undefined,
    },
  };
}

export function streakFrom(sinceMs: number): Streak {
  return { sinceMs, failures: 0, refusals: 0 };
}

export function streakAfterFailure(
  { streak: known }: StreakHolder,
  failure: FailedCall,
  moment: Moment,
): Streak {
  const { cause } = failure;
  const before = known ?? streakFrom(moment.nowMs);
  // Errors can lie hours back, so an outage is as old as its first refusal.
  const beginsOutage = cause !== 'failure' && isOfErrors(before);
  const streak = beginsOutage ? { ...before, sinceMs: moment.nowMs } : before;
  const failures = streak.failures + Number(cause === 'failure');
  const refusals = streak.refusals + Number(cause === 'refusal');
  const isTooMany = failures >= IN_A_ROW.failures || refusals >= IN_A_ROW.refusals;
  const needsProbes = isTooMany || cause === 'down' || streak.probes !== undefined;
  const probes = needsProbes ? probesAfter(streak, failure, moment) : undefined;
  return { ...streak, failures, refusals, probes };
}

/**
 * Starts the time in which new messages go before retries, if the successful call that ended a long run of errors was
 * for new messages. `past` is the history of the call's first message.
 */
export function freshFirstAfter({
  past = FRESH,
  nowMs,
}: {
  readonly past?: DeliveryHistory | undefined;
  readonly nowMs: number;
}): StreakHolder {
  return isRetry(past) ? {} : { freshSuccessMs: nowMs };
}

/** The streak of a target that is resumed. Only the probes that errors have caused go on, and their waits start again. */
export function streakAfterResume({ streak }: StreakHolder, nowMs: number): Streak | undefined {
  if (streak?.probes?.cause !== 'failure') return undefined;
  return {
    ...streak,
    sinceMs: nowMs,
    probes: { ...streak.probes, fresh: NO_WAIT, retry: NO_WAIT },
  };
}

export function isProbedForErrors({ streak }: StreakHolder): boolean {
  return streak?.probes?.cause === 'failure';
}

export function isOfErrors({ probes, refusals }: Streak): boolean {
  return probes ? probes.cause === 'failure' : refusals === 0;
}

function probesAfter(
  { sinceMs, probes }: Streak,
  { cause, prolongs, isQuick }: FailedCall,
  moment: Moment,
): Probes {
  const ageMs = moment.nowMs - sinceMs;
  // Good messages may be among the bad, and a new one has attempts to spare.
  const isSearching = prolongs === 'fresh' && (cause === 'failure' || ageMs < PATIENCE_MS);
  const usualMaxMs = isSearching ? WAIT_MS_MAX.fresh : longestWaitMs(ageMs);
  const range = { firstMs: FIRST_WAIT_MS[cause], maxMs: isQuick ? WAIT_MS_MAX.quick : usualMaxMs };
  const waitOf = (kind: 'fresh' | 'retry'): Wait => {
    const wait = probes?.[kind] ?? NO_WAIT;
    // A call that began earlier belongs to the round that caused the wait.
    const isProlonged = [kind, 'both'].includes(prolongs) && moment.startMs >= wait.untilMs;
    return isProlonged ? nextWait(wait.rounds, range, moment) : wait;
  };
  return { cause, fresh: waitOf('fresh'), retry: waitOf('retry') };
}

export function longestWaitMs(ageMs: number): number {
  return ageMs < HOUR_MS ? WAIT_MS_MAX.firstHour : WAIT_MS_MAX.later;
}

export function nextWait(
  rounds: number,
  { firstMs, maxMs }: { readonly firstMs: number; readonly maxMs: number },
  { startMs, nowMs, jitter }: Moment,
): Wait {
  const waitMs = Math.round(Math.min(firstMs * 2 ** rounds, maxMs) * (1 - jitter / 4));
  // The longest wait includes the time that the call hung.
  const untilMs = Math.min(nowMs + Math.max(waitMs, firstMs), startMs + WAIT_MS_MAX.later);
  return { rounds: rounds + 1, untilMs };
}
