/** Reads the keys of consecutive pieces into a key index in memory (PROTOCOL R40). */
import type { StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { recordKey } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import {
  type BlockPlace,
  fitsEntry,
  hashOfKey,
  type KeyIndex,
  KeyIndexBuilder,
} from '../../format/segments/key-index.ts';
import type { AwsContext } from '../aws-context.ts';
import { type BlockRun, decodeInRun, rangeOfRun, runsOf } from './block-runs.ts';
import type { PlacedPiece } from './segment-item.ts';

/** A piece that is lost or damaged is marked as not indexed. Readers scan it, and report the loss. */
export async function buildKeyIndex(
  context: AwsContext,
  streamId: StreamId,
  pieces: readonly PlacedPiece[],
): Promise<KeyIndex> {
  const { objects, chunks: reader, signal } = context;
  const unread = new Set<PlacedPiece>();
  const runs: BlockRun[] = [];
  const loadPlaces = (piece: PlacedPiece) => keyedBlocks(context, streamId, piece);
  for await (const [piece, places] of reader.window.load(pieces, loadPlaces)) {
    if (places?.every(fitsEntry)) runs.push(...runsOf([piece], places));
    else unread.add(piece);
  }

  const builder = new KeyIndexBuilder();
  const loadRun = (run: BlockRun) => {
    const { name, ...range } = rangeOfRun(streamId, run);
    return objects.getRange(name, range).catch(ignoreCorrupt);
  };
  for await (const [run, bytes] of reader.window.load(runs, loadRun)) {
    signal?.throwIfAborted();
    for (const place of run.places) {
      const chunks = decodeInRun(run, bytes, place);
      if (chunks === undefined) unread.add(run.piece);
      else builder.add(place, hashesOf(chunks));
    }
  }
  return builder.finish(pieces.map((piece) => ({ ...piece, isIndexed: !unread.has(piece) })));
}

/** Returns undefined if the piece is missing or its index is damaged. */
async function keyedBlocks(
  { segments }: AwsContext,
  streamId: StreamId,
  piece: PlacedPiece,
): Promise<readonly BlockPlace[] | undefined> {
  const index = await segments.index(streamId, piece).catch(ignoreCorrupt);
  return index?.blocks
    .filter(({ summary }) => summary.keys.length > 0)
    .map(({ base, start, size }) => ({ base, start, size }));
}

function hashesOf(chunks: readonly StoredChunk[]): ReadonlySet<number> {
  const hashes = new Set<number>();
  for (const { records } of chunks) {
    const reader = new VarintReader(records);
    while (reader.position < records.length) {
      const key = recordKey(reader);
      if (key !== undefined) hashes.add(hashOfKey(key));
      reader.skip(reader.next('record length'), 'record');
    }
  }
  return hashes;
}
