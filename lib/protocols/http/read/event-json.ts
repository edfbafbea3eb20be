/**
 * Encodes messages as CloudEvents (JSON batch format 1.0; SPEC CE4, CE6). Events are returned as published;
 * other messages get synthesized attributes. Fields without a CloudEvents equivalent go into the `varvemessage`
 * extension as JSON text.
 */

import {
  DATA_TYPE,
  EVENT_VERSION,
  PARTITION_KEY,
  parseAttribute,
  REQUIRED_ATTRIBUTES,
} from '../../../core/log/event-attribute.ts';
import { addedTraceHeaders } from '../../../core/log/http-headers.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { isJsonType } from '../../../wire/content-type.ts';
import type { JsonPiece } from '../../../wire/json-text.ts';
import { compactJson, scanFields, withoutFields } from '../../../wire/json-text.ts';
import { decodeRecord, type WireRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { attributeValue, bufferOf } from '../body/json-body.ts';
import type { DataForm } from '../shared/event-data.ts';
import { ATTRIBUTE_PREFIX, chosenForm, FORM_HEADER } from '../shared/event-data.ts';
import type { ByteWriter } from './byte-writer.ts';

export interface EventForm {
  /** `?body=base64`: all data as base64. */
  readonly base64: boolean;
  readonly stream: string;
  readonly streamId: string;
}

const PLAIN_TYPE = 'varve.message';
const REST = 'varvemessage';

/** `[{…},{…}]` */
export function writeEventArray(
  writer: ByteWriter,
  chunks: readonly StoredChunk[],
  form: EventForm,
): void {
  let separator = '[';
  for (const chunk of chunks) {
    const reader = new VarintReader(chunk.records);
    for (let index = 0; index < chunk.count; index++) {
      writer.ascii(separator);
      separator = ',';
      writeEvent(writer, { record: decodeRecord(reader), index, chunk }, form);
    }
  }
  writer.ascii(separator === '[' ? '[]' : ']');
}

interface ChunkMessage {
  readonly record: WireRecord;
  readonly index: number;
  readonly chunk: StoredChunk;
}

function writeEvent(writer: ByteWriter, message: ChunkMessage, form: EventForm): void {
  const { record } = message;
  const event = record.headers && storedEvent(record.headers);
  writer.ascii(`{"specversion":"${EVENT_VERSION}"`);
  if (event === undefined) writePlain(writer, message, form);
  else writeStored(writer, record.headers ?? new Uint8Array(), event);

  const key = record.key && text(record.key);
  const isKey = key !== undefined && parseAttribute(PARTITION_KEY, key).kind === 'ok';
  if (isKey) writeText(writer, PARTITION_KEY, key);
  if (!event?.attributes.some(({ name }) => name === REST)) {
    const headers = event === undefined ? record.headers : event.otherHeaders;
    writeRest(writer, record, { headers, key: isKey ? undefined : key });
  }
  writeText(writer, 'datacontenttype', record.contentType);
  writeData(writer, message, { base64: form.base64, chosen: event?.form });
  writer.ascii('}');
}

function writeStored(writer: ByteWriter, headers: Uint8Array, { attributes }: StoredEvent): void {
  for (const { name, value } of attributes) {
    if (name === 'specversion') continue;
    writer.ascii(`,"${name}":`);
    writer.bytes(headers.subarray(value.start, value.end));
  }
}

function writePlain(writer: ByteWriter, { chunk, index }: ChunkMessage, form: EventForm): void {
  writer.ascii(`,"id":"${form.streamId}/${chunk.base + index}","source":"`);
  writer.ascii(`/v1/streams/${encodeURIComponent(form.stream)}","time":"`);
  writer.ascii(`${new Date(chunk.timeMs).toISOString()}","type":"${PLAIN_TYPE}"`);
}

function writeRest(
  writer: ByteWriter,
  { routingKey, properties }: WireRecord,
  { headers, key }: { readonly headers: Uint8Array | undefined; readonly key: string | undefined },
): void {
  if (!headers && !routingKey && !properties && key === undefined) return;
  const fields = [
    key === undefined ? undefined : `"key":${JSON.stringify(key)}`,
    routingKey && `"routing_key":${JSON.stringify(text(routingKey))}`,
    headers && `"headers":${text(compactJson(headers))}`,
    properties && `"properties":${text(properties)}`,
  ];
  const written = fields.filter((field) => field !== undefined).join(',');
  writeText(writer, REST, escapeDisallowed(`{${written}}`));
}

/** Escapes the characters that CloudEvents forbids in attributes. */
function escapeDisallowed(json: string): string {
  return json.replace(/[\p{Cc}\p{Noncharacter_Code_Point}]/gu, (character) =>
    Array.from(
      { length: character.length },
      (_, index) => `\\u${character.charCodeAt(index).toString(16).padStart(4, '0')}`,
    ).join(''),
  );
}

function writeData(
  writer: ByteWriter,
  { record, chunk }: ChunkMessage,
  { base64, chosen }: { readonly base64: boolean; readonly chosen: StoredEvent['form'] },
): void {
  const { body, contentType } = record;
  const isJson = chunk.jsonChecked && isJsonType(contentType);
  const form = chosenForm(chosen, { body, contentType, isJson });
  if (form === undefined) return;

  if (base64 || form === 'base64')
    writeText(writer, 'data_base64', bufferOf(body).toString('base64'));
  else if (form === 'text') writeText(writer, 'data', text(body));
  else {
    writer.ascii(',"data":');
    writer.bytes(body);
  }
}

function writeText(writer: ByteWriter, name: string, value: string): void {
  writer.utf8(`,"${name}":${JSON.stringify(value)}`);
}

function text(bytes: Uint8Array): string {
  return bufferOf(bytes).toString('utf8');
}

export interface StoredEvent {
  /** In stored order, with the location of each value. */
  readonly attributes: readonly { readonly name: string; readonly value: JsonPiece }[];
  /** Set if the sender's choice cannot be inferred. */
  readonly form: DataForm | undefined;
  /** The remaining headers as a JSON object, if any. */
  readonly otherHeaders: Uint8Array | undefined;
}

/**
 * Undefined unless the headers form a valid event. Any message can carry `ce-` headers, so they are validated
 * again.
 */
export function storedEvent(headers: Uint8Array): StoredEvent | undefined {
  const fields = scanFields(headers, 0);
  const own = fields.filter(({ name }) => name.startsWith(ATTRIBUTE_PREFIX));
  const names = new Set(own.map(({ name }) => name));
  const isComplete = REQUIRED_ATTRIBUTES.every((name) => names.has(`${ATTRIBUTE_PREFIX}${name}`));
  if (!isComplete || names.size < own.length) return undefined;

  const text = bufferOf(headers);
  const attributes = [];
  let form: DataForm | undefined;
  for (const { name, value } of own) {
    const content = attributeValue(text, value);
    if (name === FORM_HEADER) {
      if (content !== 'text' && content !== 'base64') return undefined;
      form = content;
    } else {
      const attribute = name.slice(ATTRIBUTE_PREFIX.length);
      if (!isStored(attribute, content, text.subarray(value.start, value.end))) return undefined;
      attributes.push({ name: attribute, value });
    }
  }
  // An event is returned as it was published (SPEC IN21).
  const omitted = new Set([...names, ...addedTraceHeaders(text.toString())]);
  const hasOthers = omitted.size < fields.length;
  return {
    attributes,
    form,
    otherHeaders: hasOthers ? withoutFields(headers, omitted) : undefined,
  };
}

function isStored(name: string, value: unknown, source: Buffer): boolean {
  // The source is returned verbatim, and an event's integer has no fraction or exponent.
  if (typeof value === 'number' && /[.e]/i.test(source.toString())) return false;
  if (name === DATA_TYPE || name === PARTITION_KEY) return false;
  return parseAttribute(name, value).kind === 'ok';
}
