/** Encodes a record for a stream consumer: as it was published, or else from its fields (SPEC RS5, RS7). */
import { type AmqpProperties, hintPointer } from '../../core/log/properties.ts';
import { parsePart } from '../../services/shared/record-headers.ts';
import { scanFields } from '../../wire/json-text.ts';
import type { WireRecord } from '../../wire/record.ts';
import { asBuffer, type Writer } from '../sockets/writer.ts';
import {
  type Scalar,
  SECTION,
  TYPE,
  ULONG_HINT,
  WIDE,
  writeScalar,
  writeSection,
  writeSized,
} from './codec/amqp-values.ts';
import {
  BINARY_TYPE,
  KEY_HEADER,
  layoutOf,
  PROPERTY_AT,
  SECTIONS_TYPE,
  TYPE_ANNOTATION,
} from './incoming-message.ts';
import { writeOriginal } from './original-bytes.ts';

const TTL_MAX = 2 ** 32 - 1;
/** AMQP 0-9-1 clients choose these types by size, and the JavaScript stream client cannot read them. */
const SMALL_INTEGERS = new Set<string | undefined>(['b', 's', 'u']);
/** `varve copy` adds an offset and a time. The JavaScript stream client reads a `ulong`, but no `long`. */
const COPY_PREFIX = 'x-copy-';

interface Properties {
  readonly message_id?: string;
  readonly correlation_id?: string;
  readonly reply_to?: string;
  readonly type?: string;
  readonly app_id?: string;
  readonly user_id?: string;
  readonly content_encoding?: string;
  readonly expiration?: string;
  readonly priority?: number;
  readonly timestamp?: number;
  readonly amqp?: AmqpProperties;
}

/** A plain string is a symbol. */
type Item = Scalar | string | undefined;

export function writeMessage(target: Writer, record: WireRecord): void {
  const { body, contentType, headers, properties, key, routingKey } = record;
  if (writeOriginal(target, record)) return;
  if (headers || properties || key || routingKey || contentType !== BINARY_TYPE) {
    const stored: Properties = parsePart(properties);
    writeMetadata(target, record, stored);
    if (stored.type === SECTIONS_TYPE && body.length > 0 && layoutOf(asBuffer(body))) {
      target.bytes(body);
      return;
    }
  }
  writeSized(writeSection(target, SECTION.data), TYPE.binary, body);
}

function writeMetadata(target: Writer, record: WireRecord, stored: Properties): void {
  const { priority, expiration, amqp } = stored;
  const mode = amqp?.delivery_mode;
  writeList(target, SECTION.header, [
    mode === undefined ? undefined : { json: String(mode === 2) },
    priority === undefined ? undefined : { json: String(Math.min(priority, 255)), hint: 'B' },
    Number(expiration) <= TTL_MAX ? { json: String(Number(expiration)), hint: 'i' } : undefined,
  ]);
  const headers = [...headersOf(record, stored)];
  const annotations = headers.filter(([name]) => name.startsWith('x-'));
  writeCompound(target, { section: SECTION.annotations, type: TYPE.map }, annotations.flat());
  writeList(target, SECTION.properties, propertiesOf(record, stored));
  writeCompound(
    target,
    { section: SECTION.applicationProperties, type: TYPE.map },
    headers.flatMap(([name, value]) => (name.startsWith('x-') ? [] : [text(name), value])),
  );
}

function isFromStreamClient(amqp: AmqpProperties): boolean {
  return amqp.base64?.['sections'] !== undefined;
}

function hintOf(name: string, amqp: AmqpProperties | undefined): string | undefined {
  if (name.startsWith(COPY_PREFIX)) return ULONG_HINT;
  if (amqp?.types === undefined) return undefined;
  const hint = amqp.types[hintPointer('', name)];
  if (isFromStreamClient(amqp)) return hint;
  // AMQP 0-9-1 has no hint for its 64-bit integers.
  return SMALL_INTEGERS.has(hint) ? 'I' : (hint ?? 'l');
}

/** Omits arrays and objects. */
function scalarHeaders(source: Buffer, amqp: AmqpProperties | undefined): Map<string, Item> {
  const headers = new Map<string, Item>();
  for (const { name, value } of scanFields(source, 0)) {
    const json = source.toString('utf8', value.start, value.end);
    if (json.startsWith('{') || json.startsWith('[')) headers.delete(name);
    else headers.set(name, { json, hint: hintOf(name, amqp) });
  }
  return headers;
}

function headersOf(record: WireRecord, { type, amqp }: Properties): Map<string, Item> {
  const headers = record.headers
    ? scalarHeaders(asBuffer(record.headers), amqp)
    : new Map<string, Item>();
  if (type !== undefined && type !== SECTIONS_TYPE) headers.set(TYPE_ANNOTATION, text(type));
  if (record.key) headers.set(KEY_HEADER, text(asBuffer(record.key).toString()));
  if (record.routingKey) {
    headers.set('x-exchange', text(amqp?.exchange ?? ''));
    headers.set('x-routing-key', text(asBuffer(record.routingKey).toString()));
  }
  return headers;
}

function propertiesOf({ contentType }: WireRecord, stored: Properties): Item[] {
  const { user_id: user, reply_to: replyTo, timestamp, amqp } = stored;
  const namesQueue = replyTo !== undefined && amqp && !isFromStreamClient(amqp);
  const items: Item[] = [];
  items[PROPERTY_AT.message_id] = text(stored.message_id);
  items[PROPERTY_AT.user_id] =
    user === undefined ? user : { json: `"${Buffer.from(user).toString('base64')}"`, hint: 'x' };
  items[PROPERTY_AT.reply_to] = text(
    namesQueue ? `/queues/${encodeURIComponent(replyTo)}` : replyTo,
  );
  items[PROPERTY_AT.correlation_id] = text(stored.correlation_id);
  items[PROPERTY_AT.content_type] =
    contentType === BINARY_TYPE ? ownContentType(amqp) : contentType;
  items[PROPERTY_AT.content_encoding] = stored.content_encoding;
  items[PROPERTY_AT.timestamp] =
    timestamp === undefined ? timestamp : { json: String(timestamp), hint: 'T' };
  items[PROPERTY_AT.app_id] = text(stored.app_id);
  return items;
}

/** An AMQP 0-9-1 content type that is no media type, such as `protobuf`. A symbol can only hold ASCII. */
function ownContentType(amqp: AmqpProperties | undefined): string | undefined {
  const type = amqp?.content_type ?? '';
  return /^[ -~]+$/.test(type) ? type : undefined;
}

function text(value: string | undefined): Scalar | undefined {
  return value === undefined ? value : { json: JSON.stringify(value) };
}

function writeList(target: Writer, section: number, items: readonly Item[]): void {
  const count = items.findLastIndex((item) => item !== undefined) + 1;
  writeCompound(target, { section, type: TYPE.list }, items.slice(0, count));
}

/** Omits an empty section. */
function writeCompound(
  target: Writer,
  { section, type }: { readonly section: number; readonly type: number },
  items: readonly Item[],
): void {
  if (items.length === 0) return;
  writeSection(target, section).uint(1, type + WIDE);
  target.sized(() => {
    target.uint(4, items.length);
    for (const item of items) {
      if (typeof item === 'string') writeSized(target, TYPE.symbol, item);
      else writeScalar(target, item ?? { json: 'null' });
    }
  });
}
