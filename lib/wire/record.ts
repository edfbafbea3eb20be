/**
 * A record encodes one message, identically on the wire and in a chunk.
 *
 *   varint length of the rest | form u8 | [content type] [key] [routing key] [headers] [properties] [exchange] | body
 *
 * Each bracketed part is a varint length and UTF-8 bytes, present if its `form` bit is set. Headers and properties are
 * JSON text, which preserves number digits. The remaining bytes are the body. This module validates only the structure.
 */
import { allocateBytes, encodeUtf8 } from './bytes.ts';
import { Malformed, VarintReader, varintBytes, writeVarint } from './varint.ts';

export interface WireRecord {
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly key?: Uint8Array;
  readonly routingKey?: Uint8Array;
  readonly headers?: Uint8Array;
  readonly properties?: Uint8Array;
  /** The exchange that routed the message. Only queues store it, and no frame carries it. Not a logical byte. */
  readonly exchange?: Uint8Array;
}

/** Common content types are encoded by index. 3 means that the type follows as text. */
const NUMBERED_TYPES: readonly string[] = [
  'application/json',
  'text/plain; charset=utf-8',
  'application/octet-stream',
];
const NAMED_TYPE = 3;
const TYPE_BITS = 0b11;

const KEY = 1 << 2;
const ROUTING_KEY = 1 << 3;
const HEADERS = 1 << 4;
const PROPERTIES = 1 << 5;
const EXCHANGE = 1 << 6;
const PART_BITS = KEY | ROUTING_KEY | HEADERS | PROPERTIES;
const PART_SHIFT = 2;
const UNUSED_BITS = 0b1000_0000;

const decoder = new TextDecoder();

/** Logical size of a message: what limits, `max_bytes` and retention count (SPEC Words). */
export function recordBytes(record: WireRecord): number {
  return (
    record.body.length +
    (record.key?.length ?? 0) +
    (record.routingKey?.length ?? 0) +
    (record.headers?.length ?? 0) +
    (record.properties?.length ?? 0)
  );
}

/** Concatenates the records into one exactly sized array. */
export function encodeRecords(records: readonly WireRecord[]): Uint8Array {
  const prepared = records.map(prepareRecord);
  let size = 0;
  for (const { rest } of prepared) size += varintBytes(rest) + rest;

  const target = allocateBytes(size);
  let position = 0;
  for (const record of prepared) position = writeRecord(target, record, position);
  return target;
}

interface PreparedRecord {
  readonly form: number;
  readonly parts: readonly (Uint8Array | undefined)[];
  readonly body: Uint8Array;
  /** The size after the length prefix. */
  readonly rest: number;
}

const NO_PARTS: PreparedRecord['parts'] = [];

function prepareRecord(record: WireRecord): PreparedRecord {
  const { body, contentType, key, routingKey, headers, properties } = record;
  const type = typeNumber(contentType);
  const bits = form(record, type);
  // Fast path for the common body-only message.
  if (bits === type && type !== NAMED_TYPE) {
    return { form: bits, parts: NO_PARTS, body, rest: 1 + body.length };
  }
  const named = type === NAMED_TYPE ? encodeUtf8(contentType) : undefined;
  const parts = [named, key, routingKey, headers, properties, record.exchange];
  const rest = parts.reduce((sum, part) => sum + partBytes(part), 1 + body.length);
  return { form: bits, parts, body, rest };
}

function writeRecord(target: Uint8Array, record: PreparedRecord, start: number): number {
  let position = writeVarint(target, record.rest, start);
  target[position++] = record.form;
  for (const part of record.parts) {
    if (part === undefined) continue;
    position = writeVarint(target, part.length, position);
    target.set(part, position);
    position += part.length;
  }
  target.set(record.body, position);
  return position + record.body.length;
}

function typeNumber(contentType: string): number {
  const index = NUMBERED_TYPES.indexOf(contentType);
  return index < 0 ? NAMED_TYPE : index;
}

function partBytes(part: Uint8Array | undefined): number {
  return part === undefined ? 0 : varintBytes(part.length) + part.length;
}

function form(record: WireRecord, type: number): number {
  return (
    type |
    (record.key === undefined ? 0 : KEY) |
    (record.routingKey === undefined ? 0 : ROUTING_KEY) |
    (record.headers === undefined ? 0 : HEADERS) |
    (record.properties === undefined ? 0 : PROPERTIES) |
    (record.exchange === undefined ? 0 : EXCHANGE)
  );
}

/** Reads the record at the reader's position; its parts are views of the source. */
export function decodeRecord(reader: VarintReader): WireRecord {
  const length = reader.next('record length');
  const start = reader.position;
  reader.skip(length, 'record');
  const bits = length > 0 ? (reader.source[start] ?? 0) : noForm(start);
  if ((bits & UNUSED_BITS) !== 0) {
    throw new Malformed(`record before ${reader.position} has unknown form bits`);
  }
  const contentType = NUMBERED_TYPES[bits];
  // Fast path for the common body-only message.
  if (contentType !== undefined) {
    return { body: reader.source.subarray(start + 1, reader.position), contentType };
  }
  const end = reader.position;
  reader.position = start + 1;
  const record = decodeParts(bits, reader, end);
  reader.position = end;
  return record;
}

function noForm(start: number): never {
  throw new Malformed(`record form at ${start} is truncated`);
}

/** Assigns the optional parts one by one, which is faster than spreading them. */
function decodeParts(bits: number, inside: VarintReader, end: number): WireRecord {
  const contentType = NUMBERED_TYPES[bits & TYPE_BITS] ?? decoder.decode(part(inside));
  const record: { -readonly [Part in keyof WireRecord]: WireRecord[Part] } = {
    body: inside.source,
    contentType,
  };
  if (bits & KEY) record.key = part(inside);
  if (bits & ROUTING_KEY) record.routingKey = part(inside);
  if (bits & HEADERS) record.headers = part(inside);
  if (bits & PROPERTIES) record.properties = part(inside);
  if (bits & EXCHANGE) record.exchange = part(inside);
  if (inside.position > end) throw new Malformed(`a part of the record before ${end} is truncated`);
  record.body = inside.source.subarray(inside.position, end);
  return record;
}

function part(inside: VarintReader): Uint8Array {
  return inside.take(inside.next('part length'), 'part');
}

/** Where the record with this index begins, without decoding those before it. */
export function recordStart(records: Uint8Array, index: number): number {
  const reader = new VarintReader(records);
  for (let skipped = 0; skipped < index; skipped++) {
    reader.skip(reader.next('record length'), 'record');
  }
  return reader.position;
}

/** Logical bytes of the first `count` records. */
export function logicalBytes(records: Uint8Array, count: number): number {
  if (count === 0) return 0;
  const reader = new VarintReader(records);
  let bytes = 0;
  for (let index = 0; index < count; index++) bytes += skipRecord(reader);
  return bytes;
}

/** Skips one record and returns its logical size. */
export function skipRecord(reader: VarintReader): number {
  const length = reader.next('record length');
  const start = reader.position;
  const bits = reader.byte('record form');
  if ((bits & TYPE_BITS) === NAMED_TYPE) reader.skip(reader.next('part length'), 'part');

  let bytes = 0;
  for (let parts = (bits & PART_BITS) >> PART_SHIFT; parts !== 0; parts &= parts - 1) {
    const partLength = reader.next('part length');
    reader.skip(partLength, 'part');
    bytes += partLength;
  }
  if ((bits & EXCHANGE) !== 0) reader.skip(reader.next('part length'), 'part');
  const body = start + length - reader.position;
  // A negative length would move the reader back to the same record.
  if (body < 0)
    throw new Malformed(`the parts of the record at ${start} exceed its length of ${length} bytes`);
  reader.skip(body, 'body');
  return bytes + body;
}

export function hasAnyHeaders(records: Uint8Array): boolean {
  return hasAnyPart(records, HEADERS);
}

export function hasAnyExchange(records: Uint8Array): boolean {
  return hasAnyPart(records, EXCHANGE);
}

/** Reads only the form of each record, which is faster than searching their bytes. */
function hasAnyPart(records: Uint8Array, bit: number): boolean {
  const reader = new VarintReader(records);
  while (reader.position < records.length) {
    const length = reader.next('record length');
    if (((records[reader.position] ?? 0) & bit) !== 0) return true;
    reader.position += length;
  }
  return false;
}

/** Peeks at the current record's headers without advancing the reader. */
export function recordHeaders(reader: VarintReader): Uint8Array | undefined {
  const start = reader.position;
  reader.next('record length');
  const bits = reader.byte('record form');
  const headers = (bits & HEADERS) === 0 ? undefined : readHeaders(bits, reader);
  reader.position = start;
  return headers;
}

function readHeaders(bits: number, reader: VarintReader): Uint8Array {
  if ((bits & TYPE_BITS) === NAMED_TYPE) reader.skip(reader.next('part length'), 'part');
  for (let parts = bits & (KEY | ROUTING_KEY); parts !== 0; parts &= parts - 1) {
    reader.skip(reader.next('part length'), 'part');
  }
  return part(reader);
}

/** Like {@link recordHeaders}, for the key. */
export function recordKey(reader: VarintReader): Uint8Array | undefined {
  const start = reader.position;
  const key = seekKey(reader) ? part(reader) : undefined;
  reader.position = start;
  return key;
}

/** Compares in place, because a view for each record would slow a search. Does not advance the reader. */
export function recordHasKey(reader: VarintReader, key: Uint8Array): boolean {
  const start = reader.position;
  let isEqual = seekKey(reader) && reader.next('part length') === key.length;
  // Keys tend to share a prefix.
  for (let at = key.length - 1; isEqual && at >= 0; at--)
    isEqual = reader.source[reader.position + at] === key[at];
  reader.position = start;
  return isEqual;
}

/** Moves from the start of a record to its key. Returns false if it has none. */
function seekKey(reader: VarintReader): boolean {
  reader.next('record length');
  const bits = reader.byte('record form');
  if ((bits & TYPE_BITS) === NAMED_TYPE) reader.skip(reader.next('part length'), 'part');
  return (bits & KEY) !== 0;
}

/** Like {@link recordHeaders}, for the routing key. */
export function recordRoutingKey(reader: VarintReader): Uint8Array | undefined {
  const start = reader.position;
  reader.next('record length');
  const bits = reader.byte('record form');
  const routingKey = (bits & ROUTING_KEY) === 0 ? undefined : readRoutingKey(bits, reader);
  reader.position = start;
  return routingKey;
}

function readRoutingKey(bits: number, reader: VarintReader): Uint8Array {
  if ((bits & TYPE_BITS) === NAMED_TYPE) reader.skip(reader.next('part length'), 'part');
  if ((bits & KEY) !== 0) reader.skip(reader.next('part length'), 'part');
  return part(reader);
}

export interface PlainRecords {
  /** Logical bytes in total and of the largest record. */
  readonly bytes: number;
  readonly largest: number;
  /** True when one of them is of the type `application/json`. */
  readonly hasJson: boolean;
}

const PLAIN_BITS = TYPE_BITS | KEY | ROUTING_KEY | PROPERTIES;
const strictDecoder = new TextDecoder('utf-8', { fatal: true });

/**
 * Fast-path validation of exactly `count` records that have only a body of a numbered type, UTF-8 keys and accepted
 * properties. Returns undefined if any record has more or is malformed; the caller must then decode each one.
 */
export function scanPlainRecords(
  records: Uint8Array,
  count: number,
  acceptsProperties: (properties: Uint8Array) => boolean,
): PlainRecords | undefined {
  const reader = new VarintReader(records);
  let [bytes, largest, hasJson] = [0, 0, false];
  try {
    for (let index = 0; index < count; index++) {
      const form = records[reader.position + lengthBytes(records, reader.position)] ?? UNUSED_BITS;
      if ((form & ~PLAIN_BITS) !== 0 || (form & TYPE_BITS) === NAMED_TYPE) return undefined;
      if (form > TYPE_BITS && !hasPlainParts(reader, acceptsProperties)) return undefined;

      const size = skipRecord(reader);
      bytes += size;
      if (size > largest) largest = size;
      hasJson ||= (form & TYPE_BITS) === 0;
    }
  } catch {
    return undefined;
  }
  return reader.position === records.length ? { bytes, largest, hasJson } : undefined;
}

function lengthBytes(source: Uint8Array, start: number): number {
  let position = start;
  while ((source[position] ?? 0) >= 0x80) position++;
  return position - start + 1;
}

/** Throws on invalid UTF-8. Leaves the reader where it is. */
function hasPlainParts(
  reader: VarintReader,
  acceptsProperties: (properties: Uint8Array) => boolean,
): boolean {
  const start = reader.position;
  reader.next('record length');
  const bits = reader.byte('record form');
  if (bits & KEY) strictDecoder.decode(part(reader));
  if (bits & ROUTING_KEY) strictDecoder.decode(part(reader));
  const isAccepted = (bits & PROPERTIES) === 0 || acceptsProperties(part(reader));
  reader.position = start;
  return isAccepted;
}

/** Whether the bytes are exactly one record. */
export function isRecord(bytes: Uint8Array): boolean {
  const reader = new VarintReader(bytes);
  try {
    decodeRecord(reader);
  } catch {
    return false;
  }
  return reader.position === bytes.length;
}
