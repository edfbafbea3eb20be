/** The list of a stream's key indexes, and the task that extends it (PROTOCOL R40). */

import type { StreamId } from '../../../core/log/ids.ts';
import type { AwsContext } from '../aws-context.ts';
import { type DueContext, putDue } from '../maintenance/due-work.ts';
import type { Attribute, Table } from '../shared/table.ts';
import { keyIndexListKey } from '../shared/table-key.ts';
import { unlessDamaged } from '../shared/unless-damaged.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodeListed, saveListed } from './derived-list.ts';
import { ignoreStoreError, takesDrafts, taskDueMs } from './draft-schedule.ts';
import type { PlacedPiece } from './segment-item.ts';

/** Below both limits, the summaries of the pieces are as fast as an index. */
export const UNINDEXED_PIECES_MAX = 8;
export const UNINDEXED_MESSAGES_MAX = 65_536;

export interface KeyIndexList {
  readonly streamId: StreamId;
  readonly version: Attribute | undefined;
  /** In offset order. The pieces in the gaps are still to be indexed. */
  readonly indexes: readonly PlacedPiece[];
}

/** A damaged list counts as empty, and the next save replaces it. */
export async function loadKeyIndexes(table: Table, streamId: StreamId): Promise<KeyIndexList> {
  const item = await table.get(keyIndexListKey(streamId));
  const label = (): string => `the key indexes of stream ${streamId}`;
  const indexes = (item && unlessDamaged(() => decodeListed(item, label))) ?? [];
  return { streamId, version: item?.['v'], indexes };
}

export async function saveKeyIndexes(
  context: DueContext,
  { streamId, version }: KeyIndexList,
  listed: readonly PlacedPiece[],
): Promise<void> {
  await saveListed(context, { key: keyIndexListKey(streamId), version, listed });
}

/** An index holds no bodies, so it stays until all of its messages are dropped. */
export function retainedIndexes({ indexes }: KeyIndexList, first: number): readonly PlacedPiece[] {
  return indexes.filter(({ end }) => end > first);
}

/** If the task is lost, a later piece or reader makes up for it. */
export async function scheduleKeyIndex(context: AwsContext, stream: CachedStream): Promise<void> {
  if (!takesDrafts(stream)) return;
  const { streamId } = stream.tail;
  const dueMs = taskDueMs(context, 'now');
  await putDue(context, { kind: 'keys', streamId, dueMs }).catch(ignoreStoreError);
}
