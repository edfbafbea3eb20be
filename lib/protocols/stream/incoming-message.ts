/** Maps a published message to a record whose body, headers, key and properties every protocol can read (SPEC RS5, RS6). */
import { isUtf8 } from 'node:buffer';
import { HEADERS_BYTES_MAX, MESSAGE_BYTES_MAX } from '../../core/log/limits.ts';
import { checkContentType, isPlainHeader } from '../../core/log/message.ts';
import { hintPointer } from '../../core/log/properties.ts';
import { recordBytes, type WireRecord } from '../../wire/record.ts';
import {
  booleanAt,
  contentAt,
  endOf,
  idAt,
  integerAt,
  itemsAt,
  type Scalar,
  SECTION,
  scalarAt,
  secondsAt,
  TYPE,
  textAt,
  typeAt,
  WIDE,
} from './codec/amqp-values.ts';
import { propertiesWithOriginal, type Surroundings } from './original-bytes.ts';

export const BINARY_TYPE = 'application/octet-stream';
const TEXT_TYPE = 'text/plain; charset=utf-8';
export const FILTER_HEADER = 'x-stream-filter-value';
export const KEY_HEADER = 'x-varve-key';
export const TYPE_ANNOTATION = 'x-basic-type';
/** The `type` of a message whose body is AMQP 1.0 sections. */
export const SECTIONS_TYPE = 'amqp-1.0';

/** The positions of fields in the properties section. */
export const PROPERTY_AT = {
  message_id: 0,
  user_id: 1,
  reply_to: 4,
  correlation_id: 5,
  content_type: 6,
  content_encoding: 7,
  timestamp: 9,
  app_id: 10,
} as const;
const TEXT_PROPERTIES = [
  'message_id',
  'user_id',
  'reply_to',
  'correlation_id',
  'content_encoding',
  'app_id',
] as const;

/** The positions of a message's body, and of the values of its other sections. */
interface Layout extends Surroundings {
  readonly body: 'binary' | 'text' | 'sections';
  /** By section code, counted from that of the header. */
  readonly values: readonly (number | undefined)[];
}

type Mutable<Type> = { -readonly [Field in keyof Type]: Type[Field] };

export function toRecord(message: Buffer, filterValue: string): WireRecord {
  const bodyStart = filterValue === '' ? loneDataStart(message) : undefined;
  let record: WireRecord | undefined;
  if (bodyStart === undefined) {
    const layout = layoutOf(message);
    record = layout && withMetadata(layout, filterValue);
  } else record = { body: message.subarray(bodyStart), contentType: BINARY_TYPE };
  if (record && recordBytes(record) <= MESSAGE_BYTES_MAX) return record;
  // Readable fields repeat the metadata, so a message may fit only without them.
  const whole = { message, bodyStart: 0, bodyEnd: message.length, values: [] };
  return withMetadata({ ...whole, body: 'binary' }, filterValue);
}

/** Where the body starts, if the message is one data section in its shortest encoding. */
function loneDataStart(message: Buffer): number | undefined {
  const { length } = message;
  if (message[0] !== 0 || message[1] !== TYPE.smallUlong || message[2] !== SECTION.data)
    return undefined;
  if (message[3] === TYPE.binary) return message[4] === length - 5 ? 5 : undefined;
  const isWide = message[3] === TYPE.binary + WIDE && length - 8 > 255;
  return isWide && message.readUInt32BE(4) === length - 8 ? 8 : undefined;
}

/** Undefined unless the message is a sequence of sections. */
export function layoutOf(message: Buffer): Layout | undefined {
  const values: (number | undefined)[] = [];
  const bodies: { readonly start: number; readonly value: number }[] = [];
  let bodyEnd = message.length;
  for (let start = 0; start < message.length;) {
    const section = sectionAt(message, start);
    if (section === undefined) return undefined;
    const value = endOf(message, start + 1);
    const end = endOf(message, value);
    if (end > message.length) return undefined;
    if (section >= SECTION.data && section <= SECTION.value) {
      bodies.push({ start, value });
      bodyEnd = end;
    } else values[section - SECTION.header] = value;
    start = end;
  }
  const [first] = bodies;
  if (!first) return { message, values, body: 'binary', bodyStart: bodyEnd, bodyEnd };
  const body = bodies.length > 1 ? 'sections' : bodyKind(message, first.value, bodyEnd);
  const bodyStart = body === 'sections' ? first.start : contentAt(message, first.value);
  return { message, values, body, bodyStart, bodyEnd };
}

function sectionAt(message: Buffer, at: number): number | undefined {
  if (message[at] !== 0 || endOf(message, at + 1) > message.length) return undefined;
  const code = Number(integerAt(message, at + 1));
  return code >= SECTION.header && code <= SECTION.footer ? code : undefined;
}

function bodyKind(message: Buffer, value: number, end: number): Layout['body'] {
  const type = typeAt(message, value);
  if (type !== TYPE.binary && type !== TYPE.string) return 'sections';
  const isText = type === TYPE.string && isUtf8(message.subarray(contentAt(message, value), end));
  return isText ? 'text' : 'binary';
}

function itemsOf({ message, values }: Layout, section: number, type: number): number[] {
  return itemsAt(message, values[section - SECTION.header], type);
}

function withMetadata(layout: Layout, filterValue: string): WireRecord {
  const { message, bodyStart, bodyEnd, body } = layout;
  const properties = itemsOf(layout, SECTION.properties, TYPE.list);
  const ownType = textAt(message, properties[PROPERTY_AT.content_type]);
  const defaultType = body === 'text' ? TEXT_TYPE : BINARY_TYPE;
  const record: Mutable<WireRecord> = {
    body: message.subarray(bodyStart, bodyEnd),
    contentType: ownType !== undefined && !checkContentType(ownType) ? ownType : defaultType,
  };
  const headers = new Headers();
  if (filterValue !== '') headers.add(FILTER_HEADER, { json: JSON.stringify(filterValue) });
  headers.addSection(layout, SECTION.applicationProperties);
  headers.addSection(layout, SECTION.annotations);
  if (headers.fields !== '') record.headers = Buffer.from(`{${headers.fields.slice(1)}}`);
  if (headers.key !== undefined) record.key = Buffer.from(headers.key);

  const [durable, priority, ttl] = itemsOf(layout, SECTION.header, TYPE.list);
  let fields = '';
  for (const name of TEXT_PROPERTIES)
    fields += field(name, idAt(message, properties[PROPERTY_AT[name]]));
  fields += field('timestamp', secondsAt(message, properties[PROPERTY_AT.timestamp]));
  fields += field('priority', countAt(message, priority));
  fields += field('expiration', countAt(message, ttl)?.toString());
  fields += field('type', body === 'sections' ? SECTIONS_TYPE : headers.type);
  const isDurable = booleanAt(message, durable);
  let amqpFields = isDurable === undefined ? '' : field('delivery_mode', isDurable ? 2 : 1);
  if (headers.hints !== '') amqpFields += `"types":{${headers.hints.slice(1)}},`;
  record.properties = propertiesWithOriginal(record, { fields, amqpFields }, layout);
  return record;
}

function field(name: string, value: string | number | undefined): string {
  return value === undefined ? '' : `"${name}":${JSON.stringify(value)},`;
}

function countAt(message: Buffer, at: number | undefined): number | undefined {
  const value = integerAt(message, at);
  return typeof value === 'number' && value >= 0 ? value : undefined;
}

/** Collects headers as JSON text, with a comma before each field. The first value of a name wins. */
class Headers {
  fields = '';
  hints = '';
  key: string | undefined;
  type: string | undefined;
  readonly #names = new Set<string>();
  /** Starts with the closing brace. */
  #bytes = 1;

  addSection(layout: Layout, section: number): void {
    const { message } = layout;
    const items = itemsOf(layout, section, TYPE.map);
    const isAnnotation = section === SECTION.annotations;
    for (let index = 0; index < items.length; index += 2) {
      const name = textAt(message, items[index]);
      const at = items[index + 1];
      if (name === undefined || at === undefined) continue;
      if (name === KEY_HEADER) this.key ??= textAt(message, at);
      if (isAnnotation && name === TYPE_ANNOTATION) this.type = textAt(message, at);
      else if (!isAnnotation || name.startsWith('x-')) this.add(name, scalarAt(message, at));
    }
  }

  add(name: string, value: Scalar | undefined): void {
    if (value === undefined || this.#names.has(name)) return;
    if (!isPlainHeader(name, value.json.startsWith('"'))) return;
    const text = `,${JSON.stringify(name)}:${value.json}`;
    const bytes = this.#bytes + Buffer.byteLength(text);
    if (bytes > HEADERS_BYTES_MAX) return;
    this.#bytes = bytes;
    this.#names.add(name);
    this.fields += text;
    if (value.hint) this.hints += `,${JSON.stringify(hintPointer('', name))}:"${value.hint}"`;
  }
}
