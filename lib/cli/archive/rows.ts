/** The contents of a data file: gzipped JSON Lines, with the same columns in every row (SPEC AR2). */
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { promisify } from 'node:util';
import { createGzip, gunzip } from 'node:zlib';
import type { Message } from '../../client/connect.ts';

/** Before compression. The row that reaches it is the file's last. */
const FILE_BYTES = 16 * 1024 * 1024;
/** Short enough for V8 to collect the text while it is young. */
const PIECE_LENGTH = 96 * 1024;
/** The default, 6, takes much longer for slightly smaller files. */
const GZIP_LEVEL = 2;

/** A gzip file without rows. */
export const EMPTY_FILE_BYTES = 20;

export class RowWriter {
  rows = 0;
  readonly #start: string;
  readonly #gzip = createGzip({ level: GZIP_LEVEL });
  readonly #compressed: Buffer[] = [];
  /** Reused, because a buffer for each piece would fragment the memory of a long run. */
  #encoded = Buffer.alloc(0);
  #piece = '';
  #writtenBytes = 0;

  constructor(name: string, sourceId: string) {
    this.#start = `{"stream_name":${JSON.stringify(name)},"source_id":${JSON.stringify(sourceId)}`;
    this.#gzip.on('data', (chunk: Buffer) => this.#compressed.push(chunk));
  }

  get isFull(): boolean {
    return this.#writtenBytes >= FILE_BYTES;
  }

  /** Returns true if the caller must await `drain`, which most rows are spared. */
  add(message: Message): boolean {
    this.#piece += `${this.#start},${columnsOf(message)}}\n`;
    this.rows++;
    return this.#piece.length >= PIECE_LENGTH;
  }

  async drain(): Promise<void> {
    // No UTF-16 unit takes more than three bytes.
    if (this.#encoded.length < 3 * this.#piece.length)
      this.#encoded = Buffer.allocUnsafe(4 * this.#piece.length);
    const bytes = this.#encoded.subarray(0, this.#encoded.write(this.#piece));
    this.#piece = '';
    this.#writtenBytes += bytes.length;
    await new Promise((resolve) => this.#gzip.write(bytes, resolve));
  }

  async end(): Promise<Buffer> {
    await once(this.#gzip.end(this.#piece), 'end');
    return Buffer.concat(this.#compressed);
  }
}

/** Bodies and headers are strings, so that no parser rounds a number or derives columns from them. */
function columnsOf(message: Message): string {
  const { offset, timestamp, key = null, routingKey = null, contentType, body } = message;
  const encoding = isUtf8(body) ? 'utf8' : 'base64';
  return JSON.stringify({
    offset,
    timestamp,
    key,
    routing_key: routingKey,
    content_type: contentType,
    headers: message.headersText,
    properties: JSON.stringify(message.properties),
    body_encoding: encoding,
    body: Buffer.from(body.buffer, body.byteOffset, body.length).toString(encoding),
  }).slice(1, -1);
}

/** The offsets of a file's rows. Throws if it is damaged. */
export async function offsetsIn(file: Uint8Array): Promise<number[]> {
  const text = await promisify(gunzip)(file);
  const offsets: number[] = [];
  for (let start = 0; start < text.length;) {
    const end = text.indexOf('\n', start) + 1 || text.length;
    offsets.push(JSON.parse(text.toString('utf8', start, end)).offset);
    start = end;
  }
  return offsets;
}
