/**
 * A source id names the history that an offset belongs to: a stream's id, and its latest restores (SPEC O22). Comparing
 * a reader's with the stream's gives the offset below which both histories have the same messages (SPEC O23).
 */
import type { Restorable, Restore } from './restores.ts';

interface Identified extends Restorable {
  readonly streamId: string;
}

/** The history in which a reader got its position. */
export interface Source {
  readonly streamId: string;
  /** Oldest first. Undefined for an event id that lists none, which does not mean that there were none. */
  readonly restores: readonly Pick<Restore, 'at' | 'next'>[] | undefined;
  /** The time of its cursor, which also reveals a restore that nothing has recorded (SPEC O28). */
  readonly timeMs?: number | undefined;
}

/** Bounds the length of an id. */
const RESTORES_MAX = 8;
const RADIX = 36;

const SOURCE_ID = /^[0-9a-f]{32}(?:-[0-9a-z]{1,11}_[0-9a-z]{1,11}){0,8}$/;

export function sourceIdOf({ streamId, restores = [] }: Identified): string {
  const parts = restores
    .slice(-RESTORES_MAX)
    .map(({ at, next }) => `-${at.toString(RADIX)}_${next.toString(RADIX)}`);
  return streamId + parts.join('');
}

/** Undefined for a malformed id. */
export function parseSourceId(text: string): Source | undefined {
  if (!SOURCE_ID.test(text)) return undefined;
  const [streamId = '', ...parts] = text.split('-');
  const restores = parts.map((part) => {
    const [at = 0, next = 0] = part.split('_').map((digits) => Number.parseInt(digits, RADIX));
    return { at, next };
  });
  return { streamId, restores };
}

/** The source in an event's id. Older builds refuse one that lists restores. */
export function eventSourceIdOf(stream: Identified): string {
  return stream.restores?.some(({ inEventIds }) => inEventIds)
    ? sourceIdOf(stream)
    : stream.streamId;
}

export function parseEventSourceId(text: string): Source | undefined {
  const source = parseSourceId(text);
  return source?.restores?.length === 0 ? { ...source, restores: undefined } : source;
}

/**
 * The lowest point of the restores that only the stream or only the source has. Offsets from there on may name different
 * messages in the two. Undefined if no such restore is known.
 */
export function restorePoint(
  { restores: own = [] }: Restorable,
  { restores: seen }: Source,
): number | undefined {
  if (seen === undefined) return lowestPoint(own.filter(({ inEventIds }) => inEventIds));
  const shared = own.findLast(({ at }) => seen.some((restore) => restore.at === at));
  // The id may have left out restores that the stream lacks.
  if (shared === undefined && seen.length === RESTORES_MAX) return 0;
  const isUnshared = ({ at }: Pick<Restore, 'at'>): boolean => at > (shared?.at ?? 0);
  const unseen = own.filter((restore) => isUnshared(restore) && restore.movesReaders);
  return lowestPoint([...unseen, ...seen.filter(isUnshared)]);
}

function lowestPoint(restores: readonly Pick<Restore, 'next'>[]): number | undefined {
  return restores.length === 0 ? undefined : Math.min(...restores.map(({ next }) => next));
}
