/** Counts what an executed plan has stored, dropped and lost, for metrics and for waking readers (SPEC L7, L12). */

import { assert } from '../../../core/assert.ts';
import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import { deduplicatedIn } from '../../../core/delayed/release-plan.ts';
import type { Released } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import type { LoadedTimer } from './due-messages.ts';
import { type Damaged, isAccepted, type SendResult, type StreamOutcome } from './execute-plan.ts';
import { hasTarget } from './list-delayed.ts';
import type { OpenPlan } from './shard-item.ts';

/** The summary of a closed plan. `lost` comes from {@link findLost}. */
export function summarizePlan(
  plan: OpenPlan,
  sent: Exclude<SendResult, Damaged>,
  lost: ReadonlySet<number>,
): Released {
  const { count, sendings, dropped } = plan;
  if (sent.kind === 'alreadyDone') {
    // An earlier execution made the commits, so it is unknown which streams were already deleted.
    const stored = sendings.map(({ destination }) => destination.id);
    return { messages: count, oldestDueMs: oldestDueMsOf(plan), dropped, stored };
  }
  const { outcomes } = sent;
  const routed = new Set(outcomes.flatMap(({ sending }) => sending.indexes));
  const orphans = routed.difference(reachedBy(plan, outcomes)).difference(lost).size;
  return {
    ...summarizeStep(plan, outcomes),
    messages: count,
    dropped: { ...dropped, target_deleted: dropped.target_deleted + orphans },
    ...(lost.size > 0 && { lost: lost.size }),
  };
}

/** The summary of a plan that another replaces. Its messages are counted once, when the last of their plans closes. */
export function summarizeStep(plan: OpenPlan, outcomes: readonly StreamOutcome[]): Released {
  const accepted = outcomes.filter((outcome) => outcome.kind === 'accepted');
  return {
    messages: 0,
    oldestDueMs: oldestDueMsOf(plan),
    dropped: { unroutable: 0, target_deleted: 0 },
    ...deduplicatedIn(accepted.map(({ commit }) => commit)),
    stored: accepted.map(({ sending }) => sending.destination.id),
  };
}

/** The indexes of the messages that this plan, or one that it replaced, has stored in some stream. */
export function reachedBy(
  { reached = [] }: OpenPlan,
  outcomes: readonly StreamOutcome[],
): ReadonlySet<number> {
  return new Set([
    ...reached,
    ...outcomes.filter(isAccepted).flatMap(({ sending }) => sending.indexes),
  ]);
}

/**
 * The indexes of the messages whose loss an operator has accepted. A body that was swept with its deleted
 * target counts as `target_deleted` instead.
 */
export async function findLost(
  { table }: AwsContext,
  messages: readonly LoadedTimer[],
): Promise<ReadonlySet<number>> {
  const missing = [...messages.entries()].filter(([, { due }]) => due.record.length === 0);
  const lost = new Set<number>();
  for (const some of Map.groupBy(missing, ([, { due }]) => due.target.id).values())
    if (some[0] && (await hasTarget(table, some[0][1].due)))
      for (const [index] of some) lost.add(index);
  return lost;
}

function oldestDueMsOf({ ids: [first] }: OpenPlan): number {
  assert(first !== undefined, 'a release plan is empty');
  return dueMsOf(first);
}
