/** Validates a message's delay before it is sent (SPEC L2, L3). */
import { invalid } from '../shared/client-error.ts';
import { type Duration, millisecondsOf } from '../shared/duration.ts';
import { type TemporalTime, timeText } from '../shared/time-text.ts';
import { wholeTime } from '../shared/whole-times.ts';

/** Set at most one. */
export interface OutgoingDelay {
  /** Like `delayMs`, but also takes a duration such as `'10m'`. */
  readonly delay?: Duration;
  /** Counts from when the service accepts the message. At most 10 years; 0 or less means no delay. */
  readonly delayMs?: number;
  /** Epoch milliseconds, RFC 3339, a Date or a `Temporal` time. A past time means no delay. */
  readonly deliverAt?: number | string | DateLike;
}

/** The part of `Date` that the client uses, or a `Temporal` time. The client never reads the local clock. */
export type DateLike = { getTime(): number } | TemporalTime;

/** The API's form of a delay. */
export type WrittenDelay = { readonly delay_ms: number } | { readonly deliver_at: number | string };

const DELAY_MS_MAX = 315_360_000_000;

export function writeDelay(message: OutgoingDelay): WrittenDelay | undefined {
  const { delay, delayMs, deliverAt } = message;
  if (delay === undefined) return writeExact(message);
  if (delayMs !== undefined || deliverAt !== undefined)
    throw invalid('delay', 'set only one of delay, delayMs and deliverAt');
  const ms = millisecondsOf(delay);
  if (Number.isFinite(ms) && ms <= DELAY_MS_MAX) return { delay_ms: Math.max(ms, 0) };
  throw invalid(
    'delay',
    "delay must be milliseconds or a duration such as '10m' or '2d', of at most 10 years",
  );
}

/** The client cannot tell whether a time has passed. */
export function isDelaying(delay: WrittenDelay | undefined): boolean {
  return delay !== undefined && !('delay_ms' in delay && delay.delay_ms === 0);
}

function writeExact({ delayMs, deliverAt }: OutgoingDelay): WrittenDelay | undefined {
  if (delayMs !== undefined && deliverAt !== undefined) {
    throw invalid('deliverAt', 'delayMs and deliverAt are mutually exclusive');
  }
  if (delayMs !== undefined) {
    if (Number.isFinite(delayMs) && delayMs <= DELAY_MS_MAX) {
      return { delay_ms: Math.max(millisecondsOf(delayMs), 0) };
    }
    throw invalid('delayMs', `delayMs must be a number, at most ${DELAY_MS_MAX} (10 years)`);
  }
  if (deliverAt === undefined) return undefined;
  const time = timeText(deliverAt);
  if (typeof time === 'string') return { deliver_at: time };
  const written = typeof time === 'object' ? time?.getTime?.() : wholeTime(time);
  if (Number.isSafeInteger(written)) return { deliver_at: written };
  throw invalid(
    'deliverAt',
    'deliverAt must be milliseconds since 1970, a Date, a Temporal time or RFC 3339 text',
  );
}
