/** Applies a queue's limits and follows the resulting dead letters from queue to queue. */

import type { StreamName } from '../../core/log/ids.ts';
import { abandonedAtMs, depthOf } from '../../core/queues/plan-sweep.ts';
import { StoreError } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import type { Progress } from '../dead-letters/forward-dead.ts';
import { forwardDead, hasDeadLetters } from '../dead-letters/forward-dead.ts';
import type { GroupReference } from '../groups/load-group.ts';
import { LogError, queueNotFound } from '../shared/log-error.ts';
import { deleteQueue } from './queue-catalog.ts';
import { type QueueSnapshot, sweepQueue } from './sweep-queue.ts';

/** Sweeps the queue and forwards its dead letters. Deletes it and throws `queue_not_found` if it has expired. */
export async function enforceQueue(
  components: Components,
  name: StreamName,
): Promise<QueueSnapshot> {
  const snapshot = await sweepUnlessAbandoned(components, name);
  if (!hasDeadLetters(snapshot.loaded)) return snapshot;
  await drainDeadLetters(components, snapshot.loaded.reference).catch(leaveToSchedule);
  return await sweepQueue(components, name);
}

export async function sweepUnlessAbandoned(
  components: Components,
  name: StreamName,
): Promise<QueueSnapshot> {
  const snapshot = await sweepQueue(components, name);
  if (abandonedAtMs(snapshot.view) > snapshot.view.nowMs) return snapshot;
  if (await deleteQueue(components, name, { streamId: snapshot.loaded.stream.streamId })) {
    const count = depthOf(snapshot.view);
    components.metrics.reportDrop({ reason: 'queue_expired', count, queue: name });
  }
  throw queueNotFound(name);
}

/** After this long, a request leaves the remaining dead letters to the schedule. */
const DRAIN_MS_MAX = 1_000;

/** Forwards a source's dead letters, and those that they displace in turn (SPEC DL8). Returns the source's progress. */
export async function drainDeadLetters(
  components: Components,
  source: GroupReference,
): Promise<Progress> {
  const { clock } = components;
  const endMs = clock.elapsedMs() + DRAIN_MS_MAX;
  const reached = new Set<StreamName>();
  const drain = async (reference: GroupReference) => {
    let progress: Progress = 'more';
    while (progress === 'more' && clock.elapsedMs() < endMs)
      progress = await forwardDead(components, reference, reached);
    return progress;
  };
  const progress = await drain(source);
  // Set iteration also visits names that are added during the loop.
  for (const name of reached) {
    reached.delete(name);
    const swept = await sweepQueue(components, name).catch(leaveToSchedule);
    if (swept && hasDeadLetters(swept.loaded))
      await drain(swept.loaded.reference).catch(leaveToSchedule);
  }
  return progress;
}

/** For work that follows a durable write. The schedule repeats it and reports failures, so the request succeeds. */
export function leaveToSchedule(error: unknown): undefined {
  if (error instanceof StoreError || error instanceof LogError) return undefined;
  throw error;
}
