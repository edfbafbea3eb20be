/**
 * Cancels a delayed message (PROTOCOL R12): one transaction deletes it and bumps the shard's
 * version. A message in an open plan cannot be cancelled, since it may be delivered already.
 */

import type { DelayedId } from '../../core/delayed/delayed-id.ts';
import { encodeDelayedId } from '../../format/delayed-object.ts';
import { unavailableError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { bytesValue, numberValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import type { UpdateRequest } from '../shared/table.ts';
import { shardKey, timerKey, timerShard } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { removeFromBulk } from './bulk-item.ts';
import { removeBodies } from './delayed-bodies.ts';
import { findTimer, hasTarget } from './list-delayed.ts';
import { newShard } from './shard-item.ts';

/** The first attempt may have to create the shard's item. */
const ATTEMPTS_MAX = 3;

export async function cancelDelayed(context: AwsContext, id: DelayedId): Promise<boolean> {
  const timer = await findTimer(context.table, id);
  if (timer === undefined || !(await hasTarget(context.table, timer.message))) return false;
  const shard = timerShard(timer.message.target.id);
  const fenced = underGeneration(context, timerKey(shard, id));
  if (timer.bulk !== undefined) {
    await context.table.put(newShard(shard, false), 'versioned');
    return await removeFromBulk(fenced, timer.bulk, {
      ids: new Set([id]),
      anchor: nextVersion(shard, id),
    });
  }
  // A release finds a predecessor that is still committing only through this message (PROTOCOL R20).
  if (timer.previous) await context.table.transactGet([timerKey(shard, timer.previous)]);
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const result = await transactTracked(fenced, nextVersion(shard, id), [
      { kind: 'delete', key: timerKey(shard, id), condition: 'attribute_exists(#k)' },
    ]);
    if (result.kind === 'done') {
      await removeBodies(context, [timer], 'request');
      return true;
    }
    const [ofShard, ofTimer] = result.steps;
    if (ofTimer?.conditionFailed || ofShard?.item !== undefined) return false;
    await context.table.put(newShard(shard, false), 'versioned');
  }
  throw unavailableError(
    'could not initialize the shard of the delayed message; retry the request',
  );
}

function nextVersion(shard: number, id: DelayedId): UpdateRequest {
  return {
    key: shardKey(shard),
    update: 'SET #v = #v + :one',
    condition: 'attribute_exists(#k) AND NOT contains(#d, :id)',
    values: { ':one': numberValue(1), ':id': bytesValue(encodeDelayedId(id)) },
  };
}
