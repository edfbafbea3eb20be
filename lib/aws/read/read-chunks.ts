/**
 * Reads chunks from an offset (PROTOCOL R8), using the cached tail if it covers the range. A
 * missing object triggers up to two reloads of the tail before it is reported as lost, unless it is
 * new enough to still appear. Corrupt data is an error until an operator skips it.
 */
import type { MessageFilter } from '../../core/filter/filter.ts';
import { offset } from '../../core/log/ids.ts';
import { chunkObjectName, segmentObjectName } from '../../format/object-key.ts';
import { type BlockFilter, createBlockFilter } from '../../format/segments/block-filter.ts';
import type { OffsetRange } from '../../format/segments/segment-damage.ts';
import { tagOfKey } from '../../format/tail-ref.ts';
import type { Ulid } from '../../format/ulid.ts';
import { ChunkPage } from '../../ports/chunk-page.ts';
import type {
  BlockRange,
  ChunkRange,
  ScannedChunks,
  StoredBlock,
  StoredChunk,
} from '../../ports/log-store.ts';
import {
  damagedMessagesError,
  isCorrupt,
  LostMessages,
  noneIfCorrupt,
} from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { bundleName } from '../express/bundle.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { isNewObject, notYetReadable } from '../shared/objects.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import type { Tail } from '../streams/tail-item.ts';
import { addDraft, draftsFrom, requestMissingDraft } from './draft-reader.ts';
import { findLoose, findPiece, findUnpacked, type Source } from './find-source.ts';
import { addIndexed } from './read-key.ts';
import { loadSkipped } from './skipped-ranges.ts';

/** Each skipped piece costs one request for its index. */
const SKIPS_MAX = 64;

const ATTEMPTS_MAX = 3;
const ROUND_OBJECTS = 64;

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

/** Ends the page before skipped damage, and reports it to a read that starts there (SPEC FD2). */
async function readPage(
  context: AwsContext,
  range: ChunkRange,
  filter?: BlockFilter,
): Promise<ChunkPage<BlockFilter>> {
  const { streamId, from } = range;
  let failure: Error | undefined;
  try {
    const page = await readStored(context, range, filter);
    if (page !== undefined) return page;
  } catch (error) {
    if (!isCorrupt(error) || error instanceof LostMessages) throw error;
    failure = error;
  }
  const skipped = (await loadSkipped(context.objects, streamId)).find(
    ({ first, end }) => first < end && from < end && first < range.end,
  );
  if (skipped && skipped.first <= from)
    throw lostMessages(context, range, {
      ...skipped,
      label: `stream ${streamId} has skipped damage`,
    });
  if (failure === undefined) return new ChunkPage(range, { skipsMax: SKIPS_MAX }, filter);
  if (skipped) return await readPage(context, { ...range, end: offset(skipped.first) }, filter);
  context.metrics.auditErrors.add(1);
  throw damagedMessagesError(failure.message, failure);
}

/**
 * Each attempt starts a new page, because data seen earlier may be gone. Returns undefined if nothing refers to the
 * first offset.
 */
async function readStored(
  context: AwsContext,
  range: ChunkRange,
  filter: BlockFilter | undefined,
): Promise<ChunkPage<BlockFilter> | undefined> {
  for (let attempt = 1; ; attempt++) {
    const page = new ChunkPage(range, { skipsMax: SKIPS_MAX }, filter);
    const tail = await tailFor(context, range, attempt);
    if (tail === undefined || range.from < tail.first) return page;

    const missing = await fillPage(context, tail, page).finally(() =>
      context.readAhead.release(page),
    );
    if (page.next > range.from) return page;
    if (missing === undefined)
      return range.from < Math.min(range.end, tail.next) ? undefined : page;
    if (attempt < ATTEMPTS_MAX) continue;
    const { name, ulid, base: first, end } = missing;
    if (isNewObject(ulid, context.clock.nowMs())) throw notYetReadable(name);
    throw lostMessages(context, range, { first, end, label: `object ${name} is missing` });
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

interface Missing {
  readonly name: string;
  readonly ulid: Ulid;
  readonly base: number;
  readonly end: number;
}

/** Stops at the first missing object and returns it. */
async function fillPage(
  context: AwsContext,
  tail: Tail,
  page: ChunkPage<BlockFilter>,
): Promise<Missing | undefined> {
  while (!page.isFull()) {
    if (await addIndexed(context, tail, page)) return undefined;
    const source =
      (await findPiece(context, tail, page.next)) ?? (await draftOrChunks(context, tail, page));
    if (source === 'added') continue;
    if (source === undefined) return undefined;
    const missing =
      source.kind === 'piece'
        ? await addPiece(context, page, source.piece)
        : await addObjects(context, page, source.refs);
    if (missing !== undefined || (page.range.isOneRound && source.kind === 'refs')) return missing;
  }
  return undefined;
}

/** Adds from a draft if one has the page's next offset, and otherwise finds the chunks before the next draft. */
async function draftOrChunks(
  context: AwsContext,
  tail: Tail,
  page: ChunkPage<BlockFilter>,
): Promise<Source | 'added' | undefined> {
  const rest = { ...page.rest(), ...(page.range.isOneRound && { refsMax: ROUND_OBJECTS }) };
  const [draft, ...later] = await draftsFrom(context, tail, rest.from);
  if (draft !== undefined && draft.base > rest.from) rest.end = Math.min(rest.end, draft.base);
  else if (draft && (await addDraft(context, page, [draft, ...later]))) return 'added';
  const isLongByKey = page.filter?.key !== undefined && page.range.expectedBytes !== undefined;
  const loose = isLongByKey ? await findLoose(context, tail, rest) : undefined;
  const source = loose ?? (await findUnpacked(context, tail, rest));
  if (source?.kind === 'refs') await requestMissingDraft(context, tail, source.refs);
  return source;
}

async function addObjects(
  context: AwsContext,
  page: ChunkPage<BlockFilter>,
  refs: readonly PlacedRef[],
): Promise<Missing | undefined> {
  const { streamId, isBackground, signal } = page.range;
  const tag = page.filter?.key && tagOfKey(page.filter.key);
  const wanted = refs.filter(({ keyTag = tag }) => tag === undefined || keyTag === tag);
  for await (const [ref, chunks] of context.chunks.loadAll(streamId, wanted, { isBackground })) {
    signal?.throwIfAborted();
    if (chunks === undefined) {
      // It is reported as the start of the next page.
      page.skipTo(ref.base);
      context.refCache.evict(streamId);
      const { ulid, base, end, bundle } = ref;
      const name = bundle ? bundleName(streamId, bundle) : chunkObjectName({ streamId, ulid });
      return { name, ulid, base, end };
    }
    for (const chunk of chunks) page.add(chunk);
    if (page.isFull()) return undefined;
  }
  page.skipTo(refs.at(-1)?.end ?? 0);
  return undefined;
}

async function addPiece(
  context: AwsContext,
  page: ChunkPage<BlockFilter>,
  piece: PlacedPiece,
): Promise<Missing | undefined> {
  const { segments, packed, readAhead } = context;
  const { streamId } = page.range;
  const reading = segments.read(streamId, piece, { ...page.rest(), filter: page.filter });
  readAhead.advance(page);
  const read = await reading;
  if (read === undefined) {
    // The next attempt determines whether it was dropped or lost.
    // The eviction is defensive: only pieces of dropped segments are deleted, and the next read detects the drop.
    packed.evict(streamId);
    const { base, end, ulid } = piece;
    return { name: segmentObjectName({ streamId, first: base, end, ulid }), ulid, base, end };
  }
  for (const chunk of read.chunks) page.add(chunk);
  page.skipTo(read.end);
  return undefined;
}

function lostMessages(
  { telemetry, metrics }: AwsContext,
  { streamId, from }: ChunkRange,
  { label, first, end }: OffsetRange & { readonly label: string },
): LostMessages {
  const error = new LostMessages(label, {
    start: offset(Math.max(from, first)),
    end: offset(end),
  });
  metrics.lostObjects.add(1);
  telemetry.error('object_lost', { stream_id: streamId, error });
  return error;
}
