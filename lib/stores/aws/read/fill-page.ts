/** Step 3 of "A read" in the architecture: fills a page from the cheapest sources that have its messages (PROTOCOL R8). */
import type { StreamId } from '../../../core/log/ids.ts';
import type { ChunkPage } from '../../../ports/chunk-page.ts';
import { chunkObjectName, segmentObjectName } from '../../format/object-key.ts';
import type { BlockFilter } from '../../format/segments/block-filter.ts';
import { tagOfKey } from '../../format/tail-ref.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { bundleName } from '../express/bundle.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { expressKey } from '../shared/table-key.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import type { Tail } from '../streams/tail-item.ts';
import { addDraft, draftsFrom, requestMissingDraft } from './draft-reader.ts';
import { findLoose, findPiece, findUnpacked } from './find-source.ts';
import { addIndexed } from './read-key.ts';

const ROUND_OBJECTS = 64;

interface PageRead {
  readonly context: AwsContext;
  readonly tail: Tail;
  readonly page: ChunkPage<BlockFilter>;
}

/** The result of asking a source for the page's next offset. */
type SourceResult =
  /** It has added messages, or skipped some that cannot match. */
  | { readonly kind: 'added'; readonly endsPage: boolean }
  /** It does not have that offset. If it has later ones, they begin at `until`. */
  | { readonly kind: 'absent'; readonly until?: number }
  /** The table refers to an object that is not there. Maintenance may have just deleted it. */
  | { readonly kind: 'missing'; readonly object: MissingObject };

export interface MissingObject {
  readonly name: string;
  /** An express chunk that is in no bundle yet is an item of the table. */
  readonly isItem?: true;
  readonly ulid: Ulid;
  readonly base: number;
  readonly end: number;
}

const ADDED: SourceResult = { kind: 'added', endsPage: false };
const ADDED_LAST: SourceResult = { kind: 'added', endsPage: true };
const ABSENT: SourceResult = { kind: 'absent' };

/** Takes the first source that has the page's next offset, until the page is full. Returns the last result. */
export async function fillPage(read: PageRead): Promise<SourceResult> {
  while (!read.page.isFull()) {
    let result = await fromKeyIndex(read);
    if (result.kind === 'absent') result = await fromPiece(read);
    if (result.kind === 'absent') result = await fromDraft(read);
    if (result.kind === 'absent') result = await fromChunks(read, result.until);
    if (result.kind !== 'added' || result.endsPage) return result;
  }
  return ADDED_LAST;
}

/** Only for a read by key. One round of an index is all the work that a page may take. */
async function fromKeyIndex({ context, tail, page }: PageRead): Promise<SourceResult> {
  return (await addIndexed(context, tail, page)) ? ADDED_LAST : ABSENT;
}

async function fromPiece(read: PageRead): Promise<SourceResult> {
  const found = await findPiece(read.context, read.tail, read.page.next);
  return found === undefined ? ABSENT : await addPiece(read, found.piece);
}

/** A draft is only a copy, so one that is missing or damaged counts as absent. */
async function fromDraft({ context, tail, page }: PageRead): Promise<SourceResult> {
  const [draft, ...later] = await draftsFrom(context, tail, page.next);
  if (draft === undefined) return ABSENT;
  if (draft.base > page.next) return { kind: 'absent', until: draft.base };
  const isAdded = await addDraft(context, page, [draft, ...later]);
  return isAdded ? ADDED : { kind: 'absent', until: draft.end };
}

/** Adds the chunks below `until`, where a draft takes over. */
async function fromChunks(read: PageRead, until = Number.POSITIVE_INFINITY): Promise<SourceResult> {
  const { context, tail, page } = read;
  const range = {
    ...page.rest(),
    end: Math.min(page.range.end, until),
    ...(page.range.isOneRound && { refsMax: ROUND_OBJECTS }),
  };
  const isLongByKey = page.filter?.key !== undefined && page.range.expectedBytes !== undefined;
  const loose = isLongByKey ? await findLoose(context, tail, range) : undefined;
  const found = loose ?? (await findUnpacked(context, tail, range));
  if (found === undefined) return ABSENT;
  // The chunks were packed after `fromPiece` had looked.
  if (found.kind === 'piece') return await addPiece(read, found.piece);
  await requestMissingDraft(context, tail, found.refs);
  return await addChunks(read, found.refs);
}

async function addChunks(
  { context, page }: PageRead,
  refs: readonly PlacedRef[],
): Promise<SourceResult> {
  const { streamId, isBackground, isOneRound, signal } = page.range;
  const tag = page.filter?.key && tagOfKey(page.filter.key);
  const wanted = refs.filter(({ keyTag = tag }) => tag === undefined || keyTag === tag);
  for await (const [ref, chunks] of context.chunks.loadAll(streamId, wanted, { isBackground })) {
    signal?.throwIfAborted();
    if (chunks === undefined) {
      // It is reported as the start of the next page.
      page.skipTo(ref.base);
      context.refCache.evict(streamId);
      return { kind: 'missing', object: missingChunk(streamId, ref) };
    }
    for (const chunk of chunks) page.add(chunk);
    if (page.isFull()) return ADDED_LAST;
  }
  page.skipTo(refs.at(-1)?.end ?? 0);
  return isOneRound ? ADDED_LAST : ADDED;
}

function missingChunk(streamId: StreamId, ref: PlacedRef): MissingObject {
  const { ulid, base, end, bundle, isExpress } = ref;
  if (bundle) return { name: bundleName(streamId, bundle), ulid, base, end };
  if (!isExpress) return { name: chunkObjectName({ streamId, ulid }), ulid, base, end };
  const { k, s } = expressKey(streamId, ulid);
  return { name: `${k} ${s}`, isItem: true, ulid, base, end };
}

async function addPiece({ context, page }: PageRead, piece: PlacedPiece): Promise<SourceResult> {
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
    const name = segmentObjectName({ streamId, first: base, end, ulid });
    return { kind: 'missing', object: { name, ulid, base, end } };
  }
  for (const chunk of read.chunks) page.add(chunk);
  page.skipTo(read.end);
  return ADDED;
}
