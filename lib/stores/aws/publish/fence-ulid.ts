/**
 * Prevents a commit id from ever taking effect (PROTOCOL R1) by adding it to the tail's cancelled
 * set. If the set is full, advances the horizon, which makes writers in flight upload again.
 */

import { StoreError } from '../../../ports/store-error.ts';
import { compareBytes, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { laterMs, putDue } from '../maintenance/due-work.ts';
import { bytesValue, hexValue, numberValue } from '../shared/attribute.ts';
import type { Item, Table, UpdateRequest, WriteResult } from '../shared/table.ts';
import { tailKey } from '../shared/table-key.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodeTail, TAIL, type Tail } from '../streams/tail-item.ts';

const CANCELLED_MAX = 8;
const ATTEMPTS_MAX = 8;

/** Returns the tail at the fence. A commit missing from it was spilled earlier or never applied. */
export async function fenceUlid(
  context: AwsContext,
  stream: CachedStream,
  ulid: Ulid,
): Promise<Item | undefined> {
  const { table, clock } = context;
  const { streamId } = stream.tail;
  // By then the horizon can pass the id without affecting any writer.
  await putDue(context, { kind: 'cancelled', streamId, dueMs: laterMs(clock.nowMs() + GRACE_MS) });
  let result = await table.update(cancel(stream, ulid), 'orphan');
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const { item } = result;
    if (result.kind === 'done' || item === undefined) return item;
    const tail = decodeTail(item);
    if (tail.streamId !== stream.tail.streamId || isBelowHorizon(tail, ulid)) return item;
    result = await advanceHorizon(table, { ...stream, tail }, ulid);
  }
  throw new StoreError('could not cancel a commit after its response was lost', {
    kind: 'unavailable',
    sideEffects: 'possible',
  });
}

function isBelowHorizon({ horizon }: Tail, ulid: Ulid): boolean {
  return compareBytes(horizon, ulid) >= 0;
}

function cancel({ name, tail }: CachedStream, ulid: Ulid): UpdateRequest {
  return {
    key: tailKey(name),
    update: `ADD ${TAIL.cancelled} :only`,
    condition: [
      // Defensive: ids are never reused, and recovery rejects another incarnation.
      `${TAIL.streamId} = :id`,
      // Defensive: the horizon already rejects an older id, whose entry its next advance removes.
      `${TAIL.horizon} < :ulid`,
      `(attribute_not_exists(${TAIL.cancelled}) OR size(${TAIL.cancelled}) < :max OR contains(${TAIL.cancelled}, :ulid))`,
    ].join(' AND '),
    values: {
      ':id': hexValue(tail.streamId),
      ':ulid': bytesValue(ulid),
      ':only': { BS: [ulid] },
      ':max': numberValue(CANCELLED_MAX),
    },
  };
}

/** This is the only way that ids leave the cancelled set. */
export async function advanceHorizon(
  table: Table,
  { name, tail }: CachedStream,
  horizon: Ulid,
): Promise<WriteResult> {
  const passed = tail.cancelled.filter((ulid) => compareBytes(ulid, horizon) <= 0);
  return await table.update(
    {
      key: tailKey(name),
      update: `SET ${TAIL.horizon} = :horizon${passed.length > 0 ? ` DELETE ${TAIL.cancelled} :passed` : ''}`,
      condition: `${TAIL.streamId} = :id AND ${TAIL.horizon} < :horizon`,
      values: {
        ':id': hexValue(tail.streamId),
        ':horizon': bytesValue(horizon),
        ...(passed.length > 0 && { ':passed': { BS: passed } }),
      },
    },
    'monotonic',
  );
}
