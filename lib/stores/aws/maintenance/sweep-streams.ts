/**
 * Deletes the items and objects of deleted streams (PROTOCOL R10). A tombstone stays for a week,
 * and until a sweep finds nothing, because nothing else would find a write that arrives late.
 */

import { assert } from '../../../core/assert.ts';
import { groupId } from '../../../core/groups/group.ts';
import { LANES } from '../../../core/groups/group-state.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { isQueueId } from '../../../core/queues/queue.ts';
import { streamPrefix } from '../../format/object-key.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexOf, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import { removeItems } from '../shared/remove-items.ts';
import { queryWindow } from '../shared/scan-position.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import {
  bindingPartition,
  consumerPartition,
  controlKey,
  entryMarkerKey,
  entryPartitions,
  expressCursorKey,
  expressPartitions,
  groupListPartition,
  groupPartition,
  groupTombstoneKey,
  indexPartition,
  laneKey,
  laneMarkerKey,
  publisherNameKey,
  recordPartition,
  segmentPartition,
  settingsKey,
  sideKey,
  TOMBSTONES,
  tombstoneKey,
  valuePartition,
} from '../shared/table-key.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';

const DAY_MS = 86_400_000;
/** The period of the table's point-in-time recovery. */
const BACKUP_DAYS = 35;
/** Far longer than any request can stay in flight. */
const TOMBSTONE_TTL_MS = 7 * 86_400_000;
/** The interval after a sweep that found nothing. */
const SWEEP_INTERVAL_MS = DAY_MS;
/** Listing past millions of delete markers can take longer than one run, so a sweep saves its position. */
const PAGES_PER_CHECKPOINT = 20;
/** Also for slow pages, and for items. */
const CHECKPOINT_MS = 2_000;
/** Many streams are swept at once, and their open calls must end soon after the run's deadline. */
const SHARDS_AT_ONCE = 2;

export interface Tombstone {
  readonly streamId: StreamId;
  readonly deletedMs: number;
  /** The time of the next sweep. */
  readonly dueMs: number;
  /** The number of sweeps that have begun. */
  readonly sweeps: number;
  /** Its expiry has found that no delayed message is addressed to the stream. */
  readonly isUndelayed?: true;
}

export function decodeTombstone(item: Item): Tombstone {
  const deletedMs = numberOf(item, 'd');
  return {
    streamId: streamId(textOf(item, 's')),
    deletedMs,
    dueMs: item['n'] === undefined ? deletedMs : numberOf(item, 'n'),
    sweeps: item['w'] === undefined ? 0 : numberOf(item, 'w'),
    ...(item['u'] && { isUndelayed: true }),
  };
}

/** Tombstones are not sorted by due time. Beyond three pages of them, they take turns. */
export async function dueTombstones(table: Table, nowMs: number): Promise<readonly Tombstone[]> {
  const tombstones: Tombstone[] = [];
  for await (const item of queryWindow(table, { k: TOMBSTONES }, nowMs)) {
    const tombstone = decodeTombstone(item);
    if (tombstone.dueMs <= nowMs) tombstones.push(tombstone);
  }
  return tombstones;
}

/** Written before a publish creates a stream, so that its upload is swept if the creation fails. */
export function encodeTombstone(
  id: StreamId,
  { deletedMs, dueMs }: Pick<Tombstone, 'deletedMs' | 'dueMs'>,
): Item {
  const { k, s } = tombstoneKey(id);
  return {
    k: textValue(k),
    s: textValue(s),
    d: numberValue(deletedMs),
    n: numberValue(dueMs),
  };
}

/** Reschedules itself immediately if it deleted anything. */
export async function sweepTombstone(context: AwsContext, tombstone: Tombstone): Promise<void> {
  const { table, clock } = context;
  const key = tombstoneKey(tombstone.streamId);
  // Blocks any creation that is still in flight. Of the runs that have listed the tombstone, only the first continues.
  const closed = await table.update(
    {
      key,
      update: 'SET #w = :swept',
      condition: 'attribute_exists(#k) AND (attribute_not_exists(#w) OR #w < :swept)',
      values: { ':swept': numberValue(tombstone.sweeps + 1) },
    },
    'hint',
  );
  if (closed.kind === 'conflict') return;
  await awaitTracked(context, closed.item);
  // Should be impossible, but sweeping a live stream would destroy its messages.
  const alive = await context.streams.loadById(tombstone.streamId);
  assert(alive === undefined, () => `stream ${tombstone.streamId} is live but has a tombstone`);
  const pass = resumedPass(closed.item) ?? { startedMs: clock.nowMs() };
  const id = tombstone.streamId;
  const progress = new SweepProgress(context, id);
  const found =
    (closed.item?.['x'] ? await sweepShards(table, expressPartitions(id), progress) : 0) +
    (closed.item?.['y'] ? await sweepShards(table, entryPartitions(id), progress) : 0) +
    (await sweepGroups(context, id, progress)) +
    (await sweepItems(table, id, progress)) +
    (await sweepObjects(context, id, { pass, progress }));
  const nowMs = clock.nowMs();
  if (found === 0 && closed.item?.['e']) await reportErased(context, id);
  if (found === 0 && pass.startedMs - tombstone.deletedMs > TOMBSTONE_TTL_MS) {
    await table.delete({ key }, 'obsolete');
    return;
  }
  await table.update(
    {
      key,
      update: 'SET #n = :again REMOVE #p, #b',
      condition: 'attribute_exists(#k)',
      values: { ':again': numberValue(found === 0 ? nowMs + SWEEP_INTERVAL_MS : nowMs) },
    },
    'hint',
  );
}

/** Logs before it clears the mark, so that a crash repeats the line instead of losing it (SPEC A31). */
async function reportErased(
  { table, clock, telemetry, undeleteDays }: AwsContext,
  id: StreamId,
): Promise<void> {
  // S3 expires versions at midnight UTC.
  const midnightMs = Math.ceil(clock.nowMs() / DAY_MS) * DAY_MS;
  const after = (days: number) => new Date(midnightMs + days * DAY_MS).toISOString();
  telemetry.info?.('stream_erased', {
    stream_id: id,
    ...(undeleteDays !== undefined && { versions_until: after(Math.max(undeleteDays, 1)) }),
    backups_until: after(BACKUP_DAYS),
  });
  await table.update(
    { key: tombstoneKey(id), update: 'REMOVE #e', condition: 'attribute_exists(#k)' },
    'hint',
  );
}

/**
 * Dates a long sweep by its last progress. So it is reported as late only if it is stuck, and the next run starts with the
 * tasks that have waited for it.
 */
class SweepProgress {
  readonly #context: AwsContext;
  readonly #id: StreamId;
  #savedMs: number;
  #unsavedPages = 0;

  constructor(context: AwsContext, id: StreamId) {
    this.#context = context;
    this.#id = id;
    this.#savedMs = context.clock.elapsedMs();
  }

  /** Call after deleting items, and with the listing's position after a page of objects. */
  async record(pass?: Required<Pass>): Promise<void> {
    const { table, clock } = this.#context;
    if (pass) this.#unsavedPages++;
    const isRecent = clock.elapsedMs() - this.#savedMs < CHECKPOINT_MS;
    if (isRecent && this.#unsavedPages < PAGES_PER_CHECKPOINT) return;
    this.#savedMs = clock.elapsedMs();
    this.#unsavedPages = 0;
    await table.update(
      {
        key: tombstoneKey(this.#id),
        update: pass ? 'SET #n = :now, #p = :page, #b = :started' : 'SET #n = :now',
        condition: 'attribute_exists(#k)',
        values: {
          ':now': numberValue(clock.nowMs()),
          ...(pass && { ':page': textValue(pass.page), ':started': numberValue(pass.startedMs) }),
        },
      },
      'hint',
    );
  }
}

async function sweepItems(table: Table, id: StreamId, progress: SweepProgress): Promise<number> {
  const partitions = [
    indexPartition(id),
    segmentPartition(id),
    consumerPartition(id),
    publisherNameKey(id, '').k,
    sideKey(id).k,
    settingsKey(id).k,
    controlKey(id).k,
    valuePartition(id),
    // Exchanges and groups use the same tombstones.
    bindingPartition(id),
    recordPartition(id),
    groupPartition(id),
  ];
  // Before the group's partition, which holds the marker.
  if (await table.get(laneMarkerKey(id))) {
    for (let index = 1; index <= LANES; index++)
      await table.delete({ key: laneKey(id, index) }, 'obsolete');
  }
  let removed = 0;
  const beforeDelete = (keys: readonly ItemKey[]) => keepMarkers(table, id, keys);
  const afterDelete = () => progress.record();
  for (const partition of partitions)
    removed += await removeItems(table, partition, { beforeDelete, afterDelete });
  return removed;
}

async function sweepShards(
  table: Table,
  partitions: readonly string[],
  progress: SweepProgress,
): Promise<number> {
  const slots = new Slots(SHARDS_AT_ONCE);
  const afterDelete = () => progress.record();
  const counts = await allEnded(
    partitions.map((k) => slots.run(() => removeItems(table, k, { afterDelete }))),
  );
  return counts.reduce((sum, count) => sum + count, 0);
}

/**
 * Only a stream with one of these markers has sharded items. The tombstone outlives the marker, so that every later
 * sweep looks for them (PROTOCOL R17, R26). The control item tells a stream, whose erasure is reported, from a group or an exchange.
 */
async function keepMarkers(table: Table, id: StreamId, keys: readonly ItemKey[]): Promise<void> {
  const sharded = { x: expressCursorKey(id), y: entryMarkerKey(id) };
  const markers = isQueueId(id) ? sharded : { ...sharded, e: controlKey(id) };
  for (const [attribute, marker] of Object.entries(markers)) {
    if (!keys.some(({ k, s }) => k === marker.k && s === marker.s)) continue;
    await table.update(
      {
        key: tombstoneKey(id),
        update: `SET #${attribute} = :used`,
        condition: 'attribute_exists(#d)',
        values: { ':used': numberValue(1) },
      },
      'hint',
    );
  }
}

/** One listing of all objects of a stream, which may span several runs. */
interface Pass {
  readonly startedMs: number;
  readonly page?: string;
}

function resumedPass(item: Item | undefined): Pass | undefined {
  return item?.['p'] && { startedMs: numberOf(item, 'b'), page: textOf(item, 'p') };
}

async function sweepObjects(
  { objects }: AwsContext,
  id: StreamId,
  { pass, progress }: { readonly pass: Pass; readonly progress: SweepProgress },
): Promise<number> {
  const prefix = streamPrefix(id);
  let removed = 0;
  let { page } = pass;
  for (;;) {
    const { names, next } = await objects.list({ prefix, ...(page !== undefined && { page }) });
    if (names.length > 0) await objects.deleteMany(names);
    removed += names.length;
    if (next === undefined) return removed;
    page = next;
    await progress.record({ ...pass, page });
  }
}

/** Bounded by the connections a process can spare. */
const WRITE_CONCURRENCY = 16;

/**
 * Writes a tombstone for each group of a deleted stream before removing the group list (PROTOCOL R10), so that late
 * writes to a group are swept too. Returns the number of groups.
 */
async function sweepGroups(
  { table, clock }: Pick<AwsContext, 'table' | 'clock'>,
  id: StreamId,
  progress: SweepProgress,
): Promise<number> {
  const k = groupListPartition(id);
  const putTombstone = async (item: Item) => {
    const tombstone = groupTombstoneKey(groupId(hexOf(item, 'i')));
    const deletedMs = numberValue(clock.nowMs());
    const put = { k: textValue(tombstone.k), s: textValue(tombstone.s), d: deletedMs };
    await table.put({ item: put }, 'orphan');
  };
  let removed = 0;
  for (;;) {
    const { items } = await table.query({ k, limit: WRITE_CONCURRENCY });
    if (items.length === 0) return removed;
    await Promise.all(items.map(putTombstone));
    await table.deleteMany(items.map((item) => ({ k, s: textOf(item, 's') })));
    removed += items.length;
    await progress.record();
  }
}
