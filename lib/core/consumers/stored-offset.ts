/**
 * A consumer's stored offset (SPEC C1-C4). A missing offset is `undefined`, never 0 (SPEC C3, O17). It may be below the
 * stream's first offset but never above its next (SPEC T9).
 */
import type { ConsumerName, Offset } from '../log/ids.ts';

export interface StoredOffset {
  /** The first unread offset. */
  readonly next: Offset;
  readonly writtenMs: number;
  /** 0 until the first rewind, and raised by each (SPEC C8). */
  readonly generation: number;
  /** The last stored commit had no generation, so its reader may overwrite a rewind. */
  readonly hasUnfencedReader: boolean;
  /** The `selectionHash` of the commits since the last `set`. Absent if none stated one. */
  readonly selection?: number;
}

/** `set` can move the offset back; `advance` cannot (SPEC C1). */
export interface OffsetChange {
  readonly kind: 'set' | 'advance';
  readonly next: Offset;
  readonly nowMs: number;
  /** For an `advance`: the latest `readerGeneration` that its reader got. */
  readonly generation?: number | undefined;
  /** For an `advance`: the `selectionHash` of its reader, if that is known. */
  readonly selection?: number | undefined;
  /** For a `set`: it is the commit of a reader whose protocol has no generation. */
  readonly isCommit?: boolean | undefined;
}

export type OffsetOutcome =
  | { readonly kind: 'stored'; readonly stored: StoredOffset; readonly isRewind?: true }
  /** The commit is from before a rewind, and was ignored. */
  | { readonly kind: 'stale'; readonly stored: StoredOffset }
  /** The commit is for other messages than the stored offset, and was ignored (SPEC C15). */
  | { readonly kind: 'mismatch'; readonly stored: StoredOffset }
  /** The offset is past the stream's `next`; nothing is stored (SPEC C4). */
  | { readonly kind: 'beyond'; readonly next: Offset };

/**
 * The generation that a reader gets. Until the first rewind it is the negated offset at which the reader is known to be. That
 * reveals a rewind that had no stored offset to compare with, because there was none yet or it was deleted.
 */
export function readerGeneration({
  generation,
  next,
}: Pick<StoredOffset, 'generation' | 'next'>): number {
  return generation > 0 ? generation : 0 - next;
}

/** A stored offset below this one is a rewind for the reader. */
export function offsetReached(generation = 0): number {
  return Math.max(0 - generation, 0);
}

/** Whether the offset was moved back after a reader got this generation. */
export function isRewound(stored: StoredOffset, generation: number | undefined): boolean {
  if (generation === undefined) return false;
  if (generation > 0 || stored.generation > 0) return stored.generation !== generation;
  return stored.next < offsetReached(generation);
}

/** Whether the offset may have passed messages of this selection unread. */
export function isOtherSelection(stored: StoredOffset, selection: number | undefined): boolean {
  return selection !== undefined && (stored.selection ?? selection) !== selection;
}

/** A restore takes the stream and its stored offsets back, which is no rewind for a reader from before it. */
export function generationAfterRestore(
  generation: number | undefined,
  stored: StoredOffset | undefined,
  { point, restoredMs }: { readonly point: number; readonly restoredMs: number },
): number | undefined {
  if (generation === undefined) return undefined;
  const isRestored = stored !== undefined && stored.writtenMs < restoredMs;
  const reached = isRestored ? Math.min(stored.next, point) : point;
  return Math.max(generation, 0 - reached);
}

/** An `advance` that does not move the offset is a no-op, so polling at the tail costs no writes. */
export function applyOffsetChange(
  before: StoredOffset | undefined,
  change: OffsetChange,
  { next }: { readonly next: Offset },
): OffsetOutcome {
  if (change.next > next) return { kind: 'beyond', next };
  if (change.kind === 'advance' && before !== undefined) {
    if (isOtherSelection(before, change.selection)) return { kind: 'mismatch', stored: before };
    if (isRewound(before, change.generation)) return { kind: 'stale', stored: before };
    if (before.next >= change.next) return { kind: 'stored', stored: before };
  }
  const isRewind = before !== undefined && change.next < before.next;
  return { kind: 'stored', stored: changedOffset(before, change), ...(isRewind && { isRewind }) };
}

/** The result of a change that applies. */
export function changedOffset(
  before: StoredOffset | undefined,
  change: OffsetChange,
): StoredOffset {
  const selection = change.kind === 'set' ? undefined : (change.selection ?? before?.selection);
  return {
    next: change.next,
    writtenMs: change.nowMs,
    generation: generationAfter(before, change),
    hasUnfencedReader:
      change.kind === 'set' && !change.isCommit
        ? before?.hasUnfencedReader === true
        : change.generation === undefined,
    ...(selection !== undefined && { selection }),
  };
}

function generationAfter(before: StoredOffset | undefined, change: OffsetChange): number {
  if (before === undefined) return Math.max(change.generation ?? 0, 0);
  if (change.next >= before.next) return before.generation;
  // A plain counter would repeat its values after a deletion.
  const generation = Math.max(change.nowMs, 1);
  return before.generation < Number.MAX_SAFE_INTEGER
    ? Math.max(before.generation + 1, generation)
    : generation;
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
