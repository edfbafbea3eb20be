/** How far the stream of a queue that rejects publishes may grow (SPEC Q5, Q13). */

import { belowOffset, runOf, without } from '../../core/groups/offset-runs.ts';
import type { Capacity } from '../../core/log/append.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { heldRuns, lengthOf, spareCredit } from '../../core/queues/plan-sweep.ts';
import type { Batch, LogStore } from '../../ports/log-store.ts';
import { recordBytes } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { decodeBatch } from '../shared/record-headers.ts';
import { type QueueSnapshot, readSize } from './queued-messages.ts';
import { sweepQueue } from './sweep-queue.ts';

/** Removals only grow, so a capacity computed from any earlier snapshot never exceeds the limits. */
export async function capacityOf(
  components: Components,
  name: StreamName,
  batch: Batch,
): Promise<Capacity> {
  const snapshot = await sweepQueue(components, name);
  const { loaded, view } = snapshot;
  const { maxLength, maxBytes, sparesConsumers } = view.rules;
  const credit = sparesConsumers ? Math.max(spareCredit(view), 0) : 0;
  const next =
    maxLength === null ? Number.MAX_SAFE_INTEGER : view.next - lengthOf(view) + maxLength + credit;
  if (maxBytes === null) return { next, bytes: Number.MAX_SAFE_INTEGER };
  const unindexed = runOf(view.queue.indexed, loaded.stream.next);
  const free = maxBytes - view.queue.bytes - (await readSize(components.log, snapshot, unindexed));
  const room = sparesConsumers
    ? await logicalRoom(components.log, snapshot, { batch, free, credit })
    : free;
  return { next, bytes: loaded.stream.bytes + room };
}

interface Room {
  readonly batch: Batch;
  /** In body bytes. */
  readonly free: number;
  /** This many leading messages go straight to consumers. */
  readonly credit: number;
}

/** The stream counts logical bytes, so this adds what the limit ignores of the messages that fit. */
async function logicalRoom(
  log: LogStore,
  snapshot: QueueSnapshot,
  { batch, free, credit }: Room,
): Promise<number> {
  const { queue } = snapshot.view;
  const held = without(belowOffset(heldRuns(snapshot.view), queue.indexed), queue.uncounted);
  const released = batch.bytes > free ? await readSize(log, snapshot, held) : 0;
  let left = Math.max(free + released, 0);
  let fitting = 0;
  for (const [index, record] of decodeBatch(batch).entries()) {
    const counted = index < credit ? 0 : record.body.length;
    if (counted > left) break;
    left -= counted;
    fitting += recordBytes(record);
  }
  return fitting + left;
}
