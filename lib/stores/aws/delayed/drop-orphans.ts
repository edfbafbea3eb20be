/**
 * Drops the delayed messages of deleted targets before they are due (PROTOCOL R12c). A shard is sorted by due time, so
 * one scan serves all deletions that precede it. The shard's item has r while another scan is wanted, and c, the
 * position of the current one.
 */
import type { DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { RELEASED_MAX } from '../../../core/delayed/release-plan.ts';
import { countOf } from '../../../core/groups/offset-runs.ts';
import { streamId } from '../../../core/log/ids.ts';
import type { OrphanOptions } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import { shardKey, TIMER_SHARDS, timerPartition, tombstoneKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';
import {
  type Bulk,
  bulkBatches,
  decodeEntry,
  loadBulks,
  pointedBulks,
  timersOf,
} from './bulk-item.ts';
import { PLAN_BYTES_MAX } from './choose-plan.ts';
import { closePlan, deleteMessages } from './execute-plan.ts';
import { BEYOND_IDS, FIRST_ID, liveTargets } from './list-delayed.ts';
import { BULKS_MAX, withinLimits } from './list-due.ts';
import { coverageOf, decodeShard, planUpdate, type ShardState } from './shard-item.ts';
import { byId, type StoredTimer } from './timer-item.ts';

/** A release that takes a plan over reads its records. */
const PLAN_LIMITS = { countMax: RELEASED_MAX, bytesMax: PLAN_BYTES_MAX };

/** Per shard and run. Each reads up to 1,000 items or 1 MB. */
const STEPS_MAX = 25;
/** Steps that drop nothing. Bounds the cost of frequent deletions beside a large backlog of live messages. */
const IDLE_STEPS_MAX = 5;

/** Bounds how long a scan waits that another process asked for and then left. */
const IDLE_LOOK_MS = 3_600_000;

/** Only maintenance asks for scans, so while it has nothing to do, the shards are rarely read. */
export function orphanDropper(context: AwsContext): (options: OrphanOptions) => Promise<void> {
  let quietUntilMs = 0;
  return async (options) => {
    if (options.isIdle && context.clock.elapsedMs() < quietUntilMs) return;
    quietUntilMs = 0;
    if (!(await dropOrphans(context, options)))
      quietUntilMs = context.clock.elapsedMs() + IDLE_LOOK_MS;
  };
}

/** Returns whether any scan was wanted. */
async function dropOrphans(context: AwsContext, options: OrphanOptions): Promise<boolean> {
  const shards = Array.from({ length: TIMER_SHARDS }, (_, shard) => shard);
  const items = await context.table.getMany(shards.map(shardKey));
  const wanted = new Set(
    items.filter((item) => item['r'] ?? item['c']).map((item) => textOf(item, 'k')),
  );
  const scans = shards
    .filter((shard) => wanted.has(timerPartition(shard)))
    .map((shard) => scanShard(context, shard, options));
  // A function must not return while a scan is still running.
  await Promise.allSettled(scans);
  await Promise.all(scans);
  return scans.length > 0;
}

async function scanShard(
  context: AwsContext,
  shard: number,
  { dropped, signal }: OrphanOptions,
): Promise<void> {
  for (
    let [steps, idle] = [0, 0];
    steps < STEPS_MAX && idle < IDLE_STEPS_MAX && !signal.aborted;
    steps++
  ) {
    const count = await scanPage(context, shard);
    if (count === undefined) return;
    if (count === 0) idle++;
    else dropped(count);
  }
}

/** Returns the number dropped, or undefined if no scan is wanted. Leaves a page only once it has no orphans. */
async function scanPage(context: AwsContext, shard: number): Promise<number | undefined> {
  const { table } = context;
  const item = await loadScan(table, shard);
  if (item?.['c'] === undefined) return undefined;
  // As in a release, the shard is read before the messages.
  await awaitTracked(context, item);
  const from = textOf(item, 'c');
  const { items, next } = await table.query({
    k: timerPartition(shard),
    from,
    to: BEYOND_IDS,
    limit: RELEASED_MAX,
  });
  const orphans = await orphansIn(table, items);
  if (orphans.length > 0)
    return await drop(
      context,
      { shard, state: decodeShard(item) },
      withinLimits(orphans, PLAN_LIMITS),
    );
  const last = next === undefined ? undefined : items.at(-1);
  await table.update(
    {
      key: shardKey(shard),
      update: last ? 'SET #c = :to' : 'REMOVE #c',
      condition: '#c = :from',
      values: {
        ':from': textValue(from),
        ...(last && { ':to': textValue(`${textOf(last, 's')}~`) }),
      },
    },
    'hint',
  );
  return 0;
}

/** Reads the shard's item, and starts a scan if one is wanted and none is in progress. */
async function loadScan(table: Table, shard: number): Promise<Item | undefined> {
  const key = shardKey(shard);
  const item = await table.get(key);
  if (item?.['r'] === undefined || item['c'] !== undefined) return item;
  const start = {
    key,
    update: 'SET #c = :first REMOVE #r',
    condition: 'attribute_exists(#r) AND attribute_not_exists(#c)',
    values: { ':first': textValue(FIRST_ID) },
  };
  return (await table.update(start, 'hint')).item;
}

/** The orphans that have items of their own, or else those of some whole bulks. In release order. */
async function orphansIn(table: Table, page: readonly Item[]): Promise<readonly StoredTimer[]> {
  const entries = page.map(decodeEntry);
  const timers = entries.flatMap(({ timer }) => timer ?? []);
  const bulks = await pointedBulks(table, entries);
  const deleted = await deletedTargets(table, [
    ...timers.map(({ message }) => message.target),
    ...bulks.map(({ target }) => target),
  ]);
  const orphans = timers.filter(({ message }) => deleted.has(message.target.id));
  if (orphans.length > 0) return orphans;
  const orphaned = leadingBulks(bulks.filter(({ target }) => deleted.has(target.id)));
  for (const keys of bulkBatches(orphaned.map(({ key }) => key)))
    for (const bulk of await loadBulks({ table }, keys))
      orphans.push(...timersOf(bulk, bulk.pending));
  return orphans.sort(byId);
}

/** As many as fit in one plan, and always the first. */
function leadingBulks(bulks: readonly Bulk[]): readonly Bulk[] {
  let count = 0;
  return bulks.slice(0, BULKS_MAX).filter(({ pending }, at) => {
    count += countOf(pending);
    return at === 0 || count <= RELEASED_MAX;
  });
}

/** Absence alone is no proof, because a restore can lose an item. Nor is a tombstone, which also precedes a creation. */
async function deletedTargets(
  table: Table,
  targets: readonly DelayTarget[],
): Promise<ReadonlySet<string>> {
  const live = await liveTargets(table, targets);
  const absent = new Set<string>(targets.map(({ id }) => id)).difference(live);
  const tombstones = await getAll(
    table,
    [...absent].map((id) => tombstoneKey(streamId(id))),
  );
  return new Set(tombstones.map((item) => textOf(item, 's')));
}

/** A plan without destinations, which any release also completes and counts. Returns 0 if this process did not. */
async function drop(
  context: AwsContext,
  { shard, state }: { readonly shard: number; readonly state: ShardState },
  orphans: readonly StoredTimer[],
): Promise<number> {
  const plan = {
    seq: state.seq + 1,
    ...coverageOf(orphans),
    sendings: [],
    dropped: { unroutable: 0, target_deleted: orphans.length },
  };
  const written = await context.table.update(planUpdate(shard, state, plan), 'versioned');
  if (written.kind === 'conflict') return 0;
  const active = { shard, plan, isResumed: false };
  await deleteMessages(context, active, orphans);
  return (await closePlan(context, active)) ? plan.count : 0;
}
