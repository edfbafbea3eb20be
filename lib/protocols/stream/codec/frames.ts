/** Splits a connection's input into frames, and reads and writes their fields (SPEC RS3). */
import { isUtf8 } from 'node:buffer';
import { NO_BYTES, Writer } from '../../sockets/writer.ts';
import { StreamError } from './protocol.ts';

const SIZE_BYTES = 4;
/** Each name of a list can cost a read of the store, and each filter value a comparison per message. */
const LIST_ITEMS_MAX = 10_000;

export class FrameSplitter {
  bytesMax: number;
  /** A size or a frame that is incomplete. */
  #partial: Buffer | undefined;
  #filled = 0;
  #isFrame = false;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  /** Passes each frame without its size, until `take` returns false. Returns the input that is left. */
  read(chunk: Buffer, take: (frame: Buffer) => boolean): Buffer {
    for (let at = 0; at < chunk.length;) {
      const size = this.#partial ? undefined : this.#sizeAt(chunk, at);
      let frame: Buffer | undefined;
      if (size !== undefined && at + SIZE_BYTES + size <= chunk.length) {
        frame = chunk.subarray(at + SIZE_BYTES, at + SIZE_BYTES + size);
        at += SIZE_BYTES + size;
      } else {
        this.#partial ??= Buffer.allocUnsafe(SIZE_BYTES);
        const copied = chunk.copy(this.#partial, this.#filled, at);
        at += copied;
        this.#filled += copied;
        frame = this.#complete(this.#partial);
      }
      if (frame && !take(frame)) return chunk.subarray(at);
    }
    return NO_BYTES;
  }

  #complete(partial: Buffer): Buffer | undefined {
    if (this.#filled < partial.length) return undefined;
    this.#filled = 0;
    this.#isFrame = !this.#isFrame;
    this.#partial = this.#isFrame ? Buffer.allocUnsafe(this.#sizeAt(partial, 0) ?? 0) : undefined;
    return this.#isFrame ? undefined : partial;
  }

  #sizeAt(source: Buffer, at: number): number | undefined {
    if (at + SIZE_BYTES > source.length) return undefined;
    const size = source.readUInt32BE(at);
    if (size > this.bytesMax)
      throw new StreamError(
        'frameTooLarge',
        `a frame has ${size} bytes; the limit is ${this.bytesMax}`,
      );
    if (size < 4) throw truncated();
    return size;
  }
}

function truncated(): StreamError {
  return new StreamError('unknownFrame', 'a field extends past the end of its frame');
}

export class FieldReader {
  readonly #source: Buffer;
  #position = 0;

  constructor(source: Buffer) {
    this.#source = source;
  }

  get remaining(): number {
    return this.#source.length - this.#position;
  }

  /** The next byte, which stays unread. */
  peek(): number {
    return this.#source[this.#position] ?? 0;
  }

  uint(size: 1 | 2 | 4): number {
    return this.#source.readUIntBE(this.#advance(size), size);
  }

  /** Rounds beyond 2^53. */
  int64(): number {
    return (this.uint(4) | 0) * 2 ** 32 + this.uint(4);
  }

  /** Returns a view of the frame. */
  bytes(size: number): Buffer {
    return this.#source.subarray(this.#advance(size), this.#position);
  }

  /** Null is read as empty. */
  sized(prefixSize: 2 | 4): Buffer {
    const size = this.uint(prefixSize);
    return size === 0 || size === 256 ** prefixSize - 1 ? NO_BYTES : this.bytes(size);
  }

  text(): string {
    const bytes = this.sized(2);
    if (isUtf8(bytes)) return bytes.toString();
    throw new StreamError('unknownFrame', 'a string is not UTF-8');
  }

  list<Item>(read: () => Item, countMax = LIST_ITEMS_MAX): Item[] {
    const count = this.uint(4);
    if (count > countMax)
      throw new StreamError('unknownFrame', `a list has ${count} items; the limit is ${countMax}`);
    const items: Item[] = [];
    while (items.length < count) items.push(read());
    return items;
  }

  /** Clients may omit properties that end a frame. */
  properties(): Map<string, string> {
    return new Map(this.remaining === 0 ? [] : this.list(() => [this.text(), this.text()]));
  }

  #advance(size: number): number {
    if (size > this.remaining) throw truncated();
    this.#position += size;
    return this.#position - size;
  }
}

export class FieldWriter extends Writer {
  text(value: string): this {
    return this.prefixed(2, value);
  }

  int64(value: number): this {
    return this.uint(4, Math.floor(value / 2 ** 32)).uint(4, value >>> 0);
  }

  list<Item>(items: readonly Item[], write: (item: Item) => void): this {
    this.uint(4, items.length);
    for (const item of items) write(item);
    return this;
  }

  texts(values: readonly string[]): this {
    return this.list(values, (value) => this.text(value));
  }

  properties(values: Readonly<Record<string, string>>): this {
    return this.list(Object.entries(values), ([name, value]) => this.text(name).text(value));
  }
}

export type WriteFields = (fields: FieldWriter) => void;

export function encodeFrame(key: number, write?: WriteFields): Buffer {
  const fields = new FieldWriter();
  fields.sized(() => {
    fields.uint(2, key).uint(2, 1);
    write?.(fields);
  });
  return fields.take();
}
