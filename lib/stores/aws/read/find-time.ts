/**
 * Finds the first message at or after a time (SPEC O8). Timestamps never decrease, so a binary
 * search over offsets finds its chunk object or block with one small read per step.
 */
import { type Offset, offset, type StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import {
  corruptError,
  LostMessages,
  noneIfCorrupt,
  type StoreError,
} from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { lastTimeMs, type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import type { Tail } from '../streams/tail-item.ts';
import { findSource, type Source } from './find-source.ts';
import { readChunks } from './read-chunks.ts';

export interface TimeQuery {
  readonly streamId: StreamId;
  readonly first: Offset;
  readonly next: Offset;
  readonly timeMs: number;
}

const ATTEMPTS_MAX = 3;

export async function findTime(context: AwsContext, query: TimeQuery): Promise<Offset> {
  const { streamId, first, next } = query;
  if (first >= next) return next;
  for (let attempt = 1; ; attempt++) {
    const stream = await (attempt === 1
      ? context.streams.covering(streamId, next)
      : context.streams.loadById(streamId));
    if (stream === undefined) return next;

    const result = await firstSource(context, stream.tail, query);
    if (result.kind === 'none') return next;
    const base = await baseOf(context, query, result);
    // The data may have been dropped or packed since the tail was read.
    if (base === undefined && attempt < ATTEMPTS_MAX) continue;
    if (result.kind === 'missing') return await findAround(context, query, result.at);
    return offset(Math.min(Math.max(base ?? result.found.base, first), next));
  }
}

/** Skipped messages have no known timestamps, so the search goes on beside them. Other missing ones fail it. */
async function findAround(context: AwsContext, query: TimeQuery, missing: number): Promise<Offset> {
  const { streamId } = query;
  const from = offset(Math.max(missing, query.first));
  try {
    await readChunks(context, { streamId, from, end: offset(from + 1), bytesMax: 0 });
  } catch (error) {
    if (!(error instanceof LostMessages)) throw error;
    const later = await findTime(context, { ...query, first: error.end });
    return later > error.end ? later : await findTime(context, { ...query, next: from });
  }
  throw notIndexed(streamId, missing);
}

type Found =
  | { readonly kind: 'ref'; readonly base: number; readonly ref: PlacedRef }
  | { readonly kind: 'block'; readonly base: number; readonly piece: PlacedPiece };

type SearchResult =
  | { readonly kind: 'found'; readonly found: Found }
  | { readonly kind: 'none' }
  /** Neither the index nor a segment holds this offset. */
  | { readonly kind: 'missing'; readonly at: number };

async function baseOf(
  context: AwsContext,
  { streamId, timeMs }: TimeQuery,
  result: Exclude<SearchResult, { kind: 'none' }>,
): Promise<number | undefined> {
  if (result.kind === 'missing') return undefined;
  const chunks = await load(context, streamId, result.found).catch(noneIfCorrupt);
  return chunks && (chunks.find((one) => one.timeMs >= timeMs)?.base ?? result.found.base);
}

async function load(
  { chunks, segments, packed }: AwsContext,
  streamId: StreamId,
  found: Found,
): Promise<readonly StoredChunk[] | undefined> {
  if (found.kind === 'ref') return await chunks.load(streamId, found.ref);
  const range = { from: found.base, end: found.base + 1, bytesMax: 0 };
  const block = await segments.read(streamId, found.piece, range);
  if (block === undefined) packed.evict(streamId);
  return block?.chunks;
}

/** Finds the first ref or block whose last message reaches the time. */
async function firstSource(
  context: AwsContext,
  tail: Tail,
  query: TimeQuery,
): Promise<SearchResult> {
  const { next, timeMs } = query;
  const first = Math.min(Math.max(query.first, tail.first), next);
  const reaches = (ref: PlacedRef) => lastTimeMs(ref) >= timeMs && ref.end > first;
  const inTail = placeRefs(tail, tail.refs).find(reaches);
  let result: SearchResult = inTail ? { kind: 'found', found: foundRef(inTail) } : { kind: 'none' };
  let [low, high]: [number, number] = [first, Math.min(next, tail.base)];
  // Every indexed message is too old, so only the tail can match.
  if (tail.timeBelowMs < timeMs) return result;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const range = { from: middle, end: middle + 1, bytesMax: 0 };
    const source = await findSource(context, tail, range);
    const step = await stepTo(context, source, {
      ...query,
      streamId: tail.streamId,
      first,
      middle,
    });
    if (step.kind === 'missing') return step;
    if (step.kind === 'found') result = step;
    if (step.kind === 'found') high = Math.min(middle, step.high);
    else low = step.low;
  }
  return result;
}

interface Probe {
  readonly streamId: StreamId;
  readonly first: number;
  readonly middle: number;
  readonly timeMs: number;
}

type Step =
  /** A candidate. An earlier one can only be below `high`. */
  | { readonly kind: 'found'; readonly found: Found; readonly high: number }
  /** Everything below `low` is older. */
  | { readonly kind: 'older'; readonly low: number }
  | Extract<SearchResult, { kind: 'missing' }>;

async function stepTo(
  context: AwsContext,
  source: Source | undefined,
  probe: Probe,
): Promise<Step> {
  if (source?.kind === 'piece') return await stepToPiece(context, source, probe);
  const ref = source?.refs[0];
  if (ref === undefined) return { kind: 'missing', at: probe.middle };
  if (lastTimeMs(ref) < probe.timeMs) return { kind: 'older', low: ref.end };
  return { kind: 'found', found: foundRef(ref), high: ref.base };
}

async function stepToPiece(
  { segments, packed }: AwsContext,
  { segment, piece }: Extract<Source, { kind: 'piece' }>,
  { streamId, first, timeMs }: Probe,
): Promise<Step> {
  if (segment.lastTimeMs !== undefined && segment.lastTimeMs < timeMs) {
    return { kind: 'older', low: segment.end };
  }
  const index = await segments.index(streamId, piece);
  if (index === undefined) {
    packed.evict(streamId);
    return { kind: 'missing', at: piece.base };
  }
  const block = index.blocks.find((one) => one.lastTimeMs >= timeMs && one.end > first);
  if (block === undefined) return { kind: 'older', low: piece.end };
  // If an older block precedes it in the piece, the search is over.
  const high = block.base === piece.base ? piece.base : first;
  return { kind: 'found', found: { kind: 'block', base: block.base, piece }, high };
}

function foundRef(ref: PlacedRef): Found {
  return { kind: 'ref', base: ref.base, ref };
}

function notIndexed(streamId: StreamId, at: number): StoreError {
  return corruptError(`the index of stream ${streamId} does not hold offset ${at}`);
}
