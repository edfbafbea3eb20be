/**
 * Locates the messages at an offset (PROTOCOL R8): in a piece of a packed segment if there is one,
 * and otherwise in chunk objects.
 */
import type { AwsContext } from '../aws-context.ts';
import { REFS_PER_INDEX_ITEM } from '../publish/spill-refs.ts';
import type { PlacedPiece, SealedSegment } from '../segments/segment-item.ts';
import { sealedFrom, segmentHolding } from '../segments/stream-segments.ts';
import { type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { indexPage, refsBefore, refsOfRange } from '../streams/stream-index.ts';
import type { Tail } from '../streams/tail-item.ts';

export type Source =
  /** Contiguous; the first contains `from`. */
  { readonly kind: 'refs'; readonly refs: readonly PlacedRef[] } | PieceSource;

interface PieceSource {
  readonly kind: 'piece';
  readonly segment: SealedSegment;
  readonly piece: PlacedPiece;
}

/** Segment items prefetched for sequential readers, at one read unit per 30. */
const SEGMENTS_AHEAD = 50;
const LOOSE_MESSAGES_MAX = 16_384;

export async function findSource(
  context: AwsContext,
  tail: Tail,
  range: RefRange,
): Promise<Source | undefined> {
  return (await findPiece(context, tail, range.from)) ?? (await findUnpacked(context, tail, range));
}

/** For an offset at which {@link findPiece} found nothing. */
export async function findUnpacked(
  context: AwsContext,
  tail: Tail,
  range: RefRange,
): Promise<Source | undefined> {
  const refs = await findRefs(context, tail, range);
  if (refs.length > 0) return { kind: 'refs', refs };
  // Concurrent packing may have removed the index items.
  return range.from < tail.next ? await packedPiece(context, tail, range.from) : undefined;
}

/**
 * The indexed refs of the active segment, for a read by key. Each such read passes all refs after the last draft, so a
 * process queries only the new ones. They stay valid, because a chunk outlives its segment's end by over an hour.
 */
export async function findLoose(
  { table, looseRefs }: AwsContext,
  { streamId, base, segment }: Tail,
  { from, end }: Pick<RefRange, 'from' | 'end'>,
): Promise<Source | undefined> {
  if (from >= base || from < (segment?.first ?? 0)) return undefined;
  const cached = looseRefs.get(streamId) ?? [];
  const known = (cached[0]?.base ?? 0) <= from ? cached.filter((ref) => ref.end > from) : [];
  const unknown = {
    from: known.at(-1)?.end ?? from,
    end: Math.min(base, end, from + LOOSE_MESSAGES_MAX),
  };
  const added = unknown.from < unknown.end ? refsOfRange(table, streamId, unknown) : [];
  const refs = known.concat(await Array.fromAsync(added));
  if (refs.length === 0) return undefined;
  looseRefs.set(streamId, refs, { size: refs.length });
  return { kind: 'refs', refs: refs.filter((ref) => ref.base < end) };
}

/** Undefined if the offset is not packed, or if cached refs make it cheaper to read chunk objects. */
export async function findPiece(
  context: AwsContext,
  tail: Tail,
  from: number,
): Promise<PieceSource | undefined> {
  const { streamId } = tail;
  if (tail.segment === undefined || from >= tail.segment.first) return undefined;
  const cached = context.packed.holding(streamId, from);
  if (cached !== undefined) return pieceOf(cached, from);
  if (context.packed.endsAt(streamId, from)) {
    const next = await nextPacked(context, tail, from);
    if (next !== undefined) return pieceOf(next, from);
  }
  // Chunk objects outlive packing by an hour, so cached refs remain usable. Only one item counts, because a sequential
  // reader always has its next one cached, and would never change to pieces.
  const isListed = context.refCache.isNearStart(streamId, from);
  return isListed ? undefined : await packedPiece(context, tail, from);
}

async function packedPiece(
  { table, packed }: AwsContext,
  { streamId }: Tail,
  from: number,
): Promise<PieceSource | undefined> {
  const segment = await segmentHolding(table, streamId, from);
  if (segment === undefined) return undefined;
  packed.keep(streamId, segment);
  return pieceOf(segment, from);
}

async function nextPacked(
  { table, packed }: AwsContext,
  { streamId }: Tail,
  from: number,
): Promise<SealedSegment | undefined> {
  let segments = 0;
  for await (const segment of sealedFrom(table, streamId, from)) {
    packed.keep(streamId, segment);
    if (segment.packedMs === undefined || ++segments === SEGMENTS_AHEAD) break;
  }
  return packed.holding(streamId, from);
}

function pieceOf(segment: SealedSegment, from: number): PieceSource | undefined {
  const piece = segment.pieces.find(({ base, end }) => base <= from && from < end);
  return piece && { kind: 'piece', segment, piece };
}

interface RefRange {
  /** At or above the first retained offset. */
  readonly from: number;
  readonly end: number;
  /** Stop after this many logical bytes from `from`, but return at least one ref. */
  readonly bytesMax: number;
  readonly refsMax?: number;
}

/** Nine items of 414 bytes fit in one read unit. */
export const ITEMS_PER_PAGE = 9;
/** Covers a page of 1 MiB in single messages of 256 B. */
const ITEMS_PER_PAGE_MAX = 256;

type Context = Pick<AwsContext, 'table' | 'refCache'>;

/** Returns contiguous refs, starting with the one that contains `from`. */
async function findRefs(
  context: Context,
  tail: Tail,
  range: RefRange,
): Promise<readonly PlacedRef[]> {
  const refs: PlacedRef[] = [];
  let bytes = 0;
  for await (const item of refsOf(context, tail, range)) {
    for (const ref of item.filter(({ end }) => end > range.from)) {
      const expected = refs.at(-1)?.end ?? Math.min(ref.base, range.from);
      if (ref.base !== expected) return refs;
      // The size of a partial first ref is unknown.
      bytes += ref.base < range.from ? 0 : ref.bytes;
      refs.push(ref);
      // Stop now, since the next iteration may query the index.
      if (ref.end >= range.end || bytes >= range.bytesMax || refs.length === range.refsMax)
        return refs;
    }
  }
  return refs;
}

/** The refs of each index item, and then of the tail. Lazy, because the first item usually covers the whole page. */
async function* refsOf(
  context: Context,
  tail: Tail,
  wanted: RefRange,
): AsyncGenerator<readonly PlacedRef[]> {
  for (let { from } = wanted; from < tail.base;) {
    const items = await itemsFrom(context, tail, { ...wanted, from });
    if (from === wanted.from) context.refCache.recordStart(tail.streamId, from);
    const end = items.at(-1)?.at(-1)?.end ?? from;
    if (end <= from) return;
    yield* items;
    from = end;
  }
  yield placeRefs(tail, tail.refs);
}

/** One query can return many items only if the start of the first is known, from the item before it. */
async function itemsFrom(
  { table, refCache }: Context,
  { streamId, base }: Tail,
  wanted: RefRange,
): Promise<readonly (readonly PlacedRef[])[]> {
  const { from } = wanted;
  const cached = refCache.holding(streamId, from);
  if (cached !== undefined) return [cached];
  const previous = refCache.holding(streamId, from - 1);
  const items = previous
    ? await indexPage(table, streamId, { from, end: base, pageSize: itemsFor(wanted, previous) })
    : [await refsBefore(table, streamId, from)];
  refCache.keep(streamId, items);
  return items;
}

/** The index items that a read needs if its refs are like those of one item. */
function itemsFor(
  { from, end, bytesMax, refsMax }: RefRange,
  sample: readonly PlacedRef[],
): number {
  const sampleBytes = sample.reduce((sum, { bytes }) => sum + bytes, 1);
  const sampleCount = sample.reduce((sum, { count }) => sum + count, 0);
  const samples = Math.min(bytesMax / sampleBytes, (end - from) / sampleCount);
  const refs = Math.min(sample.length * samples, refsMax ?? Infinity);
  const items = Math.ceil(refs / Math.max(sample.length, REFS_PER_INDEX_ITEM));
  return items > ITEMS_PER_PAGE ? Math.min(items, ITEMS_PER_PAGE_MAX) : ITEMS_PER_PAGE;
}
