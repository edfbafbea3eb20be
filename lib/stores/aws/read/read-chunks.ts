/**
 * Reads chunks from an offset (PROTOCOL R8), using the cached tail if it covers the range. A
 * missing object triggers up to two reloads of the tail, because maintenance may have just deleted it.
 * Data that stays missing, like corrupt data, is an error until an operator skips it.
 */
import type { MessageFilter } from '../../../core/filter/filter.ts';
import { offset } from '../../../core/log/ids.ts';
import { ChunkPage } from '../../../ports/chunk-page.ts';
import type {
  BlockRange,
  ChunkRange,
  ScannedChunks,
  StoredBlock,
  StoredChunk,
} from '../../../ports/log-store.ts';
import {
  damagedMessagesError,
  isCorrupt,
  LostMessages,
  noneIfCorrupt,
  type StoreError,
} from '../../../ports/store-error.ts';
import { type BlockFilter, createBlockFilter } from '../../format/segments/block-filter.ts';
import type { OffsetRange } from '../../format/segments/segment-damage.ts';
import type { AwsContext } from '../aws-context.ts';
import { isNewObject, notYetReadable, UNDELETE_REMEDY } from '../shared/objects.ts';
import type { Tail } from '../streams/tail-item.ts';
import { fillPage, type MissingObject } from './fill-page.ts';
import { findPiece } from './find-source.ts';
import { loadSkipped } from './skipped-ranges.ts';

/** Each skipped piece costs one request for its index. */
const SKIPS_MAX = 64;

const ATTEMPTS_MAX = 3;

export async function readChunks(
  context: AwsContext,
  range: ChunkRange,
): Promise<readonly StoredChunk[]> {
  return (await readPage(context, range)).chunks;
}

/** Skips packed blocks that cannot match the filter. */
export async function scanChunks(
  context: AwsContext,
  range: ChunkRange,
  filter: MessageFilter,
): Promise<ScannedChunks> {
  const mayMatch = createBlockFilter(filter);
  const { chunks, next } = await readPage(context, range, mayMatch);
  return { chunks, end: offset(Math.min(next, range.end)) };
}

/** Returns none if the object is missing or damaged; reading chunks then finds out why. */
export async function readBlocks(
  context: AwsContext,
  range: BlockRange,
): Promise<readonly StoredBlock[]> {
  const tail = await tailFor(context, range, 1);
  if (tail === undefined || tail.first > range.first) return [];
  const source = await findPiece(context, tail, range.from);
  return source === undefined
    ? []
    : await context.segments.storedBlocks(source.piece, range).catch(noneIfCorrupt);
}

/** Why a read found no message at its first offset. */
type Failure =
  | { readonly kind: 'corrupt'; readonly error: StoreError }
  | { readonly kind: 'missing'; readonly object: MissingObject }
  /** Nothing in the table refers to the offset. */
  | { readonly kind: 'unreferenced' };

/** Ends the page before skipped damage, and reports it to a read that starts there (SPEC FD2). */
async function readPage(
  context: AwsContext,
  range: ChunkRange,
  filter?: BlockFilter,
): Promise<ChunkPage<BlockFilter>> {
  const { streamId, from } = range;
  const read = await readStored(context, range, filter).catch(asFailure);
  if (read instanceof ChunkPage) return read;
  const skipped = (await loadSkipped(context.objects, streamId)).find(
    ({ first, end }) => first < end && from < end && first < range.end,
  );
  if (skipped && skipped.first <= from) throw lostMessages(context, range, skipped);
  const empty = new ChunkPage(range, { skipsMax: SKIPS_MAX }, filter);
  if (read.kind === 'unreferenced') return empty;
  if (skipped) return await readPage(context, { ...range, end: offset(skipped.first) }, filter);
  const stream = await context.streams.loadById(streamId);
  // The stream was deleted, or the messages were dropped, since the last attempt.
  if (stream === undefined || from < stream.tail.first) return empty;
  if (read.kind === 'missing') throw missingError(context, stream.name, read.object);
  context.metrics.auditErrors.add(1);
  throw damagedMessagesError(read.error.message, { stream: stream.name, cause: read.error });
}

function asFailure(error: unknown): Failure {
  if (isCorrupt(error)) return { kind: 'corrupt', error };
  throw error;
}

function missingError(
  { clock, metrics }: AwsContext,
  stream: string,
  { name, isItem, ulid, base, end }: MissingObject,
): StoreError {
  if (isNewObject(ulid, clock.nowMs())) return notYetReadable(name);
  metrics.auditErrors.add(1);
  const problem = `${name} of messages [${base}, ${end}) is missing`;
  return isItem
    ? damagedMessagesError(`item ${problem}`, { stream })
    : damagedMessagesError(`object ${problem}`, { stream, remedy: UNDELETE_REMEDY });
}

/** Each attempt starts a new page, because data seen earlier may be gone. */
async function readStored(
  context: AwsContext,
  range: ChunkRange,
  filter: BlockFilter | undefined,
): Promise<ChunkPage<BlockFilter> | Failure> {
  for (let attempt = 1; ; attempt++) {
    const page = new ChunkPage(range, { skipsMax: SKIPS_MAX }, filter);
    const tail = await tailFor(context, range, attempt);
    if (tail === undefined || range.from < tail.first) return page;

    const last = await fillPage({ context, tail, page }).finally(() =>
      context.readAhead.release(page),
    );
    if (page.next > range.from) return page;
    if (last.kind !== 'missing')
      return range.from < Math.min(range.end, tail.next) ? { kind: 'unreferenced' } : page;
    if (attempt === ATTEMPTS_MAX) return last;
  }
}

/** Only the first attempt may use the cached tail. */
export async function tailFor(
  { streams }: AwsContext,
  { streamId, from, end }: ChunkRange,
  attempt: number,
): Promise<Tail | undefined> {
  const cached = attempt === 1 ? await streams.covering(streamId, end) : undefined;
  if (cached !== undefined && from >= cached.tail.first) return cached.tail;
  return (await streams.loadById(streamId))?.tail;
}

function lostMessages(
  { telemetry, metrics }: AwsContext,
  { streamId, from }: ChunkRange,
  { first, end }: OffsetRange,
): LostMessages {
  const error = new LostMessages(`stream ${streamId} has skipped damage`, {
    start: offset(Math.max(from, first)),
    end: offset(end),
  });
  metrics.lostObjects.add(1);
  telemetry.error('object_lost', { stream_id: streamId, error });
  return error;
}
