/** `application/json`: an envelope with `messages`, or plain JSON as webhooks and log shippers send it (SPEC IN10). */

import { MESSAGES_PER_REQUEST_MAX } from '../../../core/log/limits.ts';
import { quote } from '../../../core/quote.ts';
import {
  BatchBuilder,
  EMPTY_BATCH,
  tooManyMessages,
} from '../../../services/publish/batch-builder.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { isJsonText, skipSpace } from '../../../wire/json-grammar.ts';
import {
  type JsonPiece,
  scanFields,
  scanFirstElements,
  visitFields,
} from '../../../wire/json-text.ts';
import { bufferOf, exactValue, isArrayAt, isObjectAt, jsonSequence, pieceOf } from './json-body.ts';
import { addMessageObject, intendedField } from './message-object.ts';
import { addJson, isMessageObject, JsonRecords, refuseMessageObject } from './plain-json.ts';
import type { PublishBuilder } from './publish-builder.ts';
import type { ParsedPublish } from './publish-options.ts';
import { PUBLISH_OPTIONS, parseEnvelopeOptions } from './publish-options.ts';

const STREAM_OPTIONS = new Set(['expected_offset', 'fencing_token']);
const MESSAGES = 'messages';
const QUOTED_MESSAGES = Buffer.from(`"${MESSAGES}"`);

export function parseJsonPublish(source: Uint8Array, builder: PublishBuilder): ParsedPublish {
  const records = new JsonRecords(builder);
  let index = 0;
  let areEnvelopes = true;
  for (const value of jsonSequence(source, 'the body')) {
    if (value === source) return parseDocument(source, builder);
    areEnvelopes &&= isEnvelope(value);
    records.add(value, `messages[${index++}]`);
  }
  if (areEnvelopes) throw mistakenEnvelope('the body', 'the body has several envelopes');
  return records.finish();
}

/** Accepts any bytes, and rules out most of them without parsing. */
export function isEnvelope(body: Uint8Array): boolean {
  const isObject = isObjectAt(body, { start: skipSpace(body, 0) });
  if (!isObject || !bufferOf(body).includes(QUOTED_MESSAGES) || !isJsonText(body)) return false;
  const { messages } = inspect(body);
  return messages !== undefined && fitsEnvelope(body);
}

/** Whether the object has nothing but options, fields of a message and arrays of message objects (SPEC IN77). */
function fitsEnvelope(source: Uint8Array): boolean {
  return scanFields(source, 0).every(
    ({ name, value }) =>
      Object.hasOwn(PUBLISH_OPTIONS, name) ||
      intendedField(name) !== undefined ||
      hasMessageObjects(source, value),
  );
}

function hasMessageObjects(source: Uint8Array, value: JsonPiece): boolean {
  if (!isArrayAt(source, value)) return false;
  const { elements } = scanFirstElements(source, value.start, MESSAGES_PER_REQUEST_MAX);
  return elements.every(({ start }) => isMessageObject(source, start));
}

function parseDocument(source: Uint8Array, builder: PublishBuilder): ParsedPublish {
  const whole = pieceOf(source);
  if (isArrayAt(source, whole)) return parseArray(source, builder);
  if (!isObjectAt(source, whole))
    throw mistakenEnvelope('the body', 'the body must be a JSON object or array');
  const { messages, options, unknown, suspect } = inspect(source);
  if (messages === undefined) {
    if (suspect !== undefined && fitsEnvelope(source))
      throw mistakenEnvelope(suspect, `field ${quote(suspect)} suggests a publish envelope`);
    addJson(builder, source, 'the message');
    refuseMessageObject(source, 'the message');
    return { built: builder.finish(), options: {} };
  }
  builder.rejectParameters();
  if (unknown !== undefined) throw mistakenEnvelope(unknown, `unknown field ${quote(unknown)}`);
  const parsedOptions = parseEnvelopeOptions(options);
  if (!isArrayAt(source, messages)) throw mistakenEnvelope(MESSAGES, 'messages must be an array');
  addMessageObjects(builder, source, elementsOf(source, messages.start));
  return { built: builder.finish(), options: parsedOptions };
}

interface TopLevel {
  messages?: JsonPiece;
  readonly options: Record<string, unknown>;
  /** The first field that an envelope cannot have. */
  unknown?: string;
  /** The first field that suggests an envelope even without `messages`. */
  suspect?: string;
}

function inspect(source: Uint8Array): TopLevel {
  const found: TopLevel = { options: {} };
  visitFields(source, 0, ({ name, value }) => {
    if (name === MESSAGES) {
      found.messages = value;
      return;
    }
    if (Object.hasOwn(PUBLISH_OPTIONS, name)) found.options[name] = exactValue(source, value);
    else found.unknown ??= name.slice(0, 64);
    if (
      STREAM_OPTIONS.has(name) ||
      (isArrayAt(source, value) && isNearMessages(name.toLowerCase()))
    )
      found.suspect ??= name;
  });
  return found;
}

/** Whether one insertion, deletion, substitution or transposition gives `messages`. */
function isNearMessages(name: string): boolean {
  let same = 0;
  while (same < MESSAGES.length && name[same] === MESSAGES[same]) same++;
  const [a, b] = [name.slice(same), MESSAGES.slice(same)];
  return (
    a.slice(1) === b ||
    a === b.slice(1) ||
    a.slice(1) === b.slice(1) ||
    a === `${b[1]}${b[0]}${b.slice(2)}`
  );
}

function parseArray(source: Uint8Array, builder: PublishBuilder): ParsedPublish {
  const elements = elementsOf(source, 0);
  if (elements.length === 0) return { built: EMPTY_BATCH, options: {} };
  if (areMessageObjects(source, elements))
    throw mistakenEnvelope('the body', 'the body is an array of message objects');
  const records = new JsonRecords(builder);
  elements.forEach(({ start, end }, index) => {
    records.add(source.subarray(start, end), `messages[${index}]`);
  });
  return records.finish();
}

function areMessageObjects(source: Uint8Array, elements: readonly JsonPiece[]): boolean {
  try {
    addMessageObjects(new BatchBuilder(), source, elements);
    return !elements.some((element) => hasKeyField(source, element));
  } catch (error) {
    if (error instanceof LogError) return false;
    throw error;
  }
}

/** Many payloads have a field of this name, and they stay data (SPEC M9). */
function hasKeyField(source: Uint8Array, { start }: JsonPiece): boolean {
  return scanFields(source, start).some(({ name }) => name === 'idempotency_key');
}

export function elementsOf(source: Uint8Array, start: number): readonly JsonPiece[] {
  const { elements, count } = scanFirstElements(source, start, MESSAGES_PER_REQUEST_MAX);
  if (count > MESSAGES_PER_REQUEST_MAX) throw tooManyMessages(count);
  return elements;
}

function addMessageObjects(
  builder: BatchBuilder,
  source: Uint8Array,
  elements: readonly JsonPiece[],
): void {
  elements.forEach((piece, index) => {
    addMessageObject(builder, { source, piece, fieldPath: `messages[${index}]` });
  });
}

function mistakenEnvelope(field: string, problem: string): LogError {
  return invalid(
    field,
    `${problem}; put messages in "messages", or add ?raw=true to publish the body as one message`,
  );
}
