/** Maps AMQP content to stored messages and back. `properties.amqp` keeps what has no other field (SPEC AM8, AM9). */

import { type Principal, permits } from '../../core/access/permission.ts';
import { type Death, republishedDeaths } from '../../core/dead-letters/deaths.ts';
import { headerFields } from '../../core/log/header-fields.ts';
import { checkContentType } from '../../core/log/message.ts';
import type { AmqpProperties } from '../../core/log/properties.ts';
import type { Fields } from '../../core/values/field-table.ts';
import type { MessageInput } from '../../services/publish/batch-builder.ts';
import { withHeaders } from '../../services/shared/record-headers.ts';
import { equalBytes, memoizeBytes } from '../../wire/bytes.ts';
import { asFields } from '../../wire/fields.ts';
import { dropFields } from '../../wire/json-text.ts';
import type { WireRecord } from '../../wire/record.ts';
import { asBuffer, NO_BYTES } from '../sockets/writer.ts';
import { preconditionFailed } from './codec/amqp-error.ts';
import { SHORT_STRING_BYTES_MAX } from './codec/bytes.ts';
import { decodeTable, encodeObject, encodeTable, type TypeHints } from './codec/field-table.ts';
import { type Content, type Properties, PropertyList } from './codec/frames.ts';

/** Prefixes the headers that carry values for which AMQP has no field, or too small a field. */
const PREFIX = 'x-varve-';
const KEY_HEADER = `${PREFIX}key`;
const DEATH_HEADER = 'x-death';
const BINARY_TYPE = 'application/octet-stream';
/** Messages published over HTTP are persistent. */
const HTTP_DEFAULTS: AmqpProperties = { delivery_mode: 2 };

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export type Metadata = Omit<MessageInput, 'body' | 'routingKey'>;

export interface OutgoingMessage extends Content {
  readonly exchange: string;
  readonly routingKey: string;
}

interface Publication {
  readonly principal: Principal;
  readonly nowMs: number;
}

export function toMetadata(values: Properties, publication: Publication): Metadata {
  const table = values.headers;
  const amqp: Record<string, unknown> = {};
  const properties: Record<string, unknown> = {};
  if (Buffer.isBuffer(values.expiration))
    throw preconditionFailed('expiration must be a string of digits, in milliseconds');
  const type = values.content_type;
  const isValidType = typeof type === 'string' && checkContentType(type) === undefined;
  if (!isValidType) amqp['content_type'] = textOrNull(type);
  for (const name in values) {
    if (name === 'headers') continue;
    const value = values[name as keyof Properties];
    if (Buffer.isBuffer(value))
      amqp['base64'] = { ...asFields(amqp['base64']), [name]: value.toString('base64') };
    else if (name === 'delivery_mode' || name === 'cluster_id') amqp[name] = value;
    else if (name !== 'content_type') properties[name] = value;
  }
  properties['amqp'] = amqp;
  return {
    contentType: isValidType ? type : BINARY_TYPE,
    isJson: false,
    properties,
    ...(Buffer.isBuffer(table) && storedHeaders(table, amqp, publication)),
  };
}

/** `types` is set even if empty, which distinguishes an empty table from none. */
function storedHeaders(
  table: Buffer,
  amqp: Record<string, unknown>,
  publication: Publication,
): Partial<Metadata> {
  const { json, types } = decodeTable(table);
  amqp['types'] = types;
  if (table.length === 0) return {};
  const parsed = { ...headerFields(json) };
  const key = parsed[KEY_HEADER];
  let text: Uint8Array = Buffer.from(json);
  if (Object.hasOwn(parsed, DEATH_HEADER)) {
    parsed[DEATH_HEADER] = markedDeaths(parsed[DEATH_HEADER], publication);
    const record = { body: NO_BYTES, contentType: BINARY_TYPE, headers: text };
    text = withHeaders(record, { [DEATH_HEADER]: parsed[DEATH_HEADER] }).headers ?? text;
    const others = Object.entries(types).filter(([at]) => !at.startsWith(`/${DEATH_HEADER}/`));
    amqp['types'] = Object.fromEntries(others);
  }
  return { headers: { text, parsed }, ...(typeof key === 'string' && { key }) };
}

/** A redrive writes to the queue that an entry names, so only its consumers and publishers may name it (SPEC DL14). */
function markedDeaths(published: unknown, { principal, nowMs }: Publication): readonly Death[] {
  return republishedDeaths(published, nowMs).map((death) =>
    permits(principal, 'read', death.queue) || permits(principal, 'write', death.queue)
      ? death
      : { ...death, republished: 'unverified' },
  );
}

/** `added` headers replace stored ones of the same name. */
export function toOutgoing(record: WireRecord, added?: Fields, nameOf = text): OutgoingMessage {
  const stored = record.properties ? JSON.parse(text(record.properties)) : {};
  const amqp: AmqpProperties = stored.amqp ?? HTTP_DEFAULTS;
  const extra: Record<string, unknown> = { ...added };
  const properties = new PropertyList();
  const set = (name: string, value: unknown) => {
    if (!properties.set(name, value)) extra[PREFIX + name] = value;
  };
  for (const name in amqp.base64) set(name, Buffer.from(amqp.base64[name] ?? '', 'base64'));
  for (const name in stored) set(name, stored[name]);
  set('content_type', amqp.content_type === undefined ? record.contentType : amqp.content_type);
  set('delivery_mode', amqp.delivery_mode);
  set('cluster_id', amqp.cluster_id);
  let routingKey = record.routingKey ? nameOf(record.routingKey) : '';
  if (record.routingKey && record.routingKey.length > SHORT_STRING_BYTES_MAX) {
    extra[`${PREFIX}routing_key`] = routingKey;
    routingKey = '';
  }
  if (record.key) extra[KEY_HEADER] = text(record.key);
  const headers = outgoingHeaders(record.headers, extra, amqp.types);
  if (headers.length > 0 || amqp.types) properties.setHeaders(headers);
  return {
    exchange: record.exchange ? nameOf(record.exchange) : '',
    routingKey,
    properties: properties.encode(),
    body: record.body,
  };
}

/** Consecutive messages often differ only in their bodies, so this reuses the previous encoding. */
export class OutgoingMapper {
  readonly #nameOf = memoizeBytes(text);
  #last: { readonly record: WireRecord; readonly message: OutgoingMessage } | undefined;

  map(record: WireRecord): OutgoingMessage {
    if (!this.#last || !hasSameMetadata(this.#last.record, record))
      this.#last = { record, message: toOutgoing(record, undefined, this.#nameOf) };
    const { exchange, routingKey, properties } = this.#last.message;
    return { exchange, routingKey, properties, body: record.body };
  }
}

function hasSameMetadata(a: WireRecord, b: WireRecord): boolean {
  return (
    a.contentType === b.contentType &&
    equalBytes(a.properties, b.properties) &&
    equalBytes(a.headers, b.headers) &&
    equalBytes(a.routingKey, b.routingKey) &&
    equalBytes(a.exchange, b.exchange) &&
    equalBytes(a.key, b.key)
  );
}

function outgoingHeaders(
  stored: Uint8Array | undefined,
  extra: Fields,
  types: TypeHints | undefined,
): Buffer {
  const deaths = stored && deathsInSeconds(stored);
  const added = deaths ? { ...extra, [DEATH_HEADER]: deaths } : extra;
  const names = Object.keys(added);
  if (names.length === 0) return stored ? encodeTable(stored, types) : NO_BYTES;
  const kept = stored ? encodeTable(dropFields(stored, new Set(names)), types) : NO_BYTES;
  const times =
    deaths && Object.fromEntries(deaths.map((_, index) => [`/${DEATH_HEADER}/${index}/time`, 'T']));
  return Buffer.concat([kept, encodeObject(added, times)]);
}

function deathsInSeconds(headers: Uint8Array): Death[] | undefined {
  if (!asBuffer(headers).includes(DEATH_HEADER)) return undefined;
  const deaths: readonly Death[] | undefined = JSON.parse(text(headers))[DEATH_HEADER];
  return deaths?.map(({ republished: _, ...death }) => ({
    ...death,
    time: Math.floor(death.time / 1_000),
  }));
}

function text(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

function textOrNull(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}
