/**
 * Estimates how many messages fit in a byte budget from refs and segment indexes only (PROTOCOL
 * R8). A partial chunk or block counts in full.
 */
import { type Offset, offset } from '../../../core/log/ids.ts';
import type { ChunkRange } from '../../../ports/log-store.ts';
import { noneIfCorrupt } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import type { Tail } from '../streams/tail-item.ts';
import { draftsFrom } from './draft-reader.ts';
import { findPiece, findUnpacked } from './find-source.ts';
import { tailFor } from './read-chunks.ts';

interface Measured {
  readonly end: number;
  readonly bytes: number;
}

/** Returns the end offset, or undefined if the first chunk is missing or may not fit. */
export async function measureRange(
  context: AwsContext,
  range: ChunkRange,
): Promise<Offset | undefined> {
  const tail = await tailFor(context, range, 1);
  if (tail === undefined || range.from < tail.first) return undefined;
  const end = Math.min(range.end, tail.next);
  let [reached, bytes]: [number, number] = [range.from, 0];
  while (reached < end) {
    const rest = { from: reached, end, bytesMax: range.bytesMax - bytes };
    const parts = await partsFrom(context, tail, rest).catch(noneIfCorrupt);
    const before = reached;
    for (const part of parts) {
      bytes += part.bytes;
      if (bytes > range.bytesMax) break;
      reached = part.end;
    }
    if (reached === before || bytes > range.bytesMax) break;
  }
  return reached === range.from ? undefined : offset(Math.min(reached, end));
}

interface Rest {
  readonly from: number;
  readonly end: number;
  readonly bytesMax: number;
}

async function partsFrom(
  context: AwsContext,
  tail: Tail,
  rest: Rest,
): Promise<readonly Measured[]> {
  const packed = await findPiece(context, tail, rest.from);
  const drafted = packed ? [] : await fittingDrafts(context, tail, rest);
  if (drafted.length > 0) return drafted;
  const source = packed ?? (await findUnpacked(context, tail, rest));
  if (source?.kind !== 'piece') return source?.refs ?? [];
  return await blocksIn(context, tail, { piece: source.piece, rest });
}

/**
 * The reader needs a draft's index anyway, which saves queries for the refs. Its blocks are coarser than those, so they
 * count only if all fit, and a draft never changes the result.
 */
async function fittingDrafts(
  context: AwsContext,
  tail: Tail,
  rest: Rest,
): Promise<readonly Measured[]> {
  const blocks: Measured[] = [];
  for (const piece of await draftsFrom(context, tail, rest.from)) {
    const reached = blocks.at(-1)?.end ?? rest.from;
    if (reached >= rest.end || piece.base > reached) break;
    blocks.push(...(await blocksIn(context, tail, { piece, rest }).catch(noneIfCorrupt)));
  }
  const isCovered = (blocks.at(-1)?.end ?? 0) >= rest.end;
  return isCovered && blocks.reduce((sum, { bytes }) => sum + bytes, 0) <= rest.bytesMax
    ? blocks
    : [];
}

async function blocksIn(
  { segments }: AwsContext,
  { streamId }: Tail,
  { piece, rest }: { readonly piece: PlacedPiece; readonly rest: Rest },
): Promise<readonly Measured[]> {
  const index = await segments.index(streamId, piece);
  return (index?.blocks ?? []).filter(({ base, end }) => end > rest.from && base < rest.end);
}
