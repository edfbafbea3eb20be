/** Fetches and decodes blocks of a piece by their places, without the piece's own index. */

import { offset, type StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { segmentObjectName } from '../../format/object-key.ts';
import type { BlockPlace } from '../../format/segments/key-index.ts';
import { decodeBlockAt } from '../../format/segments/segment-block.ts';
import { unlessDamaged } from '../shared/unless-damaged.ts';
import type { PlacedPiece } from './segment-item.ts';

/** The blocks of a run start in one such part of the piece, so that any reader of a key makes the same requests. */
export const RUN_BYTES: number = 1024 * 1024;

/** Adjacent blocks of one piece, which one request fetches. */
export interface BlockRun {
  readonly piece: PlacedPiece;
  readonly places: [BlockPlace, ...BlockPlace[]];
  bytes: number;
}

export interface ObjectRange {
  readonly name: string;
  /** Bytes [start, end). */
  readonly start: number;
  readonly end: number;
}

/** The places are in the pieces, and both are in offset order. */
export function runsOf(
  pieces: readonly PlacedPiece[],
  places: readonly BlockPlace[],
): readonly BlockRun[] {
  const runs: BlockRun[] = [];
  let at = 0;
  for (const place of places) {
    while ((pieces[at]?.end ?? Number.POSITIVE_INFINITY) <= place.base) at++;
    const piece = pieces[at];
    if (piece === undefined) break;
    const run = runs.at(-1);
    if (run?.piece === piece && continues(run, place)) {
      run.places.push(place);
      run.bytes += place.size;
    } else runs.push({ piece, places: [place], bytes: place.size });
  }
  return runs;
}

function continues({ places: [{ start }], bytes }: BlockRun, place: BlockPlace): boolean {
  const isSamePart = Math.floor(start / RUN_BYTES) === Math.floor(place.start / RUN_BYTES);
  return isSamePart && start + bytes === place.start;
}

export function rangeOfRun(streamId: StreamId, { piece, places, bytes }: BlockRun): ObjectRange {
  const { start } = places[0];
  const name = segmentObjectName({ streamId, first: piece.base, end: piece.end, ulid: piece.ulid });
  return { name, start, end: start + bytes };
}

/** Returns undefined if the run's bytes are missing or the block is damaged. */
export function decodeInRun(
  { places: [first] }: BlockRun,
  bytes: Uint8Array | undefined,
  { base, start, size }: BlockPlace,
): readonly StoredChunk[] | undefined {
  const own = bytes?.subarray(start - first.start, start - first.start + size);
  const chunks = own && unlessDamaged(() => decodeBlockAt(own, base));
  return chunks?.map((chunk) => ({ ...chunk, base: offset(chunk.base) }));
}
