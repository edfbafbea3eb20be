/**
 * Converts field tables to JSON text and back. Type hints record each field type that differs from the default for its
 * JSON value, so a round trip reproduces the bytes (SPEC AM8, AM9). Type codes follow RabbitMQ's errata.
 */
import { isUtf8 } from 'node:buffer';
import { hintPointer } from '../../../core/log/properties.ts';
import { quote } from '../../../core/quote.ts';
import { type JsonPiece, scanElements, scanFields } from '../../../wire/json-text.ts';
import { asBuffer, NO_BYTES, Writer } from '../../sockets/writer.ts';
import { AmqpError, preconditionFailed } from './amqp-error.ts';
import { Reader, SHORT_STRING_BYTES_MAX } from './bytes.ts';

/** Maps a JSON pointer to a type code. The suffix `:base64` marks a value that JSON cannot represent. */
export type TypeHints = Readonly<Record<string, unknown>>;

export interface Table {
  readonly json: string;
  readonly types: TypeHints;
}

const DEPTH_MAX = 16;
/** Every pointer repeats its parents' names, so a small table could otherwise expand a thousandfold. */
const POINTER_CHARS_MAX = 256 * 1024;
const BASE64 = ':base64';

/** Both conversions return undefined if the value does not fit. */
interface Scalar {
  /** Absent if the value has a 32-bit length prefix. */
  readonly size?: number;
  toJson(bytes: Buffer): string | undefined;
  fromJson(json: string): Buffer | undefined;
}

function integer(size: number, wrap: typeof BigInt.asIntN): Scalar {
  return {
    size,
    toJson: (bytes) => String(wrap(size * 8, BigInt(`0x${bytes.toString('hex')}`))),
    fromJson(json) {
      if (!/^-?\d{1,20}$/.test(json)) return undefined;
      const value = BigInt(json);
      if (wrap(size * 8, value) !== value) return undefined;
      const bytes = Buffer.allocUnsafe(8);
      bytes.writeBigUInt64BE(BigInt.asUintN(64, value));
      return bytes.subarray(8 - size);
    },
  };
}

function float(size: number, kind: 'Float' | 'Double'): Scalar {
  return {
    size,
    toJson(bytes) {
      const value = bytes[`read${kind}BE`]();
      if (!Number.isFinite(value)) return undefined;
      return Object.is(value, -0) ? '-0.0' : String(value);
    },
    fromJson(json) {
      if (Number.isNaN(Number(json))) return undefined;
      const bytes = Buffer.allocUnsafe(size);
      bytes[`write${kind}BE`](Number(json));
      return bytes;
    },
  };
}

const INT32 = integer(4, BigInt.asIntN);
const INT64 = integer(8, BigInt.asIntN);

const DECIMAL: Scalar = {
  size: 5,
  toJson(bytes) {
    const [scale, value] = [bytes.readUInt8(), bytes.readInt32BE(1)];
    if (scale === 0) return String(value);
    const digits = String(Math.abs(value)).padStart(scale + 1, '0');
    return `${value < 0 ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
  },
  fromJson(json) {
    const [, whole, fraction = ''] = /^(-?\d{1,10})(?:\.(\d{1,255}))?$/.exec(json) ?? [];
    const value = whole && INT32.fromJson(String(BigInt(whole + fraction)));
    return value ? Buffer.of(fraction.length, ...value) : undefined;
  },
};

const toBase64 = (bytes: Buffer) => `"${bytes.toString('base64')}"`;

function fromBase64(json: string): Buffer | undefined {
  const bytes = Buffer.from(json.slice(1, -1), 'base64');
  return toBase64(bytes) === json ? bytes : undefined;
}

const SCALARS: Readonly<Record<string, Scalar>> = {
  t: {
    size: 1,
    toJson: (bytes) => String(bytes[0] !== 0),
    fromJson: (json) => (/^[tf]/.test(json) ? Buffer.of(Number(json === 'true')) : undefined),
  },
  b: integer(1, BigInt.asIntN),
  B: integer(1, BigInt.asUintN),
  s: integer(2, BigInt.asIntN),
  U: integer(2, BigInt.asIntN),
  u: integer(2, BigInt.asUintN),
  I: INT32,
  i: integer(4, BigInt.asUintN),
  l: INT64,
  L: INT64,
  T: integer(8, BigInt.asUintN),
  f: float(4, 'Float'),
  d: float(8, 'Double'),
  D: DECIMAL,
  S: {
    toJson: (bytes) => (isUtf8(bytes) ? JSON.stringify(bytes.toString()) : undefined),
    fromJson: (json) => (json[0] === '"' ? Buffer.from(JSON.parse(json)) : undefined),
  },
  x: { toJson: toBase64, fromJson: fromBase64 },
  V: {
    size: 0,
    toJson: () => 'null',
    fromJson: (json) => (json === 'null' ? NO_BYTES : undefined),
  },
};

const TYPE_BY_INITIAL: Readonly<Record<string, string>> = { '"': 'S', t: 't', f: 't', n: 'V' };

function defaultType(json: string): string {
  return TYPE_BY_INITIAL[json.charAt(0)] ?? (INT64.fromJson(json) ? 'l' : 'd');
}

/** `source` excludes the table's length prefix. */
export function decodeTable(source: Buffer): Table {
  const decoder = new TableDecoder();
  return { json: decoder.fields(new Reader(source), '', 1), types: decoder.types };
}

class TableDecoder {
  readonly types: Record<string, string> = {};
  #pointerChars = 0;

  fields(reader: Reader, pointer: string, depth: number): string {
    const fields = new Map<string, string>();
    while (reader.remaining > 0) {
      const bytes = reader.prefixed(1);
      const name = bytes.toString();
      if (!isUtf8(bytes) || fields.has(name))
        throw preconditionFailed(`field name ${quote(name)} must be UTF-8 and unique in its table`);
      fields.set(
        name,
        `${JSON.stringify(name)}:${this.#value(reader, hintPointer(pointer, name), depth)}`,
      );
    }
    return `{${[...fields.values()].join(',')}}`;
  }

  #value(reader: Reader, pointer: string, depth: number): string {
    const type = String.fromCharCode(reader.uint(1));
    if (type !== 'F' && type !== 'A') return this.#scalar(reader, pointer, type);
    if (depth === DEPTH_MAX)
      throw preconditionFailed(`tables and arrays can be nested at most ${DEPTH_MAX} levels deep`);
    const inner = new Reader(reader.prefixed(4));
    if (type === 'F') return this.fields(inner, pointer, depth + 1);
    const items: string[] = [];
    while (inner.remaining > 0)
      items.push(this.#value(inner, `${pointer}/${items.length}`, depth + 1));
    return `[${items.join(',')}]`;
  }

  #scalar(reader: Reader, pointer: string, type: string): string {
    const scalar = SCALARS[type];
    if (!scalar) throw new AmqpError('SYNTAX_ERROR', `unknown field type ${quote(type)}`);
    const bytes = reader.bytes(scalar.size ?? reader.uint(4));
    const json = scalar.toJson(bytes);
    if (json !== undefined && defaultType(json) === type) return json;
    this.#pointerChars += pointer.length;
    if (this.#pointerChars > POINTER_CHARS_MAX)
      throw preconditionFailed('the table has too many nested values; move them to the body');
    this.types[pointer] = json === undefined ? type + BASE64 : type;
    return json ?? toBase64(bytes);
  }
}

/** Accepts any valid JSON object and any hints, because HTTP publishers can store both. */
export function encodeTable(json: Uint8Array, types: TypeHints = {}): Buffer {
  const source = asBuffer(json);
  const writer = new Writer();

  function writeFields(start: number, pointer: string, depth: number): void {
    for (const { name, value } of scanFields(source, start)) {
      if (Buffer.byteLength(name) > SHORT_STRING_BYTES_MAX) continue;
      writer.prefixed(1, name);
      writeValue(value, hintPointer(pointer, name), depth);
    }
  }

  function writeValue({ start, end }: JsonPiece, pointer: string, depth: number): void {
    const initial = String.fromCharCode(source.readUInt8(start));
    if (initial !== '{' && initial !== '[') {
      const text = source.toString('utf8', start, end);
      const hint = types[pointer];
      if (typeof hint !== 'string' || !writeScalar(writer, text, hint))
        writeScalar(writer, text, defaultType(text));
    } else if (depth === DEPTH_MAX) {
      writeType(writer, 'S').prefixed(4, source.subarray(start, end));
    } else if (initial === '{') {
      writeType(writer, 'F').sized(() => writeFields(start, pointer, depth + 1));
    } else {
      writeType(writer, 'A').sized(() => {
        for (const [index, item] of scanElements(source, start).entries())
          writeValue(item, `${pointer}/${index}`, depth + 1);
      });
    }
  }

  writeFields(0, '', 1);
  return writer.take();
}

export function encodeObject(fields: object, types?: TypeHints): Buffer {
  return encodeTable(Buffer.from(JSON.stringify(fields)), types);
}

function writeType(writer: Writer, type: string): Writer {
  return writer.uint(1, type.charCodeAt(0));
}

/** Returns false, without writing, if the value does not fit the hint. */
function writeScalar(writer: Writer, json: string, hint: string): boolean {
  const scalar = SCALARS[hint.charAt(0)];
  const bytes = hint.endsWith(BASE64) ? fromBase64(json) : scalar?.fromJson(json);
  if (!scalar || !bytes || bytes.length !== (scalar.size ?? bytes.length)) return false;
  if (scalar.size === undefined) writeType(writer, hint).prefixed(4, bytes);
  else writeType(writer, hint).bytes(bytes);
  return true;
}
