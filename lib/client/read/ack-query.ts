/** Turns the offset of an ack into a cursor, as far as its history is known (SPEC C12, C14, C15). */
import { parseCursor, writeCursor } from '../../wire/cursor.ts';
import type { Offsets } from './cursors.ts';
import type { Reader } from './running-readers.ts';

interface AckContext extends Pick<Offsets, 'generation' | 'sourceId'> {
  readonly reader: Reader | undefined;
}

/** The commit of an ack, with what its consumer's reader knows. The service refuses an invalid `through`. */
export function ackQuery(through: number | string, { reader, ...stated }: AckContext): Offsets {
  const given = parseCursor(through);
  const reached = given ?? reader?.reached;
  const generation = stated.generation ?? given?.generation ?? reader?.generation;
  const sourceId = stated.sourceId ?? reached?.sourceId;
  const isOffset = typeof through === 'number' && through >= 0 && Number.isSafeInteger(through + 1);
  const offset = isOffset ? through + 1 : given?.offset;
  if (offset === undefined) return { commit: String(through), generation, sourceId };
  if (sourceId === undefined) return { commit: offset, generation };
  const isReached = reached?.sourceId === sourceId && offset <= reached.offset;
  const timeMs = isReached ? reached.timeMs : undefined;
  const selection = given?.selection ?? reader?.selection;
  const commit = writeCursor({ sourceId, offset, timeMs, generation, selection });
  return { commit: parseCursor(commit) ? commit : offset, generation, sourceId };
}
