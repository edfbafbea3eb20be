/** Encodes stored messages as Deliver frames. A chunk has consecutive offsets and one timestamp (SPEC RS10). */
import { crc32 } from 'node:zlib';
import type { StoredChunk } from '../../ports/log-store.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { Writer } from '../sockets/writer.ts';
import { FieldWriter } from './codec/frames.ts';
import { KEY } from './codec/protocol.ts';
import { writeMessage } from './outgoing-message.ts';

const MAGIC_AND_VERSION = 0x50;
const USER_CHUNK = 0;
const EPOCH = 1;
/** The trailer's length, the Bloom filter's size and reserved bytes. */
const UNUSED_FIELDS = Buffer.alloc(8);

export interface Run {
  readonly base: number;
  readonly timeMs: number;
  count: number;
  readonly chunks: StoredChunk[];
}

export interface Recipient {
  readonly id: number;
  readonly version: number;
  /** The first offset of the stream's newest chunk. */
  readonly lastChunk: number;
}

export function runsOf(chunks: readonly StoredChunk[]): Run[] {
  const runs: Run[] = [];
  for (const chunk of chunks) {
    const { base, count, timeMs } = chunk;
    const last = runs.at(-1);
    if (last?.timeMs === timeMs && last.base + last.count === base) {
      last.count += count;
      last.chunks.push(chunk);
    } else if (count > 0) runs.push({ base, timeMs, count, chunks: [chunk] });
  }
  return runs;
}

/** Returns the frame in two parts. */
export function encodeDeliver(
  { base, timeMs, count, chunks }: Run,
  { id, version, lastChunk }: Recipient,
): [Buffer, Buffer] {
  const entries = encodeEntries(chunks);
  const fields = new FieldWriter().uint(4, 0).uint(2, KEY.deliver).uint(2, version).uint(1, id);
  if (version === 2) fields.int64(lastChunk);
  fields.uint(1, MAGIC_AND_VERSION).uint(1, USER_CHUNK).uint(2, count).uint(4, count);
  fields.int64(timeMs).int64(EPOCH).int64(base);
  const header = fields.uint(4, crc32(entries)).uint(4, entries.length).bytes(UNUSED_FIELDS).take();
  header.writeUInt32BE(header.length - 4 + entries.length);
  return [header, entries];
}

function encodeEntries(chunks: readonly StoredChunk[]): Buffer {
  // An entry's length and the start of its data section are at most 10 bytes longer than a record's framing.
  const target = new Writer(
    chunks.reduce((sum, { records, count }) => sum + records.length + 10 * count, 0),
  );
  for (const { records, count } of chunks) {
    const reader = new VarintReader(records);
    const writeNext = () => writeMessage(target, decodeRecord(reader));
    for (let index = 0; index < count; index++) target.sized(writeNext);
  }
  return target.take();
}
