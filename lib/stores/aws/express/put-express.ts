/** Writes small chunk objects to the table instead of S3, and schedules their flush (PROTOCOL R26). */

import { StoreError } from '../../../ports/store-error.ts';
import type { ObjectPart } from '../../format/chunk-object.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { putDue } from '../maintenance/due-work.ts';
import { bytesValue, numberValue, textValue } from '../shared/attribute.ts';
import { expressCursorKey, expressKey } from '../shared/table-key.ts';
import type { Tail } from '../streams/tail-item.ts';
import { type FlushPace, flushDueMs, quietFlushDueMs } from './bundle.ts';

/** Four write units with the key. Writing and deleting a larger item costs more than an S3 PUT. */
export const EXPRESS_BYTES_MAX = 4_000;
/** Before compression. Bounds the memory of a flush. */
const RECORD_BYTES_MAX = 16 * 1024;

export function fitsExpress(parts: readonly ObjectPart[], object: Uint8Array): boolean {
  const recordBytes = parts.reduce((sum, { records }) => sum + records.length, 0);
  return object.length <= EXPRESS_BYTES_MAX && recordBytes <= RECORD_BYTES_MAX;
}

interface ExpressChunk {
  readonly ulid: Ulid;
  readonly bytes: Uint8Array;
  readonly pace: FlushPace;
}

export async function putExpress(
  context: AwsContext,
  tail: Tail,
  { ulid, bytes, pace }: ExpressChunk,
): Promise<void> {
  const { table, scheduledFlushes } = context;
  const { streamId } = tail;
  const { k, s } = expressKey(streamId, ulid);
  const scheduledMs = scheduledFlushes.get(streamId);
  const soonMs = flushDueMs(ulid);
  const dueMs =
    pace === 'busy' || scheduledMs === soonMs ? soonMs : quietFlushDueMs(streamId, ulid);
  try {
    if (scheduledMs === undefined) await createCursor(context, tail);
    await Promise.all([
      table.put({ item: { k: textValue(k), s: textValue(s), b: bytesValue(bytes) } }, 'orphan'),
      scheduledMs !== dueMs && putDue(context, { kind: 'express', streamId, dueMs }),
    ]);
  } catch (cause) {
    if (!(cause instanceof StoreError)) throw cause;
    // Nothing refers to the item yet.
    throw new StoreError(cause.message, { kind: cause.kind, sideEffects: 'none', cause });
  }
  scheduledFlushes.set(streamId, dueMs);
}

/** Precedes every express commit, so no express item is below the cursor. The sweeper also relies on it. */
async function createCursor({ table }: AwsContext, { streamId, base }: Tail): Promise<void> {
  await table.update(
    {
      key: expressCursorKey(streamId),
      update: 'SET #e = :base',
      condition: 'attribute_not_exists(#e)',
      values: { ':base': numberValue(base) },
    },
    'orphan',
  );
}
