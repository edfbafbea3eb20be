/** The unfinished messages of a group or queue. */
import { QUEUE_GROUP } from '../../core/queues/queue.ts';
import type { Components } from '../components.ts';
import { countQueue } from '../queues/manage-queue.ts';
import { readQueue } from '../queues/sweep-queue.ts';
import type { CountOptions } from './cold-rows.ts';
import { describeGroup } from './describe-group.ts';
import type { GroupReference } from './load-group.ts';

export interface Backlog {
  /** Includes the messages that a group's filter has yet to pass over. */
  readonly depth: number;
  /** The age of the oldest message, or 0. */
  readonly ageMs: number;
}

export async function measureBacklog(
  components: Components,
  reference: GroupReference,
  options: CountOptions = {},
): Promise<Backlog> {
  if (reference.group === QUEUE_GROUP) {
    const queue = await countQueue(components, await readQueue(components, reference.stream));
    return { depth: queue.depth, ageMs: queue.oldestAgeMs };
  }
  const { depth, oldestTimeMs } = await describeGroup(components, reference, options);
  return { depth, ageMs: ageOf(oldestTimeMs, components.clock.nowMs()) };
}

export function ageOf(oldestTimeMs: number | undefined, nowMs: number): number {
  return Math.max(nowMs - (oldestTimeMs ?? nowMs), 0);
}
