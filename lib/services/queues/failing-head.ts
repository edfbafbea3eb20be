/** Describes the failed message behind which the rest of a queue waits (SPEC Q15). */
import { type FailingHead, failingHeadOf, stopsAtFailure } from '../../core/queues/failing-head.ts';
import type { Components } from '../components.ts';
import { timeOf } from '../groups/describe-group.ts';
import { firstParked } from '../groups/open-rows.ts';
import type { QueueSnapshot } from './queued-messages.ts';

export interface DescribedHead extends FailingHead {
  readonly ageMs: number;
}

/** Reads nothing for a queue in which later messages pass a failed one. */
export async function describeFailingHead(
  components: Components,
  { loaded, view }: QueueSnapshot,
): Promise<DescribedHead | undefined> {
  if (!stopsAtFailure(view.settings)) return undefined;
  const head = failingHeadOf(view, await firstParked(components.groups, loaded, 1));
  if (head === undefined) return undefined;
  const timeMs = (await timeOf(components, loaded, head.offset)) ?? view.nowMs;
  return { ...head, ageMs: Math.max(view.nowMs - timeMs, 0) };
}
