/**
 * The compressions of sub-entry batches (SPEC RS9). No decoder writes more than the declared size, and each step
 * consumes input. Checksums of Snappy and LZ4 are skipped, as for a message without compression.
 */
import { gunzipSync, zstdDecompressSync } from 'node:zlib';

const LZ4_MAGIC = 0x184d_2204;

/** Throws if the data is malformed or exceeds `bytesMax`. */
export function decompress(codec: number, data: Buffer, bytesMax: number): Buffer {
  const limit = { maxOutputLength: Math.max(bytesMax, 1) };
  if (codec === 0 && data.length <= bytesMax) return data;
  if (codec === 1) return gunzipSync(data, limit);
  if (codec === 4) return zstdDecompressSync(data, limit);
  if (codec !== 2 && codec !== 3) throw malformed();
  const output = new Output(bytesMax);
  const input = new Input(data);
  while (!input.isAtEnd) (codec === 2 ? snappyChunk : lz4Frame)(input, output);
  return output.bytes.subarray(0, output.length);
}

function malformed(): RangeError {
  return new RangeError('the compressed data is malformed');
}

class Input {
  readonly #bytes: Buffer;
  #position = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#position === this.#bytes.length;
  }

  /** Little-endian. */
  uint(size: number): number {
    this.#position += size;
    return this.#bytes.readUIntLE(this.#position - size, size);
  }

  take(size: number): Buffer {
    this.#position += size;
    if (this.#position > this.#bytes.length) throw malformed();
    return this.#bytes.subarray(this.#position - size, this.#position);
  }

  rest(): Buffer {
    return this.take(this.#bytes.length - this.#position);
  }
}

class Output {
  readonly bytes: Buffer;
  length = 0;

  constructor(bytesMax: number) {
    this.bytes = Buffer.allocUnsafe(bytesMax);
  }

  append(literal: Buffer): void {
    this.bytes.set(literal, this.length);
    this.length += literal.length;
  }

  /** Copies earlier output, which may overlap the copy. */
  repeat(distance: number, size: number): void {
    const { bytes, length } = this;
    if (distance === 0 || distance > length || length + size > bytes.length) throw malformed();
    for (let at = length; at < length + size; at++) bytes[at] = bytes[at - distance] ?? 0;
    this.length += size;
  }
}

/** One chunk of Snappy's framing format. The types from 0x80 on have no data. */
function snappyChunk(input: Input, output: Output): void {
  const type = input.uint(1);
  const chunk = new Input(input.take(input.uint(3)));
  if (type >= 0x80) return;
  if (type > 1) throw malformed();
  chunk.take(4);
  if (type === 1) output.append(chunk.rest());
  else snappyBlock(chunk, output);
}

function snappyBlock(input: Input, output: Output): void {
  let end = output.length;
  for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
    byte = input.uint(1);
    end += (byte & 0x7f) * scale;
  }
  while (!input.isAtEnd) {
    const tag = input.uint(1);
    const kind = tag & 3;
    const size = (tag >> 2) + 1;
    if (kind === 0) output.append(input.take(size > 60 ? input.uint(size - 60) + 1 : size));
    else if (kind === 1) output.repeat((tag >> 5) * 256 + input.uint(1), ((tag >> 2) & 7) + 4);
    else output.repeat(input.uint(kind === 2 ? 2 : 4), size);
  }
  if (output.length !== end) throw malformed();
}

function lz4Frame(input: Input, output: Output): void {
  if (input.uint(4) !== LZ4_MAGIC) throw malformed();
  const flags = input.uint(1);
  // Version 1, without a dictionary.
  if ((flags & 0b1100_0001) !== 0b0100_0000) throw malformed();
  const contentSizeBytes = flags & 0b1000 ? 8 : 0;
  const blockChecksumBytes = flags & 0b1_0000 ? 4 : 0;
  const contentChecksumBytes = flags & 0b100 ? 4 : 0;
  input.take(2 + contentSizeBytes);
  for (let header = input.uint(4); header !== 0; header = input.uint(4)) {
    const block = input.take(header & 0x7fff_ffff);
    if (header >= 2 ** 31) output.append(block);
    else lz4Block(new Input(block), output);
    input.take(blockChecksumBytes);
  }
  input.take(contentChecksumBytes);
}

function lz4Block(input: Input, output: Output): void {
  while (!input.isAtEnd) {
    const token = input.uint(1);
    output.append(input.take(lz4Length(input, token >> 4)));
    if (!input.isAtEnd) output.repeat(input.uint(2), lz4Length(input, token & 15) + 4);
  }
}

function lz4Length(input: Input, start: number): number {
  let length = start;
  for (let byte = start === 15 ? 255 : 0; byte === 255; length += byte) byte = input.uint(1);
  return length;
}
