/**
 * Locates and converts the AMQP 1.0 values inside a message. The high four bits of a type code give a value's width, so
 * nested values are skipped without being decoded (SPEC RS6).
 */
import { isUtf8 } from 'node:buffer';
import type { Writer } from '../../sockets/writer.ts';

export const SECTION = {
  header: 0x70,
  annotations: 0x72,
  properties: 0x73,
  applicationProperties: 0x74,
  data: 0x75,
  value: 0x77,
  footer: 0x78,
} as const;

/** A variable-width type has its code for a one-byte size here. Adding `WIDE` gives the code for a four-byte size. */
export const TYPE = {
  null: 0x40,
  true: 0x41,
  false: 0x42,
  smallUlong: 0x53,
  ulong: 0x80,
  timestamp: 0x83,
  uuid: 0x98,
  binary: 0xa0,
  string: 0xa1,
  symbol: 0xa3,
  list: 0xc0,
  map: 0xc1,
} as const;
export const WIDE = 0x10;

/** By the high four bits, from 4 to 9. */
const FIXED_WIDTHS = [0, 1, 2, 4, 8, 16];

/** The end of the value at `start`, or infinity if it is malformed. */
export function endOf(source: Buffer, start: number): number {
  let at = start;
  // A zero announces two values: a descriptor, and what it describes.
  for (let left = 1; left > 0; left--) {
    const code = source[at] ?? 1;
    if (code === 0) left += 2;
    else if (code < TYPE.null) return Number.POSITIVE_INFINITY;
    at = code === 0 ? at + 1 : contentAt(source, at) + widthAt(source, at);
    if (at > source.length) return Number.POSITIVE_INFINITY;
  }
  return at;
}

/** The position after the type code and the size. */
export function contentAt(source: Buffer, at: number): number {
  const code = source[at] ?? 0;
  if (code < TYPE.binary) return at + 1;
  return at + (code & WIDE ? 5 : 2);
}

function widthAt(source: Buffer, at: number): number {
  const code = source[at] ?? 0;
  if (code < TYPE.binary) return FIXED_WIDTHS[(code >> 4) - 4] ?? 0;
  if ((code & WIDE) === 0) return source[at + 1] ?? 0;
  return at + 5 > source.length ? 0 : source.readUInt32BE(at + 1);
}

/** The type code, which is the same for both sizes of a variable-width type. */
export function typeAt(source: Buffer, at: number | undefined): number {
  const code = (at === undefined ? undefined : source[at]) ?? TYPE.null;
  return code < TYPE.binary ? code : code & ~WIDE;
}

/** More fields than this would not fit into the headers. */
const ITEMS_MAX = 16_384;

/** The positions of the items of a list or map, as far as they are well-formed. */
export function itemsAt(source: Buffer, at: number | undefined, type: number): number[] {
  const items: number[] = [];
  if (at === undefined || typeAt(source, at) !== type) return items;
  const end = endOf(source, at);
  let item = at + (source[at] === type ? 3 : 9);
  while (item < end && items.length < ITEMS_MAX) {
    const next = endOf(source, item);
    if (next <= end) items.push(item);
    item = next;
  }
  return items;
}

/** A string, symbol or binary, if it is UTF-8. */
export function textAt(source: Buffer, at: number | undefined): string | undefined {
  const type = typeAt(source, at);
  if (at === undefined || (type !== TYPE.string && type !== TYPE.symbol && type !== TYPE.binary))
    return undefined;
  const start = contentAt(source, at);
  const end = start + widthAt(source, at);
  const text = source.toString('utf8', start, end);
  return !text.includes('\ufffd') || isUtf8(source.subarray(start, end)) ? text : undefined;
}

/** AMQP 0-9-1 has no such type, and ignores a hint that it does not know. */
export const ULONG_HINT = 'Q';

/** A header's value. `hint` is its AMQP 0-9-1 field type, unless the JSON implies the type (SPEC AM8). */
export interface Scalar {
  readonly json: string;
  readonly hint?: string | undefined;
}

interface Integer {
  readonly code: number;
  readonly size: number;
  readonly isSigned: boolean;
  readonly hint: string;
}

const INT: Integer = { code: 0x71, size: 4, isSigned: true, hint: 'I' };
const LONG: Integer = { code: 0x81, size: 8, isSigned: true, hint: 'l' };
const ULONG: Integer = { code: TYPE.ulong, size: 8, isSigned: false, hint: ULONG_HINT };
/** The full form of each type comes before its short ones. */
const INTEGERS: readonly Integer[] = [
  { code: 0x50, size: 1, isSigned: false, hint: 'B' },
  { code: 0x51, size: 1, isSigned: true, hint: 'b' },
  { code: 0x60, size: 2, isSigned: false, hint: 'u' },
  { code: 0x61, size: 2, isSigned: true, hint: 's' },
  { code: 0x70, size: 4, isSigned: false, hint: 'i' },
  { code: 0x52, size: 1, isSigned: false, hint: 'i' },
  { code: 0x43, size: 0, isSigned: false, hint: 'i' },
  INT,
  { code: 0x54, size: 1, isSigned: true, hint: 'I' },
  LONG,
  { code: 0x55, size: 1, isSigned: true, hint: 'l' },
  ULONG,
  { code: TYPE.smallUlong, size: 1, isSigned: false, hint: ULONG_HINT },
  { code: 0x44, size: 0, isSigned: false, hint: ULONG_HINT },
];
const INTEGER_BY_CODE = new Map(INTEGERS.map((integer) => [integer.code, integer]));
const BOOLEAN = 0x56;
const FLOAT = 0x72;
const DOUBLE = 0x82;

export function integerAt(source: Buffer, at: number | undefined): number | bigint | undefined {
  const integer = INTEGER_BY_CODE.get(typeAt(source, at));
  if (at === undefined || integer === undefined) return undefined;
  const { size, isSigned } = integer;
  if (size === 0) return 0;
  if (size === 8) return isSigned ? source.readBigInt64BE(at + 1) : source.readBigUInt64BE(at + 1);
  return isSigned ? source.readIntBE(at + 1, size) : source.readUIntBE(at + 1, size);
}

/** A timestamp from 1970 on. */
export function secondsAt(source: Buffer, at: number | undefined): number | undefined {
  if (at === undefined || source[at] !== TYPE.timestamp) return undefined;
  const ms = source.readInt32BE(at + 1) * 2 ** 32 + source.readUInt32BE(at + 5);
  return ms >= 0 && Number.isSafeInteger(ms) ? Math.floor(ms / 1_000) : undefined;
}

export function booleanAt(source: Buffer, at: number | undefined): boolean | undefined {
  const type = typeAt(source, at);
  if (at !== undefined && type === BOOLEAN) return source[at + 1] !== 0;
  return type === TYPE.true || type === TYPE.false ? type === TYPE.true : undefined;
}

/** A message id or correlation id. */
export function idAt(source: Buffer, at: number | undefined): string | undefined {
  if (at === undefined || source[at] !== TYPE.uuid)
    return textAt(source, at) ?? integerAt(source, at)?.toString();
  const hex = source.toString('hex', at + 1, at + 17);
  return `urn:uuid:${hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`;
}

/** Undefined if JSON cannot represent the value. */
export function scalarAt(source: Buffer, at: number): Scalar | undefined {
  const type = typeAt(source, at);
  switch (type) {
    case TYPE.string:
    case TYPE.symbol:
    case TYPE.uuid:
      return scalarOf(idAt(source, at));
    case TYPE.binary:
      return scalarOf(source.toString('base64', contentAt(source, at), endOf(source, at)), 'x');
    case TYPE.null:
      return { json: 'null' };
    case TYPE.timestamp:
      return scalarOf(secondsAt(source, at), 'T');
    case FLOAT:
      return scalarOf(source.readFloatBE(at + 1), 'f');
    case DOUBLE:
      return scalarOf(source.readDoubleBE(at + 1), 'd');
    default: {
      const value = integerAt(source, at) ?? booleanAt(source, at);
      const hint = INTEGER_BY_CODE.get(type)?.hint;
      return value === undefined ? undefined : { json: String(value), hint };
    }
  }
}

function scalarOf(value: string | number | undefined, hint?: string): Scalar | undefined {
  if (value === undefined || (typeof value === 'number' && !Number.isFinite(value)))
    return undefined;
  return { json: JSON.stringify(value), hint };
}

export function writeSection(target: Writer, section: number): Writer {
  return target.uint(2, TYPE.smallUlong).uint(1, section);
}

/** Writes a binary, string or symbol in its shortest form. */
export function writeSized(target: Writer, type: number, value: Uint8Array | string): void {
  const isWide = (typeof value === 'string' ? Buffer.byteLength(value) : value.length) > 255;
  target.uint(1, isWide ? type + WIDE : type).prefixed(isWide ? 4 : 1, value);
}

/** Writes a scalar with the type of its hint if it fits. Other integers become an `int` if they fit. */
export function writeScalar(target: Writer, { json, hint }: Scalar): void {
  if (json.startsWith('"')) {
    const text: string = JSON.parse(json);
    const isBinary = hint === 'x' || hint?.endsWith(':base64');
    if (isBinary) writeSized(target, TYPE.binary, Buffer.from(text, 'base64'));
    else writeSized(target, TYPE.string, text);
  } else if (json === 'null' || json === 'true' || json === 'false') target.uint(1, TYPE[json]);
  else if (hint === 'f' || hint === 'd' || !writeInteger(target, json, hint)) {
    const bytes = Buffer.allocUnsafe(hint === 'f' ? 4 : 8);
    bytes[hint === 'f' ? 'writeFloatBE' : 'writeDoubleBE'](Number(json));
    target.uint(1, hint === 'f' ? FLOAT : DOUBLE).bytes(bytes);
  }
}

/** Returns false, without writing, unless the number is an integer of up to 64 bits. */
function writeInteger(target: Writer, json: string, hint: string | undefined): boolean {
  if (!/^-?\d{1,20}$/.test(json)) return false;
  const isTime = hint === 'T';
  const value = BigInt(json) * (isTime ? 1_000n : 1n);
  const hinted = hint === undefined ? INT : (INTEGERS.find((one) => one.hint === hint) ?? LONG);
  const integer = [hinted, LONG, ULONG].find(
    ({ size, isSigned }) => BigInt[isSigned ? 'asIntN' : 'asUintN'](size * 8, value) === value,
  );
  if (integer === undefined) return false;
  const bytes = Buffer.allocUnsafe(8);
  bytes.writeBigUInt64BE(BigInt.asUintN(64, value));
  target.uint(1, isTime ? TYPE.timestamp : integer.code).bytes(bytes.subarray(8 - integer.size));
  return true;
}
