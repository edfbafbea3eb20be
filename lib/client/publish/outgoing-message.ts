/** Reads an outgoing message, encodes it and checks its size before it is sent. */

import { encodeUtf8 } from '../../wire/bytes.ts';
import { asFields } from '../../wire/fields.ts';
import { encodeRecords, recordBytes, type WireRecord } from '../../wire/record.ts';
import { HEADERS_BYTES_MAX, MESSAGE_BYTES_MAX } from '../../wire/request-limits.ts';
import type { LineEntry } from '../read/message-lines.ts';
import { exactJsonOf, JsonText, parseExact, sourceOf } from '../resources/exact-json.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import { withHops } from '../shared/hops.ts';
import { Message } from '../shared/message.ts';
import { decodeBase64 } from '../shared/message-object.ts';
import { normalize } from '../shared/options.ts';
import { encodeIdempotencyKey } from './idempotency.ts';
import { isDelaying, type OutgoingDelay, writeDelay } from './outgoing-delay.ts';

/** Set exactly one. It determines the default content type. */
export type OutgoingBody<Payload = unknown> =
  | { readonly json: Payload }
  | { readonly text: string }
  | { readonly body: Uint8Array }
  | { readonly base64: string };

/** Uses the API's field names. `expiration` is milliseconds as a string of digits. */
export interface OutgoingProperties {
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
  /** Set on messages published over AMQP. Pass it on unchanged when republishing. */
  readonly amqp?: { readonly [field: string]: unknown };
}

export type OutgoingMessage<Payload = unknown> = OutgoingBody<Payload> &
  OutgoingDelay & {
    readonly contentType?: string;
    readonly key?: string;
    readonly routingKey?: string;
    readonly headers?: { readonly [name: string]: unknown };
    readonly properties?: OutgoingProperties;
    /** An explicit id for a named publisher. If used, it must be set on every message and increase. */
    readonly publishingId?: number;
    /**
     * Makes the publish safe to repeat: for 24 hours by default, the same message with this key is a duplicate, and another
     * one is refused. At most 100 messages of a `publish()` call can have one. It is not stored with the message.
     */
    readonly idempotencyKey?: string | number;
  };

const INCOMPLETE_COPY =
  'a message that was read would lose its headers and properties in { ...message }; publish the message itself, or add headers: message.headers and properties: message.properties';

export const OWN_TIMESTAMP =
  "timestamp cannot be set, because the service assigns it; put the event's own time in the body or a header";

/** Every method that takes a message starts here, so that it means the same everywhere. */
export function prepareMessage(given: OutgoingMessage): LineEntry {
  const { offset, timestamp } = asFields(given);
  if (timestamp !== undefined && offset === undefined) throw invalid('timestamp', OWN_TIMESTAMP);
  if (isIncompleteCopy(given)) throw invalid('headers', INCOMPLETE_COPY);
  const message =
    given instanceof Message ? copyOf(given) : normalize.message(withoutPosition(given));
  const { publishingId: id, idempotencyKey: key } = message;
  const idempotencyKey = key === undefined ? undefined : encodeIdempotencyKey(key);
  const delay = writeDelay(message);
  return { record: encodeMessage(message, isDelaying(delay)), id, delay, idempotencyKey };
}

function isSpreadCopy(given: OutgoingMessage): boolean {
  const { body, offset, timestamp } = asFields(given);
  return Boolean(body) && offset !== undefined && timestamp !== undefined;
}

/** A spread copies the fields of a {@link Message}, but not its getters. */
function isIncompleteCopy(given: OutgoingMessage): boolean {
  return isSpreadCopy(given) && !('headers' in given && 'properties' in given);
}

/** The fields of a {@link Message} that say where it was, and are no mistaken options in a spread copy. */
const POSITION_FIELDS = ['offset', 'timestamp', 'sourceId', 'attempt', 'delays', 'partition'];

function withoutPosition(given: OutgoingMessage): OutgoingMessage {
  if (!isSpreadCopy(given) && !('sourceId' in asFields(given))) return given;
  const fields = Object.entries(given).filter(([name]) => !POSITION_FIELDS.includes(name));
  return Object.fromEntries(fields) as OutgoingMessage;
}

function copyOf(message: Message): OutgoingMessage {
  const { body, contentType, key, routingKey, headersText, properties } = message;
  return {
    body,
    contentType,
    ...(key !== undefined && { key }),
    ...(routingKey !== undefined && { routingKey }),
    ...(headersText !== '{}' && { headers: asFields(parseExact(headersText)) }),
    ...(Object.keys(properties).length > 0 && { properties }),
  };
}

/** Validates locally so that one bad message does not fail its whole batch. */
export function encodeMessage(message: OutgoingMessage, isDelayed = false): Uint8Array {
  const { key, routingKey, headers, properties } = message;
  const { body, contentType } = encodeBody(message);
  const record: { -readonly [Part in keyof WireRecord]: WireRecord[Part] } = { body, contentType };
  if (key !== undefined) record.key = encodeText(key, 'key');
  if (routingKey !== undefined) record.routingKey = encodeText(routingKey, 'routingKey');
  const counted = withHops(headers ? encodeJson(headers, 'headers') : undefined, isDelayed);
  if (counted) record.headers = counted;
  if (properties) record.properties = encodeJson(withWholeTimestamp(properties), 'properties');
  checkSize('headers', record.headers?.length ?? 0, HEADERS_BYTES_MAX);
  checkSize('message', recordBytes(record), MESSAGE_BYTES_MAX);
  return encodeRecords([record]);
}

/** As from `Date.now() / 1000`. Other properties stay the same object, which may have its source text. */
function withWholeTimestamp(properties: OutgoingProperties): OutgoingProperties {
  const { timestamp } = properties;
  const isFraction = typeof timestamp === 'number' && timestamp % 1 > 0;
  return isFraction ? { ...properties, timestamp: Math.ceil(timestamp) } : properties;
}

function encodeBody(message: OutgoingMessage): Pick<WireRecord, 'body' | 'contentType'> {
  const given = ['json', 'text', 'body'].filter((name) => Object.hasOwn(message, name));
  if (given.length === 0 && 'base64' in message)
    return encodeBody({ ...message, body: fromBase64(message.base64) });
  if (given.length !== 1) {
    throw invalid('message', 'a message must have exactly one of json, text and body');
  }
  const { contentType } = message;
  if ('json' in message) {
    const body = encodeJson(exactJsonOf(message), 'json');
    return { body, contentType: contentType ?? 'application/json' };
  }
  if ('text' in message) {
    const body = encodeText(message.text, 'text');
    return { body, contentType: contentType ?? 'text/plain; charset=utf-8' };
  }
  if (!('body' in message && isBytes(message.body)))
    throw invalid('body', 'body must be a Uint8Array');
  return { body: message.body, contentType: contentType ?? 'application/octet-stream' };
}

/** `instanceof` fails for an array of another realm, as a Buffer is under some test runners. */
export function isBytes(value: unknown): value is Uint8Array {
  return Object.prototype.toString.call(value) === '[object Uint8Array]';
}

/** An unpaired surrogate has no UTF-8 encoding and would be stored as U+FFFD (SPEC P10). */
function encodeText(text: string, field: string): Uint8Array {
  if (typeof text !== 'string') throw invalid(field, `${field} must be a string`);
  if (!text.isWellFormed())
    throw invalid(field, `${field} contains an unpaired surrogate; send valid Unicode`);
  return encodeUtf8(text);
}

function encodeJson(value: unknown, field: string): Uint8Array {
  if (value instanceof JsonText) return encodeUtf8(value.text);
  const text = stringify(value, field);
  if (text === undefined) throw invalid(field, `${field} must be serializable as JSON`);
  return encodeUtf8(sourceOf(value, text));
}

function stringify(value: unknown, field: string): string | undefined {
  try {
    return JSON.stringify(value);
  } catch (cause) {
    throw invalid(field, `${field} must be serializable as JSON`, cause);
  }
}

function checkSize(field: string, actual: number, limit: number): void {
  if (actual <= limit) return;
  throw new ClientError(`${field} size is ${actual} bytes; the ${field} limit is ${limit} bytes`, {
    code: 'message_too_large',
    details: { field, limit, actual },
  });
}

function fromBase64(text: string): Uint8Array {
  try {
    return decodeBase64(text);
  } catch (cause) {
    throw invalid('base64', 'base64 must be valid base64', cause);
  }
}
