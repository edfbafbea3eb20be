/** Encodes the messages of a push call as `sqs`, `batch` or `raw`, and signs a request to a URL (SPEC PU6). */

import { createHmac, createSecretKey, hash, type KeyObject } from 'node:crypto';
import { PARTITION_KEY, REQUIRED_ATTRIBUTES } from '../../../core/log/event-attribute.ts';
import type { AmqpProperties } from '../../../core/log/properties.ts';
import { messageIdOf, restoreTag } from '../../../core/log/restores.ts';
import { ORIGIN_HEADER } from '../../../core/push/target.ts';
import type { PushCall } from '../../../ports/push-caller.ts';
import { HEADER, userPropertiesOf } from '../../../services/mqtt/messages.ts';
import { mentions, parsePart } from '../../../services/shared/record-headers.ts';
import { decodeRecord, type WireRecord } from '../../../wire/record.ts';
import { parseTraceparent, parseTracestate } from '../../../wire/trace-context.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { writeBatch } from '../groups/received-json.ts';
import { ByteWriter } from '../read/byte-writer.ts';
import { storedEvent } from '../read/event-json.ts';
import { ATTRIBUTE_PREFIX } from '../shared/event-data.ts';
import {
  attemptOf,
  callTerms,
  delaysOf,
  headerValues,
  type Message,
  originOf,
  type PayloadContext,
  sqsRecord,
  textOf,
} from './sqs-record.ts';

export interface Payload {
  readonly body: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
}

const JSON_HEADERS = { 'content-type': 'application/json' };
const SECRET_PREFIX = 'whsec_';
/** Many servers refuse more than 8 KiB or 100 headers. */
const [EVENT_HEADERS_BYTES_MAX, EVENT_HEADER_BYTES_MIN] = [4_096, 80];
const PROPERTY_HEADERS_BYTES_MAX = 2_048;
const VALUE_LENGTH_MAX = 255;
const OCCURRENCE_HEADERS = ['x-schedule', 'x-scheduled-at', 'x-schedule-missed'];

/** Signing with a key object saves importing the key for each call. */
const signingKeys = new WeakMap<readonly string[], readonly KeyObject[]>();

export function encodePayload(call: PushCall, context: PayloadContext): Payload {
  switch (call.target.format) {
    case 'raw':
      return rawPayload(call);
    case 'batch':
      return { body: batchBody(call), headers: JSON_HEADERS };
    case 'sqs': {
      const Records = messagesOf(call).map((message) => sqsRecord(message, call, context));
      return { body: Buffer.from(JSON.stringify({ Records })), headers: JSON_HEADERS };
    }
  }
}

function batchBody(call: PushCall): Uint8Array {
  const { stream, group, sourceId, chunks } = call;
  const expected = chunks.reduce(
    (sum, { records, count }) => sum + records.length + count * 192,
    0,
  );
  const marked = messagesOf({ chunks: chunks.filter((chunk) => mentions(chunk, ORIGIN_HEADER)) });
  const origins = new Map(marked.map((one) => [one.offset, originOf(one, call)]));
  const writer = new ByteWriter(expected + 1024);
  const fields = { stream, group, source_id: sourceId, ...callTerms(call) };
  writer.utf8(`${JSON.stringify(fields).slice(0, -1)},"messages":[`);
  writeBatch(writer, call, {
    base64: false,
    parsed: false,
    isQueue: group === undefined,
    idFields: (at) => {
      const id = messageIdOf(call, at);
      return `"id":"${id}","origin_id":"${origins.get(at) ?? id}",`;
    },
  });
  writer.ascii(']}');
  return writer.finish();
}

function rawPayload(call: PushCall): Payload {
  const [message, ...others] = messagesOf(call);
  if (message === undefined || others.length > 0) throw new Error('a raw call has one message');
  const { body, contentType, key, routingKey, headers, properties } = message.record;
  const parsed = parsePart(properties);
  const encoding = parsed['content_encoding'];
  const values = new Map(headerValues(headers).map(([name, value]) => [name, value]));
  const delays = delaysOf(message, call);
  const trace = parseTraceparent(values.get('traceparent'));
  const tracestate = trace && parseTracestate(values.get('tracestate'));
  const occurrence = OCCURRENCE_HEADERS.flatMap((name) => {
    const value = values.get(name);
    return value && Buffer.byteLength(value) <= VALUE_LENGTH_MAX
      ? [[name, percentEncoded(value)]]
      : [];
  });
  return {
    body,
    headers: {
      ...Object.fromEntries(occurrence),
      'content-type': contentType,
      'varve-stream': encodeURIComponent(call.stream),
      ...(call.group !== undefined && { 'varve-group': encodeURIComponent(call.group) }),
      'varve-source-id': call.sourceId,
      'varve-offset': String(message.offset),
      'varve-attempt': attemptOf(message, call),
      'varve-timestamp': String(message.timeMs),
      ...(delays && { 'varve-delays': String(delays) }),
      'varve-origin-id': originOf(message, call),
      ...(typeof encoding === 'string' &&
        encoding.length <= VALUE_LENGTH_MAX && {
          'varve-content-encoding': percentEncoded(encoding),
        }),
      ...propertyHeaders(parsed, values.has(HEADER.names) ? userPropertiesOf(headers).own : []),
      ...(values.has('ce-id') && eventHeaders(message.record, values)),
      ...(key && { 'varve-key': encodeURIComponent(textOf(key)) }),
      ...(routingKey && { 'varve-routing-key': encodeURIComponent(textOf(routingKey)) }),
      ...(trace && { traceparent: trace.traceparent }),
      ...(tracestate && { tracestate }),
    },
  };
}

/** The reply address, correlation id and user properties. `varve-omitted` names the headers that do not fit. */
function propertyHeaders(
  { reply_to, correlation_id, amqp }: Readonly<Record<string, unknown>>,
  userProperties: [string, string][],
): Record<string, string> {
  const encoded = (value: unknown) => typeof value === 'string' && percentEncoded(value);
  const wanted = {
    'varve-reply-to': encoded(reply_to),
    'varve-correlation-id': encoded(correlation_id),
    'varve-correlation-id-base64': encoded(
      (amqp as AmqpProperties | undefined)?.base64?.['correlation_id'],
    ),
    'varve-user-properties':
      userProperties.length > 0 && String(new URLSearchParams(userProperties)),
  };
  const sent: Record<string, string> = {};
  const omitted: string[] = [];
  let room = PROPERTY_HEADERS_BYTES_MAX;
  for (const [name, value] of Object.entries(wanted)) {
    if (value === false) continue;
    if (value.length > room) omitted.push(name);
    else [sent[name], room] = [value, room - value.length];
  }
  return omitted.length > 0 ? { ...sent, 'varve-omitted': omitted.join(', ') } : sent;
}

/** The binary mode of CloudEvents' HTTP binding. Optional attributes are left out if they would make the headers too large. */
function eventHeaders(
  { headers, key }: WireRecord,
  values: ReadonlyMap<string, string>,
): Record<string, string> {
  const names = (headers && storedEvent(headers))?.attributes.map(({ name }) => name);
  if (names === undefined) return {};
  const sent: Record<string, string> = {};
  let bytes = 0;
  for (const name of new Set([...REQUIRED_ATTRIBUTES, ...names, PARTITION_KEY])) {
    const header = ATTRIBUTE_PREFIX + name;
    const text = name === PARTITION_KEY ? key && textOf(key) : values.get(header);
    if (text === undefined) continue;
    const value = percentEncoded(text);
    const size = Math.max(header.length + value.length, EVENT_HEADER_BYTES_MIN);
    if (bytes + size > EVENT_HEADERS_BYTES_MAX) continue;
    bytes += size;
    sent[header] = value;
  }
  return sent;
}

/** Encodes spaces, quotes, percent signs and everything outside printable ASCII. */
function percentEncoded(text: string): string {
  return text.toWellFormed().replace(/[^!#$&-~]+/g, encodeURIComponent);
}

function messagesOf({ chunks }: Pick<PushCall, 'chunks'>): Message[] {
  return chunks.flatMap(({ base, count, timeMs, records }) => {
    const reader = new VarintReader(records);
    return Array.from({ length: count }, (_, index) => ({
      offset: base + index,
      timeMs,
      record: decodeRecord(reader),
    }));
  });
}

export function offsetsOf({ chunks }: PushCall): number[] {
  return chunks.flatMap(({ base, count }) => Array.from({ length: count }, (_, i) => base + i));
}

/** The headers of Standard Webhooks, with one signature per secret. */
export function webhookHeaders(
  call: PushCall,
  body: Uint8Array,
  nowMs: number,
): Record<string, string> {
  const { format, secrets } = call.target;
  const offsets = offsetsOf(call);
  const ids = `${restoreTag(call, Math.max(...offsets))}${call.idPrefix}${offsets.join()}`;
  const id = format === 'raw' ? ids : hash('sha256', ids).slice(0, 32);
  const timestamp = String(Math.floor(nowMs / 1000));
  const signatures = keysOf(secrets).map((key) => {
    const hmac = createHmac('sha256', key).update(`${id}.${timestamp}.`).update(body);
    return `v1,${hmac.digest('base64')}`;
  });
  return {
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': signatures.join(' '),
  };
}

function keysOf(secrets: readonly string[]): readonly KeyObject[] {
  const keys =
    signingKeys.get(secrets) ??
    secrets.map((secret) => createSecretKey(secret.slice(SECRET_PREFIX.length), 'base64'));
  signingKeys.set(secrets, keys);
  return keys;
}
