/**
 * Reads a key's packed messages through the key indexes (PROTOCOL R40). The page ends before anything that is missing
 * or damaged, so that the scan of the pieces meets it and reports it.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import type { ChunkPage } from '../../../ports/chunk-page.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { recordHasKey } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import type { BlockFilter } from '../../format/segments/block-filter.ts';
import { hashOfKey } from '../../format/segments/key-index.ts';
import { isSameUlid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { type BlockRun, decodeInRun, rangeOfRun, runsOf } from '../segments/block-runs.ts';
import { ignoreStoreError } from '../segments/draft-schedule.ts';
import {
  loadKeyIndexes,
  saveKeyIndexes,
  scheduleKeyIndex,
  UNINDEXED_MESSAGES_MAX,
  UNINDEXED_PIECES_MAX,
} from '../segments/key-index-list.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import type { Tail } from '../streams/tail-item.ts';
import type { KeyPlaces } from './key-index-reader.ts';

const MIB = 1024 * 1024;

/** The requests of one round, and the stored bytes of its blocks. */
interface Round {
  readonly indexes: number;
  readonly runs: number;
  readonly bytes: number;
}

const LONG_ROUND: Round = { indexes: 32, runs: 256, bytes: 12 * MIB };
/** A small page can end at any moment. */
const SHORT_ROUND: Round = { indexes: 8, runs: 16, bytes: 1 * MIB };
/** Bounds the CPU time of a round whose blocks compress well. */
const DECODED_BYTES_MAX = 32 * MIB;
/** A process asks for a stream's missing index at most this often. */
const REQUEST_EVERY_MS = 5 * 60_000;

type Page = ChunkPage<BlockFilter>;

/** Below `end`, only the runs can have the key. */
interface Plan {
  readonly runs: readonly BlockRun[];
  readonly end: number;
}

/** Returns false if the page is not a read by key, or if no index helps it at its next offset. */
export async function addIndexed(context: AwsContext, tail: Tail, page: Page): Promise<boolean> {
  const { next: from, filter } = page;
  const sealedEnd = tail.segment?.first ?? 0;
  if (filter?.key === undefined || from >= sealedEnd) return false;
  const indexes = await context.keyIndexLists.from(tail.streamId, from);
  const unindexed = (indexes[0]?.base ?? sealedEnd) - from;
  if (unindexed > 0) {
    // Each piece that the page has passed counts as a skip.
    if (unindexed >= UNINDEXED_MESSAGES_MAX || page.skips + 1 >= UNINDEXED_PIECES_MAX)
      await requestMissingIndex(context, tail.streamId);
    return false;
  }
  const full = page.range.expectedBytes === undefined ? SHORT_ROUND : LONG_ROUND;
  const round = { ...full, bytes: full.bytes * context.memoryShare };
  const wanted = indexes.filter(({ base }) => base < page.range.end).slice(0, round.indexes);
  const plan = await planRuns(context, page, { indexes: wanted, key: filter.key });
  page.skipTo(await addRuns(context, page, { ...firstRound(plan, round), key: filter.key }));
  return page.next > from;
}

/** Ends before the first gap between the indexes, index that cannot be read, or piece that is not indexed. */
async function planRuns(
  context: AwsContext,
  { range: { streamId, end: rangeEnd }, next: from }: Page,
  { indexes, key }: { readonly indexes: readonly PlacedPiece[]; readonly key: Uint8Array },
): Promise<Plan> {
  const hash = hashOfKey(key);
  // Only a small part of an index is fetched, so its size does not count against the window.
  const lookups = indexes.map((index) => ({ index, bytes: 0 }));
  const find = (lookup: { index: PlacedPiece }) =>
    context.keyIndexes.find(streamId, lookup.index, hash);
  let runs: readonly BlockRun[] = [];
  let end = from;
  for await (const [{ index }, found] of context.chunks.window.load(lookups, find)) {
    if (index.base > end) break;
    if (found === undefined) {
      await requestRebuild(context, streamId, index).catch(ignoreStoreError);
      break;
    }
    const hole = found.pieces.find((piece) => !piece.isIndexed && piece.end > from);
    end = Math.min(hole?.base ?? index.end, rangeEnd);
    runs = runs.concat(runsWithin(found, { from, end }));
    if (end < index.end) break;
  }
  return { runs, end };
}

/** An index lacks the ends of blocks, so the last run that starts at or before `from` may hold it. */
function runsWithin(
  { pieces, places }: KeyPlaces,
  { from, end }: { readonly from: number; readonly end: number },
): readonly BlockRun[] {
  const runs = runsOf(pieces, places).filter(
    (run) => run.piece.end > from && run.places[0].base < end,
  );
  const holding = runs.findLastIndex((run) => run.places[0].base <= from);
  return runs.slice(Math.max(holding, 0));
}

/** Keeps at least two runs, because the first may end before the page starts. */
function firstRound(plan: Plan, round: Round): Plan {
  let bytes = 0;
  for (const [at, run] of plan.runs.entries()) {
    bytes += run.bytes;
    if (at >= 2 && (at >= round.runs || bytes > round.bytes))
      return { runs: plan.runs.slice(0, at), end: run.places[0].base };
  }
  return plan;
}

/** Returns the offset below which the page has every match. */
async function addRuns(
  { chunks: reader, keyIndexes }: AwsContext,
  page: Page,
  { runs, end, key }: Plan & { readonly key: Uint8Array },
): Promise<number> {
  const load = (run: BlockRun) => keyIndexes.range(rangeOfRun(page.range.streamId, run));
  let decodedBytes = 0;
  for await (const [run, bytes] of reader.window.load(runs, load)) {
    const holding = run.places.findLastIndex(({ base }) => base <= page.next);
    for (const place of run.places.slice(Math.max(holding, 0))) {
      if (place.base >= end || page.isFull() || decodedBytes >= DECODED_BYTES_MAX)
        return Math.min(place.base, end);
      const chunks = decodeInRun(run, bytes, place);
      if (chunks === undefined) return place.base;
      addMatching(page, chunks, key);
      decodedBytes += chunks.reduce((sum, { records }) => sum + records.length, 0);
    }
  }
  return end;
}

/** Copies the records, because a view would retain the whole block. */
function addMatching(page: Page, chunks: readonly StoredChunk[], key: Uint8Array): void {
  for (const chunk of chunks)
    if (hasKey(chunk, key)) page.add({ ...chunk, records: new Uint8Array(chunk.records) });
}

function hasKey({ records }: StoredChunk, key: Uint8Array): boolean {
  const reader = new VarintReader(records);
  while (reader.position < records.length) {
    if (recordHasKey(reader, key)) return true;
    reader.skip(reader.next('record length'), 'record');
  }
  return false;
}

/** A stream that is no longer written gets no task from the packer. */
async function requestMissingIndex(context: AwsContext, streamId: StreamId): Promise<void> {
  const { clock, keyIndexRequests } = context;
  const requestedMs = keyIndexRequests.get(streamId) ?? Number.NEGATIVE_INFINITY;
  if (clock.elapsedMs() - requestedMs < REQUEST_EVERY_MS) return;
  keyIndexRequests.set(streamId, clock.elapsedMs());
  await requestStep(context, streamId).catch(ignoreStoreError);
}

/** Does nothing if the index was only replaced. */
async function requestRebuild(
  context: AwsContext,
  streamId: StreamId,
  broken: PlacedPiece,
): Promise<void> {
  context.keyIndexLists.evict(streamId);
  const list = await loadKeyIndexes(context.table, streamId);
  const others = list.indexes.filter(({ ulid }) => !isSameUlid(ulid, broken.ulid));
  if (others.length === list.indexes.length) return;
  await saveKeyIndexes(context, list, others);
  await requestStep(context, streamId);
}

async function requestStep(context: AwsContext, streamId: StreamId): Promise<void> {
  const stream = await context.streams.cachedById(streamId);
  if (stream !== undefined) await scheduleKeyIndex(context, stream);
}
