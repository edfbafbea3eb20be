/** Indexes the keys of the oldest pieces that have no index, and merges small indexes (PROTOCOL R40). */

import type { StreamId } from '../../../core/log/ids.ts';
import { keyIndexName } from '../../format/object-key.ts';
import { decodeKeyIndex, encodeKeyIndex, type KeyIndex } from '../../format/segments/key-index.ts';
import type { AwsContext } from '../aws-context.ts';
import { scheduleRemoval } from '../maintenance/due-work.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import type { Table } from '../shared/table.ts';
import { unlessDamaged } from '../shared/unless-damaged.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { buildKeyIndex } from './build-key-index.ts';
import { LISTED_MAX } from './derived-list.ts';
import { takesDrafts } from './draft-schedule.ts';
import {
  loadKeyIndexes,
  retainedIndexes,
  saveKeyIndexes,
  scheduleKeyIndex,
  UNINDEXED_MESSAGES_MAX,
  UNINDEXED_PIECES_MAX,
} from './key-index-list.ts';
import type { PlacedPiece } from './segment-item.ts';
import { sealedSegments } from './stream-segments.ts';

/** Four million entries. A merge holds twice its size in memory, and a function of half the memory has about a quarter of the room. */
const MERGED_BYTES_MAX = 64 * 1024 * 1024;
/** A server needs its memory for requests. */
const SERVER_MERGED_BYTES_MAX = 16 * 1024 * 1024;

/** A step ends with the piece that reaches any of these limits. It takes a few seconds. */
const STEP_PIECES = 256;
const STEP_MESSAGES = 500_000;
const STEP_BYTES = 64 * 1024 * 1024;
/** No other large piece or index is built meanwhile. */
const WHOLE_TURN = { objects: 1, bytes: 1 };

/** Offsets [base, end). */
type OffsetSpan = Pick<PlacedPiece, 'base' | 'end'>;

/** Writes at most one index, and then schedules the next step behind the tasks that are waiting. */
export async function indexKeys(context: AwsContext, stream: CachedStream): Promise<void> {
  const { streamId, first } = stream.tail;
  if (!takesDrafts(stream)) return;
  const list = await loadKeyIndexes(context.table, streamId);
  const indexes = retainedIndexes(list, first);
  if (indexes.length >= LISTED_MAX) return;
  for (const gap of gapsBetween(indexes, first)) {
    const pieces = await piecesToIndex(context.table, streamId, gap);
    if (pieces.length === 0) continue;
    const add = () => addIndex(context, stream, { indexes, pieces });
    await saveKeyIndexes(context, list, await context.packingTurns.run(WHOLE_TURN, add));
    await scheduleKeyIndex(context, stream);
    return;
  }
}

/** The last one is endless. */
function gapsBetween(indexes: readonly PlacedPiece[], first: number): readonly OffsetSpan[] {
  return [first, ...indexes.map(({ end }) => end)]
    .map((base, at) => ({ base, end: indexes[at]?.base ?? Number.POSITIVE_INFINITY }))
    .filter(({ base, end }) => base < end);
}

/** The gap's first contiguous pieces that are worth an index. A segment with a lost chunk is never packed completely. */
async function piecesToIndex(
  table: Table,
  streamId: StreamId,
  gap: OffsetSpan,
): Promise<readonly PlacedPiece[]> {
  let pieces: PlacedPiece[] = [];
  for await (const piece of piecesIn(table, streamId, gap)) {
    if (piece.base !== pieces.at(-1)?.end) {
      if (areWorthIndex(pieces)) return pieces;
      pieces = [];
    }
    pieces.push(piece);
    if (fillStep(pieces) || piece.end === gap.end) return pieces;
  }
  return areWorthIndex(pieces) ? pieces : [];
}

/** The first one can start below the gap, if a trim ended inside it. */
async function* piecesIn(
  table: Table,
  streamId: StreamId,
  gap: OffsetSpan,
): AsyncGenerator<PlacedPiece> {
  for await (const { first, pieces } of sealedSegments(table, streamId, gap.base)) {
    if (first >= gap.end) return;
    yield* pieces.filter(({ end }) => end > gap.base && end <= gap.end);
  }
}

function areWorthIndex(pieces: readonly PlacedPiece[]): boolean {
  return pieces.length >= UNINDEXED_PIECES_MAX || sumOf(pieces, 'count') >= UNINDEXED_MESSAGES_MAX;
}

function fillStep(pieces: readonly PlacedPiece[]): boolean {
  const isLarge = sumOf(pieces, 'count') >= STEP_MESSAGES || sumOf(pieces, 'bytes') >= STEP_BYTES;
  return isLarge || pieces.length >= STEP_PIECES;
}

function sumOf(pieces: readonly PlacedPiece[], field: 'count' | 'bytes'): number {
  return pieces.reduce((sum, piece) => sum + piece[field], 0);
}

interface Step {
  readonly indexes: readonly PlacedPiece[];
  readonly pieces: readonly PlacedPiece[];
}

/** Returns the new list. It lacks an index that could not be read for the merge, so that a later step fills its gap. */
async function addIndex(
  context: AwsContext,
  { tail: { streamId, first, horizon } }: CachedStream,
  { indexes, pieces }: Step,
): Promise<readonly PlacedPiece[]> {
  const added = await buildKeyIndex(context, streamId, pieces);
  const parts = [added];
  let base = pieces[0]?.base ?? 0;
  const end = pieces.at(-1)?.end ?? 0;
  // Otherwise the entries of dropped messages would be carried along for ever.
  const mergeable = indexes.filter((index) => index.base >= first);
  const size = encodeKeyIndex(parts).bytes.length;
  // Only a server has an interval of its own.
  const bytesMax =
    context.maintainEveryMs === undefined
      ? MERGED_BYTES_MAX * context.memoryShare ** 2
      : SERVER_MERGED_BYTES_MAX;
  let broken: PlacedPiece | undefined;
  for (const index of absorbedBy({ base, size }, mergeable, bytesMax)) {
    const part = await readIndex(context, streamId, index);
    if (part === undefined) {
      broken = index;
      break;
    }
    parts.unshift(part);
    base = index.base;
  }

  const { bytes, indexStart } = encodeKeyIndex(parts);
  const ulid = mintUlid(context, horizon);
  // The collection removes the indexes that this one replaces, and this one if it is not listed.
  await scheduleRemoval(context, streamId);
  await context.objects.put(keyIndexName(streamId, ulid), bytes);
  const merged = { ulid, base, end, count: end - base, bytes: bytes.length, indexStart };
  const others = indexes.filter((one) => one !== broken && (one.end <= base || one.base >= end));
  return [...others, merged].sort((a, b) => a.base - b.base);
}

/** The preceding indexes that a new one takes in, nearest first. Each remaining one is twice its successor or full. */
function absorbedBy(
  added: { readonly base: number; readonly size: number },
  indexes: readonly PlacedPiece[],
  bytesMax: number,
): readonly PlacedPiece[] {
  const absorbed: PlacedPiece[] = [];
  let { base, size } = added;
  for (const index of indexes.filter(({ end }) => end <= added.base).toReversed()) {
    if (index.end !== base || index.bytes >= 2 * size || size + index.bytes > bytesMax) break;
    absorbed.push(index);
    base = index.base;
    size += index.bytes;
  }
  return absorbed;
}

/** Returns undefined if the index is missing or damaged. */
async function readIndex(
  { objects }: AwsContext,
  streamId: StreamId,
  index: PlacedPiece,
): Promise<KeyIndex | undefined> {
  const bytes = await objects.get(keyIndexName(streamId, index.ulid));
  return bytes && unlessDamaged(() => decodeKeyIndex(bytes, index));
}
