/** Frames (`type u8 | channel u16 | size u32 | payload | 0xCE`), content headers and property lists. */

import { NO_BYTES, Writer } from '../../sockets/writer.ts';
import { AmqpError } from './amqp-error.ts';
import { Reader, SHORT_STRING_BYTES_MAX } from './bytes.ts';
import { encodeMethod, type OutgoingMethod } from './methods.ts';

export const PROTOCOL_HEADER = Buffer.from('AMQP\x00\x00\x09\x01');
export const FRAME = { method: 1, header: 2, body: 3, heartbeat: 8 } as const;
export const FRAME_BYTES_MIN = 4 * 1024;
export const FRAME_BYTES_MAX = 128 * 1024;

const FRAME_TYPES = new Set<number>(Object.values(FRAME));
const PREFIX_BYTES = 7;
const OVERHEAD_BYTES = PREFIX_BYTES + 1;
const FRAME_END = 0xce;
const BASIC_CLASS = 60;

export interface Frame {
  readonly type: number;
  readonly channel: number;
  /** A view of the input. Copy it to keep it. */
  readonly payload: Buffer;
}

export interface Content {
  /** Encoded property flags and values. */
  readonly properties: Buffer;
  readonly body: Uint8Array;
}

/** Checks sizes against the server's maximum, not the negotiated one, because clients cannot split large headers. */
export class FrameReader {
  readonly #partial = new Writer();
  #needed = PREFIX_BYTES;

  /** Asks `shouldStop` after each frame, and then returns the input that is left. */
  read(chunk: Buffer, onFrame: (frame: Frame) => void, shouldStop?: () => boolean): Buffer {
    let input = chunk;
    if (this.#partial.length > 0) {
      if (this.#partial.bytes(chunk).length < this.#needed) return NO_BYTES;
      input = this.#partial.take();
    }
    let start = 0;
    for (;;) {
      this.#needed = input.length - start < PREFIX_BYTES ? PREFIX_BYTES : frameSize(input, start);
      const end = start + this.#needed;
      if (end > input.length) break;
      if (input[end - 1] !== FRAME_END)
        throw new AmqpError('FRAME_ERROR', 'a frame must end with 0xCE');
      onFrame({
        type: input.readUInt8(start),
        channel: input.readUInt16BE(start + 1),
        payload: input.subarray(start + PREFIX_BYTES, end - 1),
      });
      if (shouldStop?.()) return input.subarray(end);
      start = end;
    }
    this.#partial.bytes(input.subarray(start));
    return NO_BYTES;
  }
}

function frameSize(input: Buffer, start: number): number {
  const [type, size] = [input.readUInt8(start), input.readUInt32BE(start + 3)];
  if (!FRAME_TYPES.has(type)) throw new AmqpError('FRAME_ERROR', `unknown frame type ${type}`);
  if (size <= FRAME_BYTES_MAX) return size + OVERHEAD_BYTES;
  throw new AmqpError(
    'FRAME_ERROR',
    `frame size is ${size} bytes; the limit is ${FRAME_BYTES_MAX}`,
  );
}

export class FrameWriter extends Writer {
  frameMax = FRAME_BYTES_MAX;

  frame(type: number, channel: number, writePayload: () => void): this {
    return this.uint(1, type).uint(2, channel).sized(writePayload).uint(1, FRAME_END);
  }

  method(channel: number, method: OutgoingMethod, content?: Content): this {
    this.frame(FRAME.method, channel, () => encodeMethod(this, method));
    if (!content) return this;
    const { properties, body } = content;
    this.frame(FRAME.header, channel, () =>
      this.uint(2, BASIC_CLASS).uint(2, 0).uint(8, body.length).bytes(properties),
    );
    const step = this.frameMax - OVERHEAD_BYTES;
    for (let start = 0; start < body.length; start += step) {
      this.frame(FRAME.body, channel, () =>
        this.bytes(body.length > step ? body.subarray(start, start + step) : body),
      );
    }
    return this;
  }
}

export function decodeContentHeader(payload: Buffer): { bodySize: number; properties: Buffer } {
  const reader = new Reader(payload);
  if (reader.uint(4) >>> 16 !== BASIC_CLASS)
    throw new AmqpError('UNEXPECTED_FRAME', 'a content header must have class 60');
  return { bodySize: reader.uint(8), properties: Buffer.from(reader.bytes(reader.remaining)) };
}

/** In wire order. The first has the highest flag. */
const PROPERTY_NAMES = [
  'content_type',
  'content_encoding',
  'headers',
  'delivery_mode',
  'priority',
  'correlation_id',
  'reply_to',
  'expiration',
  'message_id',
  'timestamp',
  'type',
  'user_id',
  'app_id',
  'cluster_id',
] as const;

export type PropertyName = (typeof PROPERTY_NAMES)[number];
/** A value is a Buffer if it is the header table, or if no string or number represents it exactly. */
export type Properties = { [Name in PropertyName]?: string | number | Buffer };

const INTEGER_SIZES = new Map<PropertyName, number>([
  ['delivery_mode', 1],
  ['priority', 1],
  ['timestamp', 8],
]);
const SLOTS = new Map<string, number>(PROPERTY_NAMES.map((name, index) => [name, index]));
const SLOT_SIZES = PROPERTY_NAMES.map((name) => INTEGER_SIZES.get(name));
const HEADERS_SLOT = PROPERTY_NAMES.indexOf('headers');

export function decodeProperties(source: Buffer): Properties {
  const reader = new Reader(source);
  const flags = reader.uint(2);
  if (flags & 0b11) throw new AmqpError('SYNTAX_ERROR', 'unknown property flags');
  const properties: Properties = {};
  PROPERTY_NAMES.forEach((name, index) => {
    if (flags & (0x8000 >> index)) properties[name] = readProperty(reader, name);
  });
  return properties;
}

function readProperty(reader: Reader, name: PropertyName): string | number | Buffer {
  if (name === 'headers') return reader.prefixed(4);
  const size = INTEGER_SIZES.get(name);
  if (size === undefined) return reader.text();
  const bytes = reader.bytes(size);
  const value = new Reader(bytes).uint(size);
  return Number.isSafeInteger(value) ? value : bytes;
}

type PropertyValue = Properties[PropertyName];

/** Collects properties in any order, and encodes them in wire order. */
export class PropertyList {
  readonly #values = new Array<PropertyValue>(PROPERTY_NAMES.length);
  #flags = 0;

  /** Returns false if the property's field cannot hold the value. Ignores other names, and absent values. */
  set(name: string, value: unknown): boolean {
    const slot = SLOTS.get(name);
    if (slot === undefined || slot === HEADERS_SLOT || value === undefined || value === null)
      return true;
    if (!fitsField(value, SLOT_SIZES[slot])) return false;
    this.#put(slot, value);
    return true;
  }

  setHeaders(table: Buffer): void {
    this.#put(HEADERS_SLOT, table);
  }

  encode(): Buffer {
    const writer = new Writer().uint(2, this.#flags);
    for (let slot = 0; slot < PROPERTY_NAMES.length; slot++) {
      const value = this.#values[slot];
      if (value === undefined) continue;
      const size = SLOT_SIZES[slot];
      if (typeof value === 'number') writer.uint(size ?? 1, value);
      else if (size) writer.bytes(Buffer.from(value));
      else writer.prefixed(slot === HEADERS_SLOT ? 4 : 1, value);
    }
    return writer.take();
  }

  #put(slot: number, value: PropertyValue): void {
    this.#values[slot] = value;
    this.#flags |= 0x8000 >> slot;
  }
}

/** `size` is that of an integer field, and undefined for a short string. */
function fitsField(value: unknown, size: number | undefined): value is string | number | Buffer {
  if (size === undefined)
    return (
      (typeof value === 'string' || Buffer.isBuffer(value)) &&
      // A UTF-16 unit takes at most three bytes, so most values need no native call.
      (3 * value.length <= SHORT_STRING_BYTES_MAX ||
        Buffer.byteLength(value) <= SHORT_STRING_BYTES_MAX)
    );
  return typeof value === 'number'
    ? value < 256 ** size
    : Buffer.isBuffer(value) && value.length === size;
}
