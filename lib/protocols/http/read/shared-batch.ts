/** Encodes a batch of a live read once for all followers that receive it. */

import type { StoredChunk } from '../../../ports/log-store.ts';
import type { FollowEvent } from '../../../services/read/follow-stream.ts';
import type { EventBytes } from '../shared/response.ts';
import { ByteWriter } from './byte-writer.ts';
import {
  type BodyEncoding,
  writeBodyLines,
  writeChunkMessages,
  writeMessageLines,
} from './message-json.ts';

/** Up to this size, Node sends a string without allocating. Larger batches would cost too much to copy per follower. */
const STRING_BYTES_MAX = 16_000;

const BATCH_START = Buffer.from('event: batch\ndata: {"messages":[');
const COMMA = Buffer.from(',');

type Batch = Extract<FollowEvent, { kind: 'batch' }>;

/** The server-sent event without its id line. */
export const batchEvent = cached(
  // Followers that share a read get the same array of chunks, and with it the same `next` and `tail`.
  (batch: Batch) => batch.chunks,
  ({ chunks, next, tail }, encoding) =>
    joinIfSmall([
      ...chunks.flatMap((chunk, index) => [
        index === 0 ? BATCH_START : COMMA,
        messageList(chunk, encoding),
      ]),
      Buffer.from(`],"next":${next},"tail":${tail}}\n\n`),
    ]),
);

export const messageLines = cached(
  (batch: Batch) => batch.chunks,
  ({ chunks }, encoding) =>
    joinIfSmall([written((writer) => writeMessageLines(writer, chunks, encoding))]),
);

export const bodyLines = cached(
  (batch: Batch) => batch.chunks,
  ({ chunks }) => joinIfSmall([written((writer) => writeBodyLines(writer, chunks))]),
);

/** `{…},{…}` on one line. Cached per chunk, because followers that read separately still share chunks. */
const messageList = cached(
  (chunk: StoredChunk) => chunk,
  (chunk, encoding) =>
    written((writer) => {
      const separate = () => writer.ascii(',');
      writeChunkMessages(writer, chunk, { form: { ...encoding, oneLine: true }, separate });
    }),
);

/** Keeps one result per body encoding for as long as the key is in use. */
function cached<Input, Result>(
  keyOf: (input: Input) => object,
  encode: (input: Input, encoding: BodyEncoding) => Result,
): (input: Input, encoding: BodyEncoding) => Result {
  const create = () => new WeakMap<object, Result>();
  const [plain, base64, parsed] = [create(), create(), create()];
  return (input, encoding) => {
    const cache = (encoding.base64 && base64) || (encoding.parsed && parsed) || plain;
    let result = cache.get(keyOf(input));
    if (result === undefined) {
      result = encode(input, encoding);
      cache.set(keyOf(input), result);
    }
    return result;
  };
}

function written(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter();
  write(writer);
  // Copy, because the writer's buffer may be twice as large.
  return writer.finish().slice();
}

function joinIfSmall(pieces: readonly Uint8Array[]): EventBytes {
  const size = pieces.reduce((sum, { length }) => sum + length, 0);
  return size > STRING_BYTES_MAX ? pieces : Buffer.concat(pieces, size).toString('latin1');
}
