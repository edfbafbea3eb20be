/**
 * Checks that delayed messages can be released: their shards are readable, each bulk has its pointer, and their bodies
 * exist. A release deletes bodies, so a restored table can refer to deleted ones.
 */

import { takeLowest } from '../../../core/groups/offset-runs.ts';
import { type AuditWatcher, damagedRecord } from '../../../ports/audit.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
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
import {
  acceptLoss,
  type BodyObject,
  bodyObjectName,
  isLossAccepted,
} from '../delayed/missing-bodies.ts';
import { decodeShard } from '../delayed/shard-item.ts';
import { decodeTimer, keyOfTimer, type StoredTimer } from '../delayed/timer-item.ts';
import { hasWakeFlag } from '../delayed/wake-deliverer.ts';
import type { Table } from '../shared/table.ts';
import { shardKey, TIMER_SHARDS, timerPartition, wakeFlagKey } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';

export async function auditDelayed(
  context: AwsContext,
  watcher: AuditWatcher,
  signal: AbortSignal,
): Promise<void> {
  const { table } = context;
  for (let shard = 0; shard < TIMER_SHARDS; shard++) await auditShard(table, shard, watcher);
  await auditPointers(table, watcher, signal);
  await auditBodies(context, watcher, { signal });
}

/** With `target`, only the messages for that stream, queue or exchange. */
export async function auditBodies(
  context: AwsContext,
  watcher: AuditWatcher,
  { signal, target }: { readonly signal: AbortSignal; readonly target?: string },
): Promise<void> {
  // Messages can share an object, and each one that this run gives up is reported.
  const accepted = new Set<string>();
  for await (const timer of timersInObjects(context.table)) {
    if (signal.aborted) return;
    const { message } = timer;
    if (target !== undefined && message.target.name !== target) continue;
    const object = await missingObjectOf(context, timer);
    if (object === undefined) continue;
    const name = bodyObjectName(object);
    if (!accepted.has(name) && (await isLossAccepted(context.objects, object))) continue;
    if (watcher.skipped) {
      await acceptLoss(context.objects, object);
      accepted.add(name);
    }
    (watcher.skipped ?? watcher.found)({ kind: 'dangling', what: describeMissing(timer, name) });
  }
}

/** Undefined if the body exists, or if the message or its target has gone meanwhile. */
async function missingObjectOf(
  { table, objects }: AwsContext,
  timer: StoredTimer,
): Promise<BodyObject | undefined> {
  const { message, body } = timer;
  if (body.kind === 'inline') return undefined;
  const object = { target: message.target, ulid: body.ulid };
  if (await objects.getRange(bodyObjectName(object), { start: 0, end: 1 })) return undefined;
  const [holder] = await table.transactGet([holderKey(timer)]);
  return holder !== undefined && (await hasTarget(table, message)) ? object : undefined;
}

function describeMissing({ message, bulk }: StoredTimer, name: string): string {
  const subject = `delayed message ${message.id}${bulk ? ' and the rest of its request' : ''}`;
  return `${subject} for ${JSON.stringify(message.target.name)}: object ${name} is missing`;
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
      bulks.flatMap(({ key, pointer, target }) => [
        bulkStateKey(key),
        keyOfTimer({ id: pointer, target }),
      ]),
    );
    const pointed = new Set(items.map(pointedBulk));
    const states = items.filter((item) => !pointedBulk(item)).map(decodeBulk);
    for (const { key, head, pointer, target } of states) {
      const hasMoved = !bulks.some((listed) => listed.pointer === pointer);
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
      yield* timersOf(bulk, takeLowest(bulk.pending, 1));
}
