/**
 * A message that a consumer has credit for is not waiting, although its server claims it a moment later. Any instance
 * can tell from the capacities that the servers state and the claims that they hold (SPEC Q13, PROTOCOL R23).
 */
import { inFlightOf, memberBy } from '../groups/group-state.ts';
import { allViews, type GroupView } from '../groups/group-view.ts';
import { shortHash } from '../groups/short-hash.ts';
import type { ConsumerCapacity } from './queue-state.ts';

/** A server states its capacity before its first receive makes it a member. */
const JOINING_MS = 30_000;

/** How many more messages the consumers accept now. A server whose membership has ended counts for nothing. */
export function creditOf(view: GroupView): number {
  const credits = (view.settings.queue?.consumers ?? [])
    .flatMap((consumer) => creditOfMember(view, consumer) ?? [])
    .sort((a, b) => a.order - b.order);
  const eligible = view.settings.mode === 'single_active' ? credits.slice(0, 1) : credits;
  return eligible.reduce((sum, { credit }) => sum + credit, 0);
}

function creditOfMember(
  view: GroupView,
  { member, capacity, atMs }: ConsumerCapacity,
): { readonly order: number; readonly credit: number } | undefined {
  const key = shortHash(member);
  const places = allViews(view).flatMap(({ state }) => {
    const found = memberBy(state, key);
    return found && view.nowMs < found.untilMs ? { state, order: found.order } : [];
  });
  if (places.length === 0 && Math.abs(view.nowMs - atMs) >= JOINING_MS) return undefined;
  const held = places.reduce((sum, { state, order }) => sum + inFlightOf(state, order), 0);
  return {
    order: places[0]?.order ?? Number.MAX_SAFE_INTEGER,
    credit: Math.max(capacity - held, 0),
  };
}
