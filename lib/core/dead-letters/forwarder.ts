/** Tells from a group's state whether some process is forwarding its dead letters (SPEC DL13). */
import type { GroupState } from '../groups/group-state.ts';
import type { GroupView } from '../groups/group-view.ts';
import { FOLLOW_UP_MS } from '../groups/next-check.ts';
import { EMPTY_OUTBOX } from './outbox.ts';

/** Only a hint. If it is wrong, a nack waits in vain or races with the forwarder, which is safe (PROTOCOL R24). */
export function hasForwarder({
  settings,
  state,
  nowMs,
}: Pick<GroupView, 'settings' | 'state' | 'nowMs'>): boolean {
  const { plan, stalled = [] } = state.outbox ?? EMPTY_OUTBOX;
  if (plan) return plan.reason !== 'redrive' && nowMs - plan.atMs < FOLLOW_UP_MS;
  // Dead rows also stay while their destination is full, and in a group if they have none.
  return settings.queue !== undefined && stalled.length === 0 && state.totals.dead > 0;
}

/** Whether no message has died, and no plan was opened or finished, between two states. */
export function isAtStandstill(before: GroupState, after: GroupState): boolean {
  const marksOf = ({ totals, outbox = EMPTY_OUTBOX }: GroupState): string =>
    [totals.dead, outbox.sent, outbox.dropped, outbox.plan?.atMs].join();
  return marksOf(before) === marksOf(after);
}
