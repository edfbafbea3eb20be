/**
 * Generates ascending ids, so that messages with the same due time are released in arrival order (SPEC L4). Across
 * processes, ids are ordered by clock and made unique by random bits.
 */
import { createHash } from 'node:crypto';
import { type DelayedId, delayedId } from '../../core/delayed/delayed-id.ts';
import { type Idempotency, identityAt } from '../../core/log/idempotency.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';

export interface DelayedIds {
  /** Pass one `nowMs` for all messages of a request: stores find a large request by the time in its ids. */
  mint(dueMs: number, nowMs?: number, tag?: bigint): DelayedId;
}

const TIME_DIGITS = 12;
const RANDOM_DIGITS = 20;
const TAG_DIGITS = 10;
const TAGS = 16n ** BigInt(TAG_DIGITS);
/** Between the tags of one request. The ids without a tag that follow one count up from it, and must not reach the next. */
const TAG_STEP = 2n ** 24n;

/** The last digits of the id of a message with an idempotency key, by which a repeat finds it (SPEC M11). */
export function keyTag(idempotency: Idempotency | undefined, index: number): bigint | undefined {
  const key = identityAt(idempotency, index);
  if (key === undefined) return undefined;
  const position = idempotency?.kind === 'request' ? BigInt(index) : 0n;
  return (tagOf(createHash('sha256').update(key).digest('hex')) + position * TAG_STEP) % TAGS;
}

export function tagOf(hex: string): bigint {
  return BigInt(`0x${hex.slice(-TAG_DIGITS)}`);
}

export function createDelayedIds({
  clock,
  random,
}: {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly random: Random;
}): DelayedIds {
  let last = { timeMs: 0, counter: 0n };
  return {
    mint(dueMs, timeMs = clock.nowMs(), tag = undefined) {
      // Increment the counter if the clock has not advanced.
      last =
        timeMs > last.timeMs
          ? { timeMs, counter: BigInt(`0x0${random.hex128().slice(0, RANDOM_DIGITS - 1)}`) }
          : { ...last, counter: last.counter + 1n };
      if (tag !== undefined) last.counter = (last.counter / TAGS + 1n) * TAGS + tag;
      const time = last.timeMs.toString(16).padStart(TIME_DIGITS, '0');
      return delayedId(dueMs, `${time}${last.counter.toString(16).padStart(RANDOM_DIGITS, '0')}`);
    },
  };
}
