/** Writes a packed history of single events straight into a fleet's stores, because publishing millions takes too long. */
import { randomFillSync } from 'node:crypto';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { encodeSegment, pieceValue } from '../../../lib/stores/aws/segments/segment-item.ts';
import { listOf, listValue, numberValue } from '../../../lib/stores/aws/shared/attribute.ts';
import { controlKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { segmentObjectName } from '../../../lib/stores/format/object-key.ts';
import { SegmentBuilder } from '../../../lib/stores/format/segments/segment-builder.ts';
import { encodeUlid } from '../../../lib/stores/format/ulid.ts';
import { encodeRecords, logicalBytes } from '../../../lib/wire/record.ts';

const MIB = 1024 * 1024;
const SEGMENT_BYTES = 64 * MIB;
const KEYS = 100_000;
/** More than a block holds, so that repeating them does not help the compression. */
const DISTINCT_BYTES = 4 * MIB;

export interface HistoryShape {
  readonly count: number;
  /** Of each body. */
  readonly bytes: number;
  /** The share of each body that does not compress. */
  readonly noise?: number;
  /** By default a segment is sealed by its size. */
  readonly segmentMessages?: number;
  readonly pieceMessages: number;
  readonly blockBytes: number;
  /** Every 100,000 events have each key once. Otherwise the keys repeat with the bodies. */
  readonly hasAllKeys?: boolean;
}

/** The shape that 0.5.0 gives single events. */
export const OLD_PIECES = { pieceMessages: 4_096, blockBytes: MIB };

/** Eight steps of the indexer, whose last merge has the full size. */
export const INDEXED_SHAPE: HistoryShape = {
  count: 4_000_000,
  pieceMessages: 62_500,
  segmentMessages: 250_000,
  bytes: 256,
  noise: 0.05,
  blockBytes: 128 * 1024,
  hasAllKeys: true,
};

/** Creates the stream with `count` packed events, and one more in its active segment. */
export async function writeHistory(fleet, shape: HistoryShape, stream = 's'): Promise<void> {
  const { table, setUp, clock } = fleet;
  await declareStream(setUp, stream, {});
  const tail = table.items().find(({ k }) => k.S === `T=${stream}`);
  const { streamId } = decodeTail(tail);
  const timeMs = clock.nowMs();
  const chunks = distinctChunks(shape, timeMs);
  const { count, segmentMessages = Math.ceil(SEGMENT_BYTES / chunks[0].bytes) } = shape;
  let bytesThrough = 0;
  for (const { first, end } of rangesOf({ first: 0, end: count }, segmentMessages)) {
    const pieces = [];
    for (const range of rangesOf({ first, end }, shape.pieceMessages))
      pieces.push(await writePiece(fleet, { streamId, ...range }, { chunks, ...shape }));
    const bytes = (end - first) * chunks[0].bytes;
    bytesThrough += bytes;
    const span = { first, end, bytes, bytesThrough, firstTimeMs: timeMs, lastTimeMs: timeMs };
    const packed = { o: listValue(...pieces), p: numberValue(timeMs) };
    await table.put({ item: { ...encodeSegment(streamId, span), ...packed } }, 'orphan');
  }
  await advanceStream(table, tail, { count, bytes: bytesThrough, timeMs });
  await setUp.log.tail(stream);
  await publishMessages(setUp, { stream, batch: encodeBatch([eventOf(0, shape)], true) });
}

function* rangesOf({ first, end }, length: number) {
  for (let from = first; from < end; from += length)
    yield { first: from, end: Math.min(from + length, end) };
}

function eventOf(number: number, { bytes, noise = 0.3 }: HistoryShape) {
  return {
    body: randomFillSync(Buffer.alloc(bytes, ' '), 0, Math.floor(bytes * noise)),
    contentType: 'application/octet-stream',
    key: Buffer.from(`k${KEYS + ((number * 7_919) % KEYS)}`),
    headers: Buffer.from(`{"type":"t${number % 5}"}`),
  };
}

/** All have the same size. */
function distinctChunks(shape: HistoryShape, timeMs: number) {
  const length = shape.hasAllKeys ? KEYS : Math.ceil(DISTINCT_BYTES / shape.bytes);
  return Array.from({ length }, (_, number) => {
    const records = encodeRecords([eventOf(number, shape)]);
    return { count: 1, timeMs, records, bytes: logicalBytes(records, 1), jsonChecked: true };
  });
}

async function writePiece({ objects, clock, setUp }, place, { chunks, blockBytes }) {
  const { first, end } = place;
  const builder = new SegmentBuilder(first, blockBytes);
  const parts: Uint8Array[] = [];
  for (let offset = first; offset < end; offset++) {
    const closed = builder.add(chunks[offset % chunks.length]);
    if (closed.length > 0) parts.push(closed);
  }
  const { rest, indexStart, bytes } = builder.finish();
  const ulid = encodeUlid(clock.nowMs(), setUp.random.hex128());
  await objects.put(segmentObjectName({ ...place, ulid }), Buffer.concat([...parts, rest]));
  return pieceValue({ ulid, count: end - first, bytes, indexStart });
}

/** Sets the attributes of the tail and the control item that publishing, sealing and packing would (FORMAT.md). */
async function advanceStream(table, tail, { count, bytes, timeMs }): Promise<void> {
  const end = numberValue(count);
  const control = await table.get(controlKey(decodeTail(tail).streamId));
  await table.put({ item: { ...control, se: end, pe: end, sy: numberValue(bytes) } }, 'orphan');
  const advanced = {
    n: listValue(end, ...listOf(tail, 'n').slice(1)),
    b: end,
    l: numberValue(count - 1),
    y: numberValue(bytes),
    a: numberValue(timeMs),
    g: listValue(...[count + 1, bytes, timeMs].map(numberValue)),
  };
  await table.put({ item: { ...tail, ...advanced } }, 'orphan');
}
