/**
 * A restore takes a stream's counters back, so offsets and claim numbers are assigned again. Its time tells the new
 * ones from those that were lost (SPEC FD9).
 */

/** Stored as JSON. */
export interface Restore {
  /** When the restore was recorded, in ms. */
  readonly at: number;
  /** The stream's end at the restore point. */
  readonly next: number;
  /** Groups have skipped the lost claim numbers, so their tokens need no tag. */
  readonly renumbered?: true;
  /** A reader whose source id predates it goes back to `next`. Unset if 0.5.0 recorded it. */
  readonly movesReaders?: true;
  /** Every event id since then lists it, so an id that lists no restore predates it. */
  readonly inEventIds?: true;
}

export interface Restorable {
  /** Oldest first. Absent if the stream was never restored. */
  readonly restores?: readonly Restore[] | undefined;
}

export function withRestore({ restores = [] }: Restorable, restore: Restore): readonly Restore[] {
  const at = Math.max(restore.at, (restores.at(-1)?.at ?? 0) + 1);
  return [...restores, { ...restore, at, movesReaders: true }];
}

/**
 * What precedes an identifier that was assigned at this offset, or by default now. Empty unless a restore came before.
 * Released clients accept only word characters at the start of a message's id.
 */
export function restoreTag(
  { restores }: Restorable,
  offset: number = Number.MAX_SAFE_INTEGER,
): string {
  const restore = restores?.findLast(({ next }) => next <= offset);
  return restore ? `r${restore.at.toString(36)}_` : '';
}

/** The prefix of claim tokens. */
export function claimTag(stream: Restorable): string {
  return stream.restores?.at(-1)?.renumbered ? '' : restoreTag(stream);
}

/** SPEC PU6. */
export function messageIdOf(
  source: Restorable & { readonly idPrefix: string },
  offset: number,
): string {
  return `${restoreTag(source, offset)}${source.idPrefix}${offset}`;
}
