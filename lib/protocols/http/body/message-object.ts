/** Parses a message object. Its `json` body and headers are kept byte for byte. */

import { nestingDepth } from '../../../core/filter/raw-json.ts';
import { HEADERS_BYTES_MAX, MESSAGE_BYTES_MAX } from '../../../core/log/limits.ts';
import { propertiesError } from '../../../core/log/properties.ts';
import { describeValue } from '../../../core/quote.ts';
import {
  type BatchBuilder,
  encodeText,
  type MessageInput,
} from '../../../services/publish/batch-builder.ts';
import { checkedKey } from '../../../services/publish/check-idempotency.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { type JsonPiece, visitFields } from '../../../wire/json-text.ts';
import {
  asObject,
  bufferOf,
  exactValue,
  isNullAt,
  isObjectAt,
  type JsonObject,
  pieceOf,
  shallowValue,
} from './json-body.ts';
import { messageDelay } from './publish-builder.ts';

const BODY_FIELDS = ['json', 'text', 'base64'] as const;
const OTHER_FIELDS = new Set([
  'key',
  'routing_key',
  'headers',
  'properties',
  'content_type',
  'publishing_id',
  'idempotency_key',
  'delay_ms',
  'deliver_at',
  // Ignored, so that the output of a read can be republished.
  'offset',
  'timestamp',
  'attempt',
  'delays',
  'redelivered',
]);

/** The client's names for these fields. */
const CLIENT_FIELDS: ReadonlyMap<string, string> = new Map([
  ['delay', 'delay_ms'],
  ['delayMs', 'delay_ms'],
  ['deliverAt', 'deliver_at'],
  ['routingKey', 'routing_key'],
  ['contentType', 'content_type'],
  ['publishingId', 'publishing_id'],
  ['idempotencyKey', 'idempotency_key'],
]);

const DEFAULT_TYPES = {
  json: 'application/json',
  text: 'text/plain; charset=utf-8',
  base64: 'application/octet-stream',
} as const;

/** `piece` locates the object in `source`, which is validated JSON. */
export interface MessageSource {
  readonly source: Uint8Array;
  readonly piece: JsonPiece;
  /** Field path for errors. */
  readonly fieldPath: string;
}

export function addMessageObject(
  builder: BatchBuilder,
  { source, piece, fieldPath }: MessageSource,
): void {
  if (!isObjectAt(source, piece)) throw invalid(fieldPath, `${fieldPath} must be a JSON object`);
  const fields = new MessageFields(source, piece, fieldPath);
  const [kind, ...others] = BODY_FIELDS.filter((name) => fields.has(name));
  if (kind === undefined || others.length > 0) {
    throw invalid(fieldPath, `${fieldPath} must have exactly one of json, text and base64`);
  }
  if (fields.has('timestamp') && !fields.has('offset')) {
    const field = fields.field('timestamp');
    throw invalid(
      field,
      `${field} cannot be set, because the service assigns it; put the event's own time in the body or a header`,
    );
  }
  const headers = fields.written('headers');
  const properties = fields.written('properties');
  builder.add(
    {
      body: body(fields, kind),
      contentType: fields.text('content_type') ?? DEFAULT_TYPES[kind],
      isJson: kind === 'json',
      ...textField('key', fields.text('key')),
      ...textField('routingKey', fields.text('routing_key')),
      ...(headers && { headers: parseHeaders(headers, `${fieldPath}.headers`) }),
      ...(properties && { properties: parseProperties(properties, `${fieldPath}.properties`) }),
      ...publishingId(fields),
      ...idempotencyKey(fields),
      ...messageDelay(
        { delay_ms: fields.exact('delay_ms'), deliver_at: fields.exact('deliver_at') },
        (name) => fields.field(name),
      ),
    },
    fieldPath,
  );
}

/** The fields of a message. The last duplicate wins; unknown fields are rejected. */
class MessageFields {
  readonly #source: Uint8Array;
  readonly #fieldPath: string;
  readonly #pieces = new Map<string, JsonPiece>();

  constructor(source: Uint8Array, { start }: JsonPiece, fieldPath: string) {
    this.#source = source;
    this.#fieldPath = fieldPath;
    visitFields(source, start, ({ name, value }) => {
      rejectUnknown(name, fieldPath);
      if (name !== 'json' && isNullAt(source, value)) this.#pieces.delete(name);
      else this.#pieces.set(name, value);
    });
    // Null means absent, except that `"json": null` is the body if there is no other (SPEC IN13).
    const json = this.#pieces.get('json');
    if (json && isNullAt(source, json) && (this.has('text') || this.has('base64')))
      this.#pieces.delete('json');
  }

  field(name: string): string {
    return `${this.#fieldPath}.${name}`;
  }

  has(name: string): boolean {
    return this.#pieces.has(name);
  }

  /** The field's source text. */
  written(name: string): Uint8Array | undefined {
    const piece = this.#pieces.get(name);
    return piece && this.#source.subarray(piece.start, piece.end);
  }

  exact(name: string): unknown {
    const piece = this.#pieces.get(name);
    return piece && exactValue(this.#source, piece);
  }

  text(name: string): string | undefined {
    const piece = this.#pieces.get(name);
    const value = piece && shallowValue(this.#source, piece);
    if (value === undefined || typeof value === 'string') return value;
    throw invalid(this.field(name), `${this.field(name)} must be a string`);
  }
}

export function isBodyField(name: string): boolean {
  return BODY_FIELDS.some((bodyField) => bodyField === name);
}

/** The field of a message that has this name, in the API or in the client. */
export function intendedField(name: string): string | undefined {
  return OTHER_FIELDS.has(name) || isBodyField(name) ? name : CLIENT_FIELDS.get(name);
}

function rejectUnknown(name: string, fieldPath: string): void {
  const intended = intendedField(name);
  if (intended === name) return;
  const field = `${fieldPath}.${name.slice(0, 64)}`;
  const advice = intended
    ? `use ${intended}`
    : 'put the body in json, text or base64, and custom data in headers';
  throw invalid(field, `unknown field ${field}; ${advice}`);
}

function body(fields: MessageFields, kind: (typeof BODY_FIELDS)[number]): Uint8Array {
  if (kind === 'json') return fields.written(kind) ?? new Uint8Array();
  const text = fields.text(kind) ?? '';
  return kind === 'text'
    ? encodeText(text, fields.field(kind))
    : decodeBase64(text, fields.field(kind));
}

/** Allows line breaks and missing padding. Validates first, because Node's decoder skips invalid characters. */
export function decodeBase64(input: string, field: string): Uint8Array {
  const text = input.replace(/[\r\n]+/g, '');
  const hasValidLength = text.endsWith('=') ? text.length % 4 === 0 : text.length % 4 !== 1;
  if (hasValidLength && /^[A-Za-z0-9+/]*={0,2}$/.test(text)) return Buffer.from(text, 'base64');
  throw invalid(field, `${field} must be base64 in the standard alphabet, such as "aGk="`);
}

function textField(name: 'key' | 'routingKey', value: string | undefined) {
  return value === undefined ? {} : { [name]: value };
}

/** The size check allows for whitespace, which is not stored. */
export function parseHeaders(
  text: Uint8Array,
  fieldPath: string,
): NonNullable<MessageInput['headers']> {
  if (text.length > 4 * HEADERS_BYTES_MAX) {
    throw new LogError(
      `${fieldPath} has ${text.length} bytes; the limit is ${HEADERS_BYTES_MAX} bytes`,
      {
        code: 'message_too_large',
        details: { field: fieldPath, limit: HEADERS_BYTES_MAX, actual: text.length },
      },
    );
  }
  const parsed = JSON.parse(Buffer.from(text).toString('utf8'));
  return { text, parsed: asObject(parsed, fieldPath) };
}

/** Except for `amqp`, properties are strings or integers, so nested values are never built. */
export function parseProperties(text: Uint8Array, fieldPath: string): JsonObject {
  const whole = pieceOf(text);
  if (!isObjectAt(text, whole)) throw invalid(fieldPath, `${fieldPath} must be a JSON object`);
  const pieces = new Map<string, JsonPiece>();
  // Validate while scanning, to stop at the first unknown property.
  visitFields(text, whole.start, ({ name, value }) => {
    if (isNullAt(text, value)) {
      pieces.delete(name);
      return;
    }
    if (!pieces.has(name)) validateProperties({ [name]: exactValue(text, value) }, fieldPath);
    pieces.set(name, value);
  });
  const properties = [...pieces].map(([name, piece]) => [
    name,
    name === 'amqp'
      ? parseAmqp(text.subarray(piece.start, piece.end), `${fieldPath}.amqp`)
      : exactValue(text, piece),
  ]);
  const parsed = Object.fromEntries(properties);
  validateProperties(parsed, fieldPath);
  return parsed;
}

function parseAmqp(source: Uint8Array, field: string): unknown {
  const text = source.length <= MESSAGE_BYTES_MAX && Buffer.from(source).toString();
  if (text && nestingDepth(text) <= 2) return JSON.parse(text);
  throw invalid(field, `${field} must fit in a message and be nested at most 2 levels deep`);
}

function validateProperties(properties: JsonObject, fieldPath: string): void {
  const error = propertiesError(properties);
  if (error === undefined) return;
  const [, name = ''] = error.field.split('properties.');
  throw invalid(`${fieldPath}.${name}`, `${fieldPath}: ${error.reason}`);
}

function publishingId(fields: MessageFields): Pick<MessageInput, 'publishingId'> {
  const id = fields.exact('publishing_id');
  if (id === undefined) return {};
  if (typeof id === 'number' && Number.isSafeInteger(id) && id >= 0) return { publishingId: id };
  const field = fields.field('publishing_id');
  throw invalid(field, `${field} must be an integer from 0 to 2^53 - 1, not ${describeValue(id)}`);
}

/** A number counts as its source text, so that a large id is not rounded (SPEC M9). */
function idempotencyKey(fields: MessageFields): Pick<MessageInput, 'idempotencyKey'> | undefined {
  const written = fields.written('idempotency_key');
  if (written === undefined) return undefined;
  const field = fields.field('idempotency_key');
  const text = bufferOf(written).toString();
  if (!/^["0-9-]/.test(text)) throw invalid(field, `${field} must be a string or a number`);
  return { idempotencyKey: checkedKey(text.startsWith('"') ? JSON.parse(text) : text, field) };
}
