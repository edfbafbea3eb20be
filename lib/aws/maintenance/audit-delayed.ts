/**
 * Checks that delayed messages can be released: their shards are readable, each bulk has its pointer, and their bodies
 * exist. A release deletes bodies, so a restored table can refer to deleted ones.
 */

import { streamId } from '../../core/log/ids.ts';
import { delayedObjectName } from '../../format/object-key.ts';
import { type AuditWatcher, damagedRecord } from '../../ports/audit.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import {
  bulkBatches,
  bulkStateKey,
  decodeBulk,
  listBulks,
  pointedBulk,
  timersOf,
  withIndexes,
} from '../delayed/bulk-item.ts';
import { cutoffKeys, decodeCutoff } from '../delayed/cutoff-item.ts';
import { holderKey } from '../delayed/delayed-bodies.ts';
import { hasTarget } from '../delayed/list-delayed.ts';
import { decodeShard } from '../delayed/shard-item.ts';
import { decodeTimer, keyOfTimer, type StoredTimer } from '../delayed/timer-item.ts';
import { hasWakeFlag } from '../delayed/wake-deliverer.ts';
import type { Table } from '../shared/table.ts';
import { shardKey, TIMER_SHARDS, timerPartition, wakeFlagKey } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';

export async function auditDelayed(
  { table, objects }: AwsContext,
  watcher: AuditWatcher,
  signal: AbortSignal,
): Promise<void> {
  for (let shard = 0; shard < TIMER_SHARDS; shard++) await auditShard(table, shard, watcher);
  await auditPointers(table, watcher, signal);
  for await (const timer of timersInObjects(table)) {
    if (signal.aborted) return;
    const { message, body } = timer;
    if (body.kind === 'inline') continue;
    const name = delayedObjectName(streamId(message.target.id), body.ulid);
    if (await objects.getRange(name, { start: 0, end: 1 })) continue;
    const [holder] = await table.transactGet([holderKey(timer)]);
    if (holder === undefined || !(await hasTarget(table, message))) continue;
    const subject = `delayed message ${message.id}${timer.bulk ? ' and the rest of its request' : ''}`;
    const what = `${subject} for ${JSON.stringify(message.target.name)}: object ${name} is missing`;
    // A release passes over such a message by itself.
    (watcher.skipped ?? watcher.found)({ kind: 'dangling', what });
  }
}

async function auditShard(table: Table, shard: number, watcher: AuditWatcher): Promise<void> {
  try {
    decodeShard(await table.get(shardKey(shard)));
    hasWakeFlag(await table.get(wakeFlagKey(shard)));
    for (const item of await table.getMany(cutoffKeys(shard))) decodeCutoff(item);
  } catch (error) {
    ignoreCorrupt(error);
    watcher.found(damagedRecord('delay shard', String(shard)));
  }
}

async function auditPointers(
  table: Table,
  watcher: AuditWatcher,
  signal: AbortSignal,
): Promise<void> {
  for (const bulks of bulkBatches(await listBulks(table))) {
    if (signal.aborted) return;
    const items = await table.transactGet(
      bulks.flatMap(({ key, head, target }) => [
        bulkStateKey(key),
        keyOfTimer({ id: head, target }),
      ]),
    );
    const pointed = new Set(items.map(pointedBulk));
    const states = items.filter((item) => !pointedBulk(item)).map(decodeBulk);
    for (const { key, head, target } of states) {
      const hasMoved = !bulks.some((listed) => listed.head === head);
      if (hasMoved || pointed.has(key)) continue;
      const what = `delayed message ${head} and the rest of its request for ${JSON.stringify(target.name)} are not scheduled; stop all writers, and run varve audit --repair`;
      watcher.found({ kind: 'dangling', what });
    }
  }
}

/** One message stands for its bulk. */
export async function* timersInObjects(table: Table): AsyncGenerator<StoredTimer> {
  for (let shard = 0; shard < TIMER_SHARDS; shard++)
    for await (const item of queryAll(table, { k: timerPartition(shard) }))
      if (item['o']) yield decodeTimer(item);
  for (const bulks of bulkBatches(await listBulks(table)))
    for (const bulk of await withIndexes({ table }, bulks))
      yield* timersOf(bulk, bulk.index.only(bulk.head));
}
