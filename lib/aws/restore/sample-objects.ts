/** Samples a bucket for a table's objects, to tell a complete copy from an outdated or unrelated bucket (SPEC FD23). */
import { type StreamName, streamId } from '../../core/log/ids.ts';
import { chunkObjectName, delayedObjectName, segmentObjectName } from '../../format/object-key.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import { ALL_BULKS, bulkObjectName, decodeBulk, decodeEntry } from '../delayed/bulk-item.ts';
import { BEYOND_IDS, FIRST_ID, SHARDS, withLiveTargets } from '../delayed/list-delayed.ts';
import { bundleName, type Stores } from '../express/bundle.ts';
import { loadFlushedEnd } from '../express/flush-express.ts';
import { segmentHolding } from '../segments/stream-segments.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { Item, QueryRequest, Table } from '../shared/table.ts';
import { expressKey, REGISTRY, tailKey, timerPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { decodeRegistryEntry } from '../streams/create-stream.ts';
import { newestTimeMs, placeRefs } from '../streams/placed-refs.ts';
import { refsBefore } from '../streams/stream-index.ts';
import { decodeTail, type Tail } from '../streams/tail-item.ts';

/** Items that are read from each end of the registry, of a shard of delayed messages, and of the list of bulks. */
const END_ITEMS_MAX = 500;
/** Streams without objects do not count. */
const STREAMS_MAX = 100;
/** Bodies that are sampled at each end of a shard, and of the list of bulks. */
const END_BODIES_MAX = 10;
const READS_AT_ONCE = 32;

export interface Sample {
  readonly found: number;
  readonly missing: readonly string[];
}

/** Leaves out what damaged records refer to. */
export async function sampleObjects({ table, objects }: Stores): Promise<Sample> {
  const sources = [
    streamObjects(table),
    bulkBodies(table),
    ...SHARDS.map((shard) => singleBodies(table, shard)),
  ];
  const lists = await allEnded(sources.map((source) => source.catch(noneIfCorrupt)));
  const names = [...new Set(lists.flat())];
  const slots = new Slots(READS_AT_ONCE);
  const firstBytes = await allEnded(
    names.map((name) => slots.run(() => objects.getRange(name, { start: 0, end: 1 }))),
  );
  const missing = names.filter((_, at) => firstBytes[at] === undefined);
  return { found: names.length - missing.length, missing };
}

async function streamObjects(table: Table): Promise<readonly string[]> {
  const tails = await loadNewestTails(table);
  const sampled: (readonly string[])[] = [];
  for (
    let start = 0;
    start < tails.length && sampled.length < STREAMS_MAX;
    start += READS_AT_ONCE
  ) {
    const batch = tails.slice(start, start + READS_AT_ONCE);
    const lists = await allEnded(
      batch.map((tail) => outerObjects(table, tail).catch(noneIfCorrupt)),
    );
    sampled.push(...lists.filter((names) => names.length > 0));
  }
  return sampled.slice(0, STREAMS_MAX).flat();
}

/** The most recently written come first, because an outdated bucket lacks their objects. */
async function loadNewestTails(table: Table): Promise<readonly Tail[]> {
  const entries = await readEnds(table, { k: REGISTRY });
  const streams = new Set(entries.map((item) => decodeRegistryEntry(item).name));
  async function load(stream: StreamName): Promise<readonly Tail[]> {
    const item = await table.get(tailKey(stream));
    return item ? [decodeTail(item)] : [];
  }
  const slots = new Slots(READS_AT_ONCE);
  const tails = await allEnded(
    [...streams].map((stream) => slots.run(() => load(stream).catch(noneIfCorrupt))),
  );
  return tails.flat().toSorted((a, b) => newestTimeMs(b) - newestTimeMs(a));
}

/** The stream's oldest object, its newest chunk, and its newest bundle of express messages. */
async function outerObjects(table: Table, tail: Tail): Promise<readonly string[]> {
  if (tail.first === tail.next) return [];
  const chunksEnd = placeRefs(tail, tail.refs).findLast((ref) => !ref.isExpress)?.end ?? tail.base;
  const flushedEnd = await loadFlushedEnd(table, tail.streamId);
  const offsets = [...new Set([tail.first, chunksEnd - 1, flushedEnd - 1])];
  const retained = offsets.filter((offset) => offset >= tail.first);
  const names = await allEnded(retained.map((offset) => objectAt(table, tail, offset)));
  return names.filter((name) => name !== undefined);
}

/** Undefined for a message that is still in the table. */
async function objectAt(table: Table, tail: Tail, offset: number): Promise<string | undefined> {
  const { streamId: id } = tail;
  const holds = ({ base, end }: Readonly<Record<'base' | 'end', number>>): boolean =>
    base <= offset && offset < end;
  const piece = (await segmentHolding(table, id, offset))?.pieces.find(holds);
  if (piece) return segmentObjectName({ ...piece, streamId: id, first: piece.base });
  const refs =
    offset < tail.base ? await refsBefore(table, id, offset) : placeRefs(tail, tail.refs);
  const ref = refs.find(holds);
  if (ref === undefined) return undefined;
  if (!ref.isExpress) return chunkObjectName({ streamId: id, ulid: ref.ulid });
  if (ref.bundle === undefined || (await table.get(expressKey(id, ref.ulid)))) return undefined;
  return bundleName(id, ref.bundle);
}

async function singleBodies(table: Table, shard: number): Promise<readonly string[]> {
  const items = await readEnds(table, { k: timerPartition(shard), from: FIRST_ID, to: BEYOND_IDS });
  const bodies = items.flatMap((item) => {
    const { timer } = decodeEntry(item);
    if (timer?.body.kind !== 'object') return [];
    const { target, heldMs } = timer.message;
    return { target, heldMs, name: delayedObjectName(streamId(target.id), timer.body.ulid) };
  });
  // The bodies of a deleted target go before its messages do.
  const needed = await withLiveTargets(table, bodies);
  return outerBodies(needed.toSorted((a, b) => a.heldMs - b.heldMs).map(({ name }) => name));
}

async function bulkBodies(table: Table): Promise<readonly string[]> {
  const bulks = (await readEnds(table, ALL_BULKS)).map(decodeBulk);
  return outerBodies((await withLiveTargets(table, bulks)).map(bulkObjectName));
}

function outerBodies(oldestFirst: readonly string[]): readonly string[] {
  return [...oldestFirst.slice(0, END_BODIES_MAX), ...oldestFirst.slice(-END_BODIES_MAX)];
}

/** The first and the last items of a range, which can overlap. */
async function readEnds(table: Table, range: QueryRequest): Promise<readonly Item[]> {
  const first = await readEnd(table, range);
  if (first.length < END_ITEMS_MAX) return first;
  const last = await readEnd(table, { ...range, descending: true });
  return [...first, ...last.toReversed()];
}

async function readEnd(table: Table, range: QueryRequest): Promise<readonly Item[]> {
  const items: Item[] = [];
  for await (const item of queryAll(table, { ...range, limit: END_ITEMS_MAX })) {
    items.push(item);
    if (items.length === END_ITEMS_MAX) break;
  }
  return items;
}
