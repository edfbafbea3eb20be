/**
 * A consumer's stored offset (SPEC C1-C4). A missing offset is `undefined`, never 0 (SPEC C3, O17). It may be below the
 * stream's first offset but never above its next (SPEC T9).
 */
import type { ConsumerName, Offset } from '../log/ids.ts';

export interface StoredOffset {
  /** The first unread offset. */
  readonly next: Offset;
  readonly writtenMs: number;
}

/** `set` can move the offset back; `advance` cannot (SPEC C1). */
export interface OffsetChange {
  readonly kind: 'set' | 'advance';
  readonly next: Offset;
  readonly nowMs: number;
}

export type OffsetOutcome =
  | { readonly kind: 'stored'; readonly stored: StoredOffset }
  /** The offset is past the stream's `next`; nothing is stored (SPEC C4). */
  | { readonly kind: 'beyond'; readonly next: Offset };

/** An `advance` that does not move the offset is a no-op, so polling at the tail costs no writes. */
export function applyOffsetChange(
  before: StoredOffset | undefined,
  change: OffsetChange,
  { next }: { readonly next: Offset },
): OffsetOutcome {
  if (change.next > next) return { kind: 'beyond', next };
  if (change.kind === 'advance' && before !== undefined && before.next >= change.next) {
    return { kind: 'stored', stored: before };
  }
  return { kind: 'stored', stored: { next: change.next, writtenMs: change.nowMs } };
}

/** The consumers to evict when over the limit: least recently written first, then by name (SPEC C6). */
export function planRemoval<Entry extends { readonly writtenMs: number }>(
  stored: ReadonlyMap<ConsumerName, Entry>,
  limit: number,
): readonly ConsumerName[] {
  const excess = stored.size - limit;
  if (excess <= 0) return [];
  return [...stored]
    .sort(([a, left], [b, right]) => left.writtenMs - right.writtenMs || compareNames(a, b))
    .slice(0, excess)
    .map(([name]) => name);
}

/** Code point order matches UTF-8 byte order. UTF-16 order would put surrogates before U+E000. */
function compareNames(a: string, b: string): number {
  const [left, right] = [[...a], [...b]];
  for (const [index, character] of left.entries()) {
    const difference = (character.codePointAt(0) ?? 0) - (right[index]?.codePointAt(0) ?? -1);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}
