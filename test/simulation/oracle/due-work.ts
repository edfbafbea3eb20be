/** Decodes a stream's scheduled work independently of the program. */
import { type StreamId, streamId } from '../../../lib/core/log/ids.ts';

export interface DueWork {
  /**
   * c: cancelled ids, d: removal, k: key indexes, o: consumers, r: drafts, s: segments, u: a super stream (the id is then that of the super
   * stream).
   */
  readonly letter: string;
  readonly dueMs: number;
}

const ITEM = /^([0-9a-f]{12})([cdkorsux])([0-9a-f]{32})$/;

export function parseDueKey(
  sortKey: string,
): { readonly id: StreamId; readonly work: DueWork } | undefined {
  const [, time, letter, id] = ITEM.exec(sortKey) ?? [];
  if (time === undefined || letter === undefined || id === undefined) return undefined;
  return { id: streamId(id), work: { letter, dueMs: Number.parseInt(time, 16) } };
}
