/** Sizes a push runner's claims and settles them from the result of each call (SPEC PU7-PU10). */
import { countOfRows, runsOfRows } from '../groups/delivery-row.ts';
import { RELEASE, type Rejection } from '../groups/fail-delivery.ts';
import { BACK_OFF_DEFAULT, backOffMs, type GroupSettings } from '../groups/group.ts';
import { type Claim, expiriesAfter, isExpired } from '../groups/group-state.ts';
import type { GroupView, Source } from '../groups/group-view.ts';
import { common, countOf } from '../groups/offset-runs.ts';
import type { Selection } from '../groups/plan-settlement.ts';
import { errorCodeOf } from './pace.ts';
import type { CallResult, ItemFailure } from './target.ts';

export interface PushLimits {
  readonly callsMax: number;
  /** Leaves fewer messages than a full batch for later. */
  readonly awaitsFullBatch: boolean;
}

/** Whether no message is unscanned, in flight or waiting for a retry. Reads no rows, so it is as atomic as the state. */
export function isFinished({ state, next }: Pick<GroupView, 'state' | 'next'>): boolean {
  return !isActive({ state, next }) && state.totals.parked === 0 && !state.needsRecount;
}

export function isActive({ state, next }: Pick<GroupView, 'state' | 'next'>): boolean {
  const { claimed, claims, lanes, reserved, totals } = state;
  return claimed < next || claims.size > 0 || totals.open > 0 || !!lanes || !!reserved?.length;
}

/** Counting claims keeps the limit across runners. */
export function isAtCallLimit(
  { settings, nowMs }: GroupView,
  held: readonly Claim[],
  { callsMax }: PushLimits,
): boolean {
  const open = held.filter((claim) => !isExpired(claim, nowMs));
  return open.length >= (settings.mode === 'single_active' ? 1 : callsMax);
}

/** A message goes alone if it has failed, or if one failure would end it (SPEC PU9). */
export function mustGoAlone({ settings, rows }: GroupView, source: Source): boolean {
  if (settings.maxAttempts === 1) return true;
  if (source.kind === 'fresh') return false;
  if (source.kind === 'expired' && expiriesAfter(source.claim) > 0) return true;
  const failed = rows.filter(({ failures, expiries }) => failures + expiries > 0);
  return common(runsOfRows(failed), source.candidates).length > 0;
}

/** Messages that were returned after a call do not wait again. */
export function isPartialBatch(view: GroupView, source: Source, max: number): boolean {
  if (source.kind === 'fresh') return source.end - source.from < max;
  if (source.kind === 'expired' || !view.settings.queue) return false;
  return countOf(source.candidates) < max && countOfRows(view.rows) < max;
}

export interface SentMessage {
  readonly offset: number;
  readonly attempt: number;
  /** Set if the group orders by key and the message has one. */
  readonly key?: string | undefined;
}

export interface PushSettlement {
  readonly selection: Selection;
  /** Absent for an ack. */
  readonly rejection?: Rejection;
}

/** Each distinct rejection is a write. Beyond this many, reasons are left out. */
const REJECTIONS_MAX = 16;
const ALL: Selection = { kind: 'all' };

/** In the order to apply them. Messages that are in none stay leased. */
export function planSettlements(
  settings: GroupSettings,
  sent: readonly SentMessage[],
  result: CallResult,
): readonly PushSettlement[] {
  if (result.kind === 'unavailable' || result.kind === 'gone')
    return [{ selection: ALL, rejection: RELEASE }];
  const failures = new Map(failuresOf(sent, result).map((one) => [one.offset, one]));
  if (failures.size === 0) return [{ selection: ALL }];
  const failedKeys = new Set<string | undefined>();
  const acknowledged: number[] = [];
  const rejected: Rejected[] = [];
  for (const message of sent) {
    const { offset, key } = message;
    // The nack of an earlier message returns the rest of its key (SPEC S13).
    if (key !== undefined && failedKeys.has(key)) continue;
    const failure = failures.get(offset);
    if (failure === undefined) {
      acknowledged.push(offset);
      continue;
    }
    failedKeys.add(key);
    const rejection = rejectionOf(settings, message, failure);
    if (rejection) rejected.push({ offset, rejection });
  }
  const acks: readonly PushSettlement[] =
    acknowledged.length === 0 ? [] : [{ selection: { kind: 'offsets', offsets: acknowledged } }];
  return [...joinRejections(rejected), ...acks];
}

function failuresOf(sent: readonly SentMessage[], result: CallResult): readonly ItemFailure[] {
  if (result.kind === 'done') return result.failures;
  const reason = errorCodeOf(result) ?? '';
  const terminal = result.kind === 'too_large' && sent.length === 1;
  return sent.map(({ offset }) => ({ offset, reason, terminal }));
}

/** A queue without a backoff gets a group's, because an immediate retry would repeat the call in a tight loop. */
function rejectionOf(
  { queue, mode, maxAttempts, backOff }: GroupSettings,
  { attempt }: SentMessage,
  { reason = '', terminal, delayMs }: ItemFailure,
): Rejection | undefined {
  if (terminal) return { kind: 'terminal', reason };
  if (delayMs !== undefined) return { kind: 'delayed', delayMs, reason };
  if (!queue || backOff.baseMs > 0 || attempt >= maxAttempts) return { kind: 'failed', reason };
  // Waiting in the claim holds up the later messages, and so keeps the order.
  if (mode === 'single_active') return undefined;
  return { kind: 'failed', delayMs: backOffMs(BACK_OFF_DEFAULT, attempt), reason };
}

interface Rejected {
  readonly offset: number;
  readonly rejection: Rejection;
}

function joinRejections(rejected: readonly Rejected[]): readonly PushSettlement[] {
  const alike = [...Map.groupBy(rejected, ({ rejection }) => JSON.stringify(rejection)).values()];
  if (alike.length > REJECTIONS_MAX && rejected.some(({ rejection }) => rejection.reason !== ''))
    return joinRejections(
      rejected.map(({ offset, rejection }) => ({
        offset,
        rejection: { ...rejection, reason: '' },
      })),
    );
  return alike.flatMap((some) =>
    some.slice(0, 1).map(({ rejection }) => ({
      selection: { kind: 'offsets', offsets: some.map(({ offset }) => offset) },
      rejection,
    })),
  );
}
