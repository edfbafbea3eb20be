/**
 * Cancels a delayed message, or several of one bulk (PROTOCOL R12d). One transaction removes them, and either checks that
 * no release has listed them or advances the shard's version. A message in an open plan cannot be cancelled, since it may
 * be delivered already.
 */

import { type DelayedId, dueMsOf } from '../../../core/delayed/delayed-id.ts';
import { NO_OFFSETS, type OffsetRuns, without } from '../../../core/groups/offset-runs.ts';
import type { AwsContext } from '../aws-context.ts';
import { underGeneration } from '../shared/generations.ts';
import { shardKey, timerKey, timerShard } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import type { IndexedBulk } from './bulk-item.ts';
import { aboveCutoff } from './cutoff-item.ts';
import { removeBodies } from './delayed-bodies.ts';
import { findBulk, findSingle, hasTarget } from './list-delayed.ts';
import { type Removal, removeCancelled, tooManyChanges } from './remove-from-bulks.ts';
import { decodeShard, lastIdOf, outsidePlan } from './shard-item.ts';
import type { StoredTimer } from './timer-item.ts';

/** Each refusal means that another plan has taken messages of the bulk. */
const REFUSALS_MAX = 20;

export async function cancelDelayed(context: AwsContext, id: DelayedId): Promise<boolean> {
  const { table } = context;
  const timer = await findSingle(table, id);
  if (timer !== undefined)
    return (await hasTarget(table, timer.message)) && (await cancelSingle(context, timer));
  const bulk = await findBulk(context, id);
  if (bulk === undefined || !(await hasTarget(table, bulk))) return false;
  return (await cancelInBulk(context, bulk, { positions: bulk.index.only(id) })).length > 0;
}

/** A stored plan from before layout 12 has raised no cutoff, but it has only messages that are due. */
export function mayUseCutoff({ clock }: AwsContext, id: DelayedId): boolean {
  return dueMsOf(id) > clock.nowMs();
}

/** For a message with an item of its own. */
export async function cancelSingle(context: AwsContext, timer: StoredTimer): Promise<boolean> {
  const { id, target } = timer.message;
  const shard = timerShard(target.id);
  const key = timerKey(shard, id);
  // A release finds a predecessor that is still committing only through this message (PROTOCOL R20).
  if (timer.previous) await context.table.transactGet([timerKey(shard, timer.previous)]);
  const anchors = mayUseCutoff(context, id) ? [aboveCutoff(shard, id)] : [];
  for (const anchor of [...anchors, outsidePlan(shard, id)]) {
    const result = await transactTracked(underGeneration(context, key), anchor, [
      { kind: 'delete', key, condition: 'attribute_exists(#k)' },
    ]);
    if (result.kind === 'done') {
      await removeBodies(context, [timer], 'request');
      return true;
    }
    if (result.steps[1]?.conditionFailed) break;
  }
  return false;
}

/**
 * Returns the positions that it removed. A plan takes a prefix of a bulk's pending messages, so it has none of these
 * unless it has the first that is still pending.
 */
export async function cancelInBulk(
  context: AwsContext,
  { key, target, index }: IndexedBulk,
  { positions, defer }: { readonly positions: OffsetRuns } & Pick<Removal, 'defer'>,
): Promise<OffsetRuns> {
  const shard = timerShard(target.id);
  const firstId = index.firstIdOf(positions);
  const fenced = underGeneration(context, timerKey(shard, firstId));
  let wanted = positions;
  const removeUnder = (anchor: Removal['anchor']): ReturnType<typeof removeCancelled> =>
    removeCancelled(fenced, key, { select: () => wanted, anchor, defer });
  if (mayUseCutoff(context, firstId)) {
    const removed = await removeUnder((pendingId) => aboveCutoff(shard, pendingId));
    if (removed !== 'refused') return removed;
  }
  for (let refusals = 0; wanted.length > 0; refusals++) {
    if (refusals === REFUSALS_MAX) throw tooManyChanges();
    const removed = await removeUnder((pendingId) => outsidePlan(shard, pendingId, key));
    if (removed !== 'refused') return removed;
    const { plan } = decodeShard(await context.table.get(shardKey(shard)));
    if (plan?.bulks.includes(key)) wanted = without(wanted, index.through(lastIdOf(plan)));
  }
  return NO_OFFSETS;
}
