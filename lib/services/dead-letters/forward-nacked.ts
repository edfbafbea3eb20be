/**
 * Forwards the messages that a nack has made dead (SPEC DL13). A source has one plan at a time, and instances that race
 * for it use up the capacity of the item that claims and acks need too.
 */
import { hasForwarder, isAtStandstill } from '../../core/dead-letters/forwarder.ts';
import type { GroupState } from '../../core/groups/group-state.ts';
import type { GroupView } from '../../core/groups/group-view.ts';
import type { Components } from '../components.ts';
import { type GroupReference, loadGroup, viewWithoutRows } from '../groups/load-group.ts';
import {
  checkNow,
  DRAIN_MS_MAX,
  forwardOrSchedule,
  leaveToSchedule,
} from '../queues/enforce-queue.ts';

const POLL_MS = 100;
const NEVER = new AbortController().signal;

/** `before` is the view that the nack was planned on, and `after` the state that it left. */
export async function forwardNacked(
  components: Components,
  source: GroupReference,
  { before, after }: { readonly before: GroupView; readonly after: GroupState },
): Promise<void> {
  const { clock, groups } = components;
  // The requests of one process already take turns.
  if (groups.isLocal) return await forwardWithRetry(components, source);
  const endMs = clock.elapsedMs() + DRAIN_MS_MAX;
  let view = before;
  while (hasForwarder(view) && clock.elapsedMs() < endMs) {
    await clock.wait(POLL_MS, NEVER);
    view = viewWithoutRows(components, await loadGroup(components, source));
  }
  // A later death also counts, so that only the last of the waiting nacks takes over from a slow forwarder.
  const isBusy = hasForwarder(view) && !isAtStandstill(after, view.state);
  if (isBusy) await checkNow(components, source);
  else await forwardWithRetry(components, source);
}

/** Tries twice, because the check that would repeat it can be half a minute away. */
export async function forwardWithRetry(
  components: Components,
  source: GroupReference,
): Promise<void> {
  try {
    await forwardOrSchedule(components, source);
  } catch (error) {
    leaveToSchedule(error);
    await forwardOrSchedule(components, source);
  }
}
