/**
 * Validates the messages of a publish and encodes them as a batch. The first invalid message rejects the whole
 * request (SPEC P6, P10).
 */

import type { RequestedDelay } from '../../core/delayed/delay.ts';
import type { SentHeaders } from '../../core/log/deduplication-warnings.ts';
import { markedText } from '../../core/log/http-headers.ts';
import type { MessageKey } from '../../core/log/idempotency.ts';
import { MESSAGES_PER_REQUEST_MAX } from '../../core/log/limits.ts';
import {
  checkAmqpSizes,
  checkContentType,
  checkSizes,
  planHeaders,
  type RejectedMessage,
} from '../../core/log/message.ts';
import { propertiesError } from '../../core/log/properties.ts';
import type { Batch } from '../../ports/log-store.ts';
import { isJsonType } from '../../wire/content-type.ts';
import { compactJson, dropFields, withoutFields } from '../../wire/json-text.ts';
import { encodeRecords, recordBytes, type WireRecord } from '../../wire/record.ts';
import type { DelayRequest } from '../delayed/delay-messages.ts';
import { withPlainName } from '../exchanges/blind-copies.ts';
import { invalid, LogError } from '../shared/log-error.ts';

type JsonObject = Readonly<Record<string, unknown>>;

/** Strings must be well-formed Unicode. */
export interface MessageInput {
  readonly body: Uint8Array;
  readonly contentType: string;
  /** True when the body was accepted by a JSON parser. */
  readonly isJson: boolean;
  readonly key?: string;
  readonly routingKey?: string;
  /** `parsed` is validated. `text` is stored, so that numbers keep their digits. */
  readonly headers?: { readonly text: Uint8Array; readonly parsed: JsonObject };
  readonly properties?: JsonObject;
  readonly publishingId?: number;
  /** Already validated. It is not stored in the record (SPEC M10). */
  readonly idempotencyKey?: string;
  /** Set for an AMQP publish, which has the brokers' rules for headers and sizes. */
  readonly amqp?: { readonly bodyBytesMax: number | undefined };
  /** The headers come from a stream, which may have accepted them over AMQP or written them itself (SPEC CP5). */
  readonly isCopied?: true;
  /** The requested delay and its field path, for error messages. */
  readonly delay?: { readonly requested: RequestedDelay; readonly field: string };
}

type RecordOptions = Pick<
  MessageInput,
  'isJson' | 'publishingId' | 'idempotencyKey' | 'amqp' | 'delay'
>;

export interface BuiltBatch {
  readonly batch: Batch;
  /** Publishing ids by message index. Empty if no message has one. */
  readonly messageIds: readonly (number | undefined)[];
  /** Messages with a delay field (SPEC L2). */
  readonly delayed: readonly DelayRequest[];
  /** The idempotency keys of single messages, if any. */
  readonly keys?: readonly MessageKey[] | undefined;
  /** The messages that have headers, for the warnings that depend on the destination. */
  readonly sentHeaders?: readonly SentHeaders[];
  /** The number of messages in which `key_field` found no key (SPEC IN75). */
  readonly unkeyed?: number;
  /** The number of messages in which `messages_field` found no array. */
  readonly unsplit?: number;
}

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

export const EMPTY_BATCH: BuiltBatch = {
  batch: { count: 0, records: new Uint8Array(), bytes: 0, jsonChecked: true },
  messageIds: [],
  delayed: [],
};

export class BatchBuilder {
  readonly #records: WireRecord[] = [];
  readonly #ids: (number | undefined)[] = [];
  readonly #delayed: DelayRequest[] = [];
  readonly #properties: EncodedProperties = new Map();
  #keys: MessageKey[] | undefined;
  #bytes = 0;
  #jsonChecked = true;
  #hasIds = false;

  /** Logical bytes added so far. */
  protected get bytes(): number {
    return this.#bytes;
  }

  /** `path` identifies the message in errors, such as `messages[3]` or `line 4`. */
  add(input: MessageInput, path: string): void {
    this.addRecord(buildRecord(input, path, this.#properties), path, input);
  }

  /** For a record whose headers and properties the caller derived from typed values, and so need no validation. */
  addRecord(record: WireRecord, path: string, input: RecordOptions): void {
    if (this.#records.length >= MESSAGES_PER_REQUEST_MAX) throw tooManyMessages();
    const bytes = recordBytes(record);
    const headersBytes = record.headers?.length ?? 0;
    const error =
      checkContentType(record.contentType) ??
      (input.amqp
        ? checkAmqpSizes(
            { messageBytes: bytes, bodyBytes: record.body.length },
            input.amqp.bodyBytesMax,
          )
        : checkSizes({ messageBytes: bytes, headersBytes }));
    if (error !== undefined) throw messageError(error, path);

    const { delay } = input;
    if (delay !== undefined) {
      this.#delayed.push({
        index: this.#records.length,
        delay: delay.requested,
        field: delay.field,
      });
    }
    if (input.idempotencyKey !== undefined) {
      this.#keys ??= [];
      this.#keys.push({ index: this.#records.length, key: input.idempotencyKey });
    }
    this.#records.push(record);
    this.#ids.push(input.publishingId);
    this.#hasIds ||= input.publishingId !== undefined;
    this.#bytes += bytes;
    this.#jsonChecked &&= input.isJson || !isJsonType(record.contentType);
  }

  finish(): BuiltBatch {
    if (this.#records.length === 0)
      throw invalid('messages', 'the request must contain at least one message');
    return {
      batch: {
        count: this.#records.length,
        records: encodeRecords(this.#records),
        bytes: this.#bytes,
        jsonChecked: this.#jsonChecked,
      },
      messageIds: this.#hasIds ? this.#ids : [],
      delayed: this.#delayed,
      keys: this.#keys,
    };
  }
}

/**
 * Fast path for one message without metadata. The caller guarantees a valid non-JSON content type and a body within
 * the size limit.
 */
export function bodyBatch(body: Uint8Array, contentType: string): Batch {
  const records = encodeRecords([{ body, contentType }]);
  return { count: 1, records, bytes: body.length, jsonChecked: true };
}

/** Messages that share their properties pass the same object. */
type EncodedProperties = Map<JsonObject, Uint8Array | undefined>;
const ENCODED_PROPERTIES_MAX = 64;

function buildRecord(input: MessageInput, path: string, encoded: EncodedProperties): WireRecord {
  const hasAmqpRules = input.amqp !== undefined || input.isCopied === true;
  const headers = input.headers && storedHeaders(input.headers, path, hasAmqpRules);
  const properties =
    input.properties && (encoded.get(input.properties) ?? storedProperties(input.properties, path));
  if (input.properties && encoded.size < ENCODED_PROPERTIES_MAX)
    encoded.set(input.properties, properties);
  return {
    body: input.body,
    contentType: input.contentType,
    ...(input.key !== undefined && { key: encodeText(input.key, `${path}.key`) }),
    ...(input.routingKey !== undefined && {
      routingKey: encodeText(input.routingKey, `${path}.routing_key`),
    }),
    ...(headers && { headers }),
    ...(properties && { properties }),
  };
}

/** Rejects unpaired surrogates, which UTF-8 encoding would silently replace (SPEC P10). */
export function encodeText(text: string, field: string): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  throw invalid(
    field,
    `${field} contains an unpaired surrogate, which UTF-8 cannot encode; send binary data as base64`,
  );
}

/** Returns one line of JSON, because line-based responses embed it verbatim, or undefined if no headers remain. */
function storedHeaders(
  { text, parsed }: NonNullable<MessageInput['headers']>,
  path: string,
  isAmqp: boolean,
): Uint8Array | undefined {
  const plan = planHeaders(parsed, isAmqp);
  if (plan.kind === 'reject') throw messageError(plan, path);
  if (Object.keys(parsed).length === 0) return undefined;
  const kept = Object.hasOwn(parsed, 'BCC') ? withPlainName(text, parsed['BCC']) : text;
  // Compacting would remove the marks of HTTP headers.
  const remove = markedText(kept) ? dropFields : withoutFields;
  if (plan.dropped.length > 0) return nonEmpty(remove(kept, new Set(plan.dropped)));
  return kept.includes(LINE_FEED) || kept.includes(CARRIAGE_RETURN) ? compactJson(kept) : kept;
}

function nonEmpty(objectText: Uint8Array): Uint8Array | undefined {
  return objectText.length > '{}'.length ? objectText : undefined;
}

export function storedProperties(properties: JsonObject, path: string): Uint8Array | undefined {
  const error = propertiesError(properties);
  if (error !== undefined) throw invalid(`${path}.${error.field}`, `${path}: ${error.reason}`);
  const { expiration } = properties;
  const stored =
    typeof expiration === 'number' ? { ...properties, expiration: String(expiration) } : properties;
  return nonEmpty(Buffer.from(JSON.stringify(stored)));
}

function messageError(error: RejectedMessage, path: string): LogError {
  const { limit, actual } = error;
  return new LogError(`${path}: ${error.reason}`, {
    code: error.code,
    details: {
      field: error.field === 'message' ? path : `${path}.${error.field}`,
      ...(limit !== undefined && { limit }),
      ...(actual !== undefined && { actual }),
    },
  });
}

export function tooManyMessages(actual?: number): LogError {
  return new LogError(
    `a request can contain at most ${MESSAGES_PER_REQUEST_MAX} messages; split it`,
    {
      code: 'too_many_messages',
      details: { limit: MESSAGES_PER_REQUEST_MAX, ...(actual !== undefined && { actual }) },
    },
  );
}
