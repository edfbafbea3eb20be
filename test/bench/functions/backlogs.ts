/** Heavy backlogs of scheduled work, prepared on the fleet model without latency. */
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { bulkPuts } from '../../../lib/stores/aws/delayed/bulk-item.ts';
import { putDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import {
  bytesValue,
  listOf,
  listValue,
  numberValue,
  textValue,
} from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import {
  indexPartition,
  keyIndexListKey,
  offsetSortKey,
  tailKey,
} from '../../../lib/stores/aws/shared/table-key.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import {
  chunkObjectName,
  chunkPrefix,
  delayedObjectName,
  keyIndexPrefix,
  segmentPrefix,
} from '../../../lib/stores/format/object-key.ts';
import { encodeTailRef } from '../../../lib/stores/format/tail-ref.ts';
import { encodeUlid } from '../../../lib/stores/format/ulid.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { declareTargets, type Route } from '../simulated-aws/delay-targets.ts';
import { createFleet } from '../simulated-aws/fleet.ts';
import { createHistory } from '../simulated-aws/histories.ts';
import { SHAPES } from '../simulated-aws/replay-cpu-rows.ts';
import { INDEXED_SHAPE, writeHistory } from '../simulated-aws/written-history.ts';

const MINUTE_MS = 60_000;
const INDEX_STEPS = 8;
const COLLECTED = { streams: 32, refs: 40_000, refsPerItem: 16, orphans: 1_000 };

type Fleet = ReturnType<typeof createFleet>;

export interface Backlog {
  readonly nowMs: number;
  readonly items: readonly Item[];
  readonly objects: ReadonlyMap<string, Uint8Array>;
  /** For each kind of work, the prefixes under which it writes or deletes objects. */
  readonly prefixes: Readonly<Record<string, readonly string[]>>;
  readonly goal?: { readonly destinations: readonly string[]; readonly released: number };
}

export interface Burst {
  readonly streams: number;
  readonly publishes: number;
  /** Of each publish. */
  readonly messages: number;
  readonly bytes: number;
  readonly route?: Route;
  /** Each message of a publish has its own due time, which it shares with one of every other publish. */
  readonly isInterleaved?: boolean;
  /** The measurement ends when every destination has this many messages. */
  readonly released?: number;
}

const namesOf = (prefix: string, count: number) => range(0, count).map((at) => `${prefix}-${at}`);

function prefixesOf(
  { setUp }: Fleet,
  streams: readonly string[],
  prefixOf: typeof chunkPrefix,
): Promise<string[]> {
  return Promise.all(streams.map(async (name) => prefixOf((await setUp.log.tail(name)).streamId)));
}

async function contentsOf(fleet: Fleet): Promise<Pick<Backlog, 'nowMs' | 'items' | 'objects'>> {
  const objects = new Map<string, Uint8Array>();
  for (const name of fleet.objects.names()) objects.set(name, await fleet.objects.get(name));
  return { nowMs: fleet.clock.nowMs(), items: fleet.table.items(), objects };
}

/** Leaves the last step of the indexer due, which has the largest merge. */
async function prepareIndex(fleet: Fleet, stream: string): Promise<void> {
  const { table, objects, clock, setUp } = fleet;
  await writeHistory(fleet, INDEXED_SHAPE, stream);
  const { streamId } = await setUp.log.tail(stream);
  await putDue({ ...setUp, table }, { kind: 'keys', streamId, dueMs: clock.nowMs() });
  const { maintenance } = fleet.open({ table, objects }).store;
  const stop = new AbortController();
  let steps = 0;
  table.watch(({ key }) => {
    if (isDeepStrictEqual(key, keyIndexListKey(streamId)) && ++steps === INDEX_STEPS - 1)
      stop.abort();
  });
  await maintenance.run(stop.signal);
  if (!stop.signal.aborted) throw new Error(`the indexer ended after ${steps} steps`);
}

/** Writes the index of many single publishes without their objects, and older objects to which nothing refers. */
async function prepareCollection(
  { table, objects, clock, setUp }: Fleet,
  stream: string,
): Promise<void> {
  const { refs, refsPerItem, orphans } = COLLECTED;
  await declareStream(setUp, stream, {});
  const tail = await table.get(tailKey(stream));
  const { streamId } = decodeTail(tail);
  const timeMs = clock.nowMs();
  for (let at = 1; at <= orphans; at++)
    await objects.put(
      chunkObjectName({ streamId, ulid: encodeUlid(timeMs - at, streamId) }),
      Buffer.alloc(1),
    );
  const refAt = (offset: number) => {
    const ulid = encodeUlid(timeMs + offset, streamId);
    return bytesValue(encodeTailRef({ ulid, count: 1, bytes: 256, timeMs, opensSegment: false }));
  };
  for (let base = 0; base < refs; base += refsPerItem) {
    const key = { k: textValue(indexPartition(streamId)), s: textValue(offsetSortKey(base)) };
    const r = listValue(...range(base, base + refsPerItem).map(refAt));
    await table.put({ item: { ...key, a: numberValue(timeMs), r } }, 'orphan');
  }
  const end = numberValue(refs);
  const advanced = {
    n: listValue(end, ...listOf(tail, 'n').slice(1)),
    b: end,
    l: numberValue(refs - 1),
  };
  await table.put({ item: { ...tail, ...advanced } }, 'orphan');
  await putDue({ ...setUp, table }, { kind: 'removal', streamId, dueMs: timeMs });
}

/** Fills the lanes for packing, drafts and collection, each with the shape that needs the most memory. */
export async function maintenanceBacklog(seed: number): Promise<Backlog> {
  const fleet = createFleet(seed);
  const publish = async (streams: string[], { bytes, count, autoExpress = true }) => {
    const history = createHistory({ seed, fleet, bytes, noise: 1, streams });
    await fleet.run(history.publishUnflushed(count, autoExpress));
    return history;
  };
  const collected = namesOf('collected', COLLECTED.streams);
  const packed = namesOf('packed', 8);
  const flushed = namesOf('flushed', 8);
  const drafted = namesOf('drafted', 8);
  await fleet.run(prepareIndex(fleet, 'indexed'));
  for (const stream of collected) await fleet.run(prepareCollection(fleet, stream));
  await fleet.run((await publish(packed, SHAPES['64 KiB'])).seal());
  await publish(drafted, SHAPES['4 KiB']);
  await publish(flushed, SHAPES['256 B, auto_express: all']);
  const prefixes = {
    'key indexes': await prefixesOf(fleet, ['indexed'], keyIndexPrefix),
    collection: await prefixesOf(fleet, collected, chunkPrefix),
    packing: await prefixesOf(fleet, packed, segmentPrefix),
    drafts: await prefixesOf(fleet, drafted, segmentPrefix),
    flushes: await prefixesOf(fleet, flushed, chunkPrefix),
  };
  return { ...(await contentsOf(fleet)), prefixes };
}

async function publishTogether({ clock, setUp }: Fleet, targets, burst: Burst): Promise<void> {
  const delay = { kind: 'at', ms: clock.nowMs() + MINUTE_MS };
  const delayed = range(0, burst.messages).map((index) => ({ index, delay, field: 'at' }));
  for (let at = 0; at < burst.publishes; at++) {
    const batch = batchOf(...delayed.map(() => randomBytes(burst.bytes)));
    await targets[at % targets.length].publish(setUp, { batch, delayed });
  }
}

/** Writes bulks straight to the stores, because publishing millions of messages takes minutes. The targets share their ids. */
async function writeInterleaved(
  { clock, setUp, table, objects }: Fleet,
  targets,
  burst: Burst,
): Promise<void> {
  const heldMs = clock.nowMs();
  const singles = range(0, burst.messages).map(() => batchOf(randomBytes(burst.bytes)));
  const object = Buffer.concat(singles.map(({ records }) => records));
  for (let written = 0; written < burst.publishes; written += targets.length) {
    const ids = singles.map((_, at) => setUp.delayedIds.mint(heldMs + 1 + at, heldMs));
    for (const target of targets) {
      const timers = singles.map(({ records: record, bytes }, at) => ({
        message: { id: ids[at], target, heldMs, bytes },
        record,
        jsonChecked: true,
      }));
      const ulid = encodeUlid(heldMs, setUp.random.hex128());
      await objects.put(delayedObjectName(target.id, ulid), object);
      for (const { item } of bulkPuts(timers, ulid)) await table.put({ item }, 'orphan');
    }
  }
}

/** Incompressible delayed messages that are all due. Their targets take the shards in turn. */
export async function deliveryBacklog(seed: number, burst: Burst): Promise<Backlog> {
  const { streams: count, route, isInterleaved, released } = burst;
  const fleet = createFleet(seed);
  const targets = await fleet.run(declareTargets(fleet.setUp, { count, prefix: 'delayed', route }));
  const prepare = isInterleaved ? writeInterleaved : publishTogether;
  await fleet.run(prepare(fleet, targets, burst));
  await fleet.run(fleet.sleep(MINUTE_MS));
  const destinations = targets.flatMap((target) => target.destinations);
  return {
    ...(await contentsOf(fleet)),
    prefixes: { releases: await prefixesOf(fleet, destinations, chunkPrefix) },
    ...(released && { goal: { destinations, released } }),
  };
}
