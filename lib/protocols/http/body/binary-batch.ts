/**
 * Parses `application/vnd.varve.messages`. Plain frames are scanned and stored unchanged; messages with headers
 * or a custom content type are validated one by one.
 */

import { isUtf8 } from 'node:buffer';
import type { MessageKey } from '../../../core/log/idempotency.ts';
import { MESSAGE_BYTES_MAX, MESSAGES_PER_REQUEST_MAX } from '../../../core/log/limits.ts';
import {
  type BatchBuilder,
  type BuiltBatch,
  storedProperties,
  tooManyMessages,
} from '../../../services/publish/batch-builder.ts';
import { checkedKey } from '../../../services/publish/check-idempotency.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { equalBytes, memoizeBytes } from '../../../wire/bytes.ts';
import { type Frame, nextKey, readFrames } from '../../../wire/frame.ts';
import { decodeRecord, scanPlainRecords, type WireRecord } from '../../../wire/record.ts';
import { Malformed, VarintReader } from '../../../wire/varint.ts';
import { type JsonObject, requireJson } from './json-body.ts';
import { parseHeaders, parseProperties } from './message-object.ts';
import { PublishBuilder } from './publish-builder.ts';
import type { ParsedPublish } from './publish-options.ts';

const PUBLISH_FRAMES = { allowsKeys: true };

export function parseBinaryBatch(
  source: Uint8Array,
  builder = new PublishBuilder(),
): ParsedPublish {
  builder.rejectParameters(['key', 'key_field', 'routing_key']);
  try {
    const plain = builder.hasDefaults ? undefined : plainFrame(source);
    if (plain !== undefined) return { built: plain, options: {} };

    let index = 0;
    for (const frame of readFrames(source, PUBLISH_FRAMES)) index = addFrame(builder, frame, index);
    return { built: builder.finish(), options: {} };
  } catch (cause) {
    if (!(cause instanceof Malformed)) throw cause;
    throw new LogError(`the body is not a valid message batch: ${cause.message}`, {
      code: 'invalid_request',
      cause,
    });
  }
}

/** Fast path for a single frame of plain messages. Returns undefined for anything else, including invalid records. */
function plainFrame(source: Uint8Array): BuiltBatch | undefined {
  const [frame] = readFrames(source, PUBLISH_FRAMES);
  if (frame === undefined) return undefined;
  const { count, records, publishingIds } = frame;
  const isOnlyFrame = records.byteOffset + records.length === source.byteOffset + source.length;
  if (!isOnlyFrame) return undefined;
  if (count === 0 || count > MESSAGES_PER_REQUEST_MAX) return undefined;

  const scanned = scanPlainRecords(records, count, memoizeBytes(isStoredForm));
  if (scanned === undefined || scanned.largest > MESSAGE_BYTES_MAX) return undefined;
  const { bytes, hasJson } = scanned;
  return {
    batch: { count, records, bytes, jsonChecked: !hasJson },
    messageIds: publishingIds ?? [],
    delayed: [],
    keys: keysIn(frame, 0),
  };
}

/** `firstIndex` is the index of the frame's first message in the request, for errors. */
function keysIn(
  { idempotencyKeys, count }: Frame,
  firstIndex: number,
): readonly MessageKey[] | undefined {
  if (idempotencyKeys === undefined) return undefined;
  if (count > MESSAGES_PER_REQUEST_MAX) throw tooManyMessages();
  const reader = new VarintReader(idempotencyKeys);
  const keys: MessageKey[] = [];
  for (let index = 0; index < count; index++) {
    const bytes = nextKey(reader);
    if (bytes === undefined) continue;
    const field = `messages[${firstIndex + index}].idempotency_key`;
    keys.push({ index, key: checkedKey(text(bytes, field), field) });
  }
  if (reader.position < idempotencyKeys.length)
    throw new Malformed(`a frame holds more than its ${count} idempotency keys`);
  return keys.length === 0 ? undefined : keys;
}

/** Whether storing the properties would leave them as they are. Throws if they are invalid. */
function isStoredForm(properties: Uint8Array): boolean {
  return equalBytes(storedProperties(propertiesOf(properties, ''), ''), properties);
}

function addFrame(builder: BatchBuilder, frame: Frame, firstIndex: number): number {
  const reader = new VarintReader(frame.records);
  const parse = memoizeBytes(propertiesOf);
  const keyed = keysIn(frame, firstIndex);
  const keys = keyed && new Map(keyed.map(({ index, key }) => [index, key]));
  for (let index = 0; index < frame.count; index++) {
    const fieldPath = `messages[${firstIndex + index}]`;
    const id = frame.publishingIds?.[index];
    const record = decodeRecord(reader);
    if (record.exchange)
      throw new Malformed(`record before ${reader.position} has unknown form bits`);
    addRecord(builder, { record, id, idempotencyKey: keys?.get(index), parse }, fieldPath);
  }
  if (reader.position < frame.records.length) {
    throw new Malformed(`a frame holds more than its ${frame.count} records`);
  }
  return firstIndex + frame.count;
}

interface FramedRecord {
  readonly record: WireRecord;
  readonly id: number | undefined;
  readonly idempotencyKey: string | undefined;
  readonly parse: typeof propertiesOf;
}

function addRecord(
  builder: BatchBuilder,
  { record, id, idempotencyKey, parse }: FramedRecord,
  fieldPath: string,
): void {
  const { body, contentType, key, routingKey, headers, properties } = record;
  builder.add(
    {
      body,
      contentType,
      isJson: false,
      ...(key && { key: text(key, `${fieldPath}.key`) }),
      ...(routingKey && { routingKey: text(routingKey, `${fieldPath}.routing_key`) }),
      ...(headers && { headers: headersOf(headers, `${fieldPath}.headers`) }),
      ...(properties && { properties: parse(properties, `${fieldPath}.properties`) }),
      ...(id !== undefined && { publishingId: id }),
      ...(idempotencyKey !== undefined && { idempotencyKey }),
    },
    fieldPath,
  );
}

function text(bytes: Uint8Array, field: string): string {
  if (!isUtf8(bytes)) throw invalid(field, `${field} is not valid UTF-8`);
  return Buffer.from(bytes).toString('utf8');
}

function headersOf(bytes: Uint8Array, fieldPath: string) {
  requireJson(bytes, fieldPath);
  return parseHeaders(bytes, fieldPath);
}

function propertiesOf(bytes: Uint8Array, fieldPath: string): JsonObject {
  requireJson(bytes, fieldPath);
  return parseProperties(bytes, fieldPath);
}
