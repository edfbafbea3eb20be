/**
 * Resolves a position to an offset within [first, next] (SPEC O1-O9). Callers must look up `time`, `ago` and `stored`
 * first, so an unknown position can never default to offset 0 (SPEC O17).
 */
import { assert } from '../assert.ts';
import { type Offset, offset } from './ids.ts';

/** See position-syntax.ts for the text form. */
export type Position =
  | { readonly kind: 'first' }
  | { readonly kind: 'last' }
  | { readonly kind: 'next' }
  | { readonly kind: 'offset'; readonly offset: number }
  /** The newest `count` messages, at least 1. A bigint, since readers send down to -2^63 (SPEC O7). */
  | { readonly kind: 'from-end'; readonly count: bigint }
  | { readonly kind: 'time'; readonly ms: number }
  | { readonly kind: 'ago'; readonly ms: number }
  | { readonly kind: 'stored' };

/** `at` is the result of a time lookup: the first message at or after that time, or `next` (SPEC O8). */
export type ResolvablePosition =
  | Exclude<Position, { readonly kind: 'time' | 'ago' | 'stored' }>
  | { readonly kind: 'at'; readonly offset: Offset };

/** The retained range [first, next) and the start of the newest chunk. */
export interface Retained {
  readonly first: Offset;
  readonly next: Offset;
  readonly lastChunk: Offset;
}

/** Requested offsets that are no longer retained: [requested, firstAvailable). */
export interface Gap {
  readonly requested: number;
  readonly firstAvailable: Offset;
  readonly missing: number;
  /** The messages should still be retained, but their storage is missing. */
  readonly lost?: true;
}

/** A requested time has not come yet, or messages since then may have been deleted (SPEC IN6, O8). */
export type TimeOutside = 'future' | 'trimmed';

export interface Start {
  readonly offset: Offset;
  readonly gap?: Gap;
  /** Set when the requested offset is past the tail (SPEC O6). */
  readonly clamped?: true;
  readonly timeOutside?: TimeOutside | undefined;
}

export function resolvePosition(position: ResolvablePosition, range: Retained): Start {
  assert(range.first <= range.next, () => `first ${range.first} is above next ${range.next}`);
  assert(
    range.lastChunk <= range.next,
    () => `chunk ${range.lastChunk} is above next ${range.next}`,
  );

  switch (position.kind) {
    case 'first':
      return { offset: range.first };
    case 'last':
      return { offset: notBelow(range.first, range.lastChunk) };
    case 'next':
      return { offset: range.next };
    case 'offset':
      return startAtOffset(position.offset, range);
    case 'from-end':
      return { offset: countBack(position.count, range) };
    case 'at':
      return { offset: startAtFound(position.offset, range) };
  }
}

/** Offset 0 reports a gap like any other. Readers that want the oldest message use `first` (SPEC O5). */
function startAtOffset(requested: number, range: Retained): Start {
  const { first, next } = range;
  if (requested > next) return { offset: next, clamped: true };
  if (requested >= first) return { offset: offset(requested) };

  return { offset: first, gap: { requested, firstAvailable: first, missing: first - requested } };
}

/** Overshooting reports no gap, because a count does not request specific offsets (SPEC O7). */
function countBack(count: bigint, range: Retained): Offset {
  assert(count >= 1n, () => `the count from the end must be at least 1, not ${count}`);
  const retained = range.next - range.first;
  return count >= retained ? range.first : offset(range.next - Number(count));
}

/**
 * Read the range with or after the lookup. Retention may have dropped `found`, but an offset above `next` means that
 * the range is stale or belongs to another stream.
 */
function startAtFound(found: Offset, range: Retained): Offset {
  assert(found <= range.next, () => `found offset ${found} is above next ${range.next}`);
  return notBelow(range.first, found);
}

/** A trim may have removed the start of the newest chunk or the message found. */
function notBelow(first: Offset, target: Offset): Offset {
  return target > first ? target : first;
}
