/**
 * Parses structured and batched CloudEvents (JSON format 1.0). `data` is kept byte for byte. Fields are read
 * from the source text, because a parser can confuse escaped names.
 */
import { DATA_TYPE } from '../../../core/log/event-attribute.ts';
import { MESSAGES_PER_REQUEST_MAX } from '../../../core/log/limits.ts';
import {
  type BatchBuilder,
  EMPTY_BATCH,
  encodeText,
  tooManyMessages,
} from '../../../services/publish/batch-builder.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { type JsonPiece, scanFirstElements, visitFields } from '../../../wire/json-text.ts';
import { isJsonData } from '../shared/event-data.ts';
import { addEvent, EventAttributes, type EventData } from './event-message.ts';
import {
  attributeValue,
  bufferOf,
  isArrayAt,
  isNullAt,
  isObjectAt,
  pieceOf,
  requireJson,
} from './json-body.ts';
import { decodeBase64 } from './message-object.ts';
import { PublishBuilder } from './publish-builder.ts';
import type { ParsedPublish } from './publish-options.ts';

const JSON_TYPE = 'application/json';
const BYTES_TYPE = 'application/octet-stream';
const NO_DATA: EventData = { body: new Uint8Array(), isJson: false };

export function parseJsonEvent(source: Uint8Array, builder = new PublishBuilder()): ParsedPublish {
  requireJson(source, 'the body');
  const { start } = pieceOf(source);
  if (!isObjectAt(source, { start })) throw invalid('the body', 'the body must be a JSON object');

  addJsonEvent(builder, { source: bufferOf(source), start }, 'event');
  return { built: builder.finish(), options: {} };
}

export function parseJsonEvents(source: Uint8Array, builder = new PublishBuilder()): ParsedPublish {
  requireJson(source, 'the body');
  const { start: first } = pieceOf(source);
  if (!isArrayAt(source, { start: first })) {
    throw invalid('the body', 'the body must be a JSON array of events');
  }
  const { elements, count } = scanFirstElements(source, first, MESSAGES_PER_REQUEST_MAX);
  if (count > MESSAGES_PER_REQUEST_MAX) throw tooManyMessages(count);
  if (count === 0) return { built: EMPTY_BATCH, options: {} };

  const text = bufferOf(source);
  elements.forEach(({ start }, index) => {
    const fieldPath = `events[${index}]`;
    if (!isObjectAt(source, { start }))
      throw invalid(fieldPath, `${fieldPath} must be a JSON object`);
    addJsonEvent(builder, { source: text, start }, fieldPath);
  });
  return { built: builder.finish(), options: {} };
}

function addJsonEvent(
  builder: BatchBuilder,
  { source, start }: { readonly source: Buffer; readonly start: number },
  fieldPath: string,
): void {
  const attributes = new EventAttributes((name) => `${fieldPath}.${name}`);
  const dataPieces = new Map<string, JsonPiece>();
  visitFields(source, start, ({ name, value }) => {
    if (name === 'data' || name === 'data_base64') {
      if (dataPieces.has(name)) throw attributes.error(name, 'appears twice; send it once');
      dataPieces.set(name, value);
      return;
    }
    const attribute = attributeValue(source, value);
    // A null attribute counts as absent (JSON event format 2.2).
    if (attribute !== null) attributes.add(name, attribute);
  });
  const data = eventData(attributes, { source, dataPieces });
  const defaultType = data.form === 'base64' ? BYTES_TYPE : JSON_TYPE;
  addEvent(builder, { attributes, data, defaultType }, fieldPath);
}

interface DataSource {
  readonly source: Buffer;
  readonly dataPieces: ReadonlyMap<string, JsonPiece>;
}

function eventData(attributes: EventAttributes, { source, dataPieces }: DataSource): EventData {
  const data = dataPieces.get('data');
  const base64 = dataPieces.get('data_base64');
  const encoded = base64 === undefined ? null : attributeValue(source, base64);
  if (encoded !== null) {
    if (data !== undefined && !isNullAt(source, data))
      throw attributes.error('data_base64', 'and data are mutually exclusive');
    return { body: decodeData(attributes, encoded), isJson: false, form: 'base64' };
  }
  if (data === undefined) return NO_DATA;

  const type = attributes.text(DATA_TYPE) ?? JSON_TYPE;
  if (isJsonData(type)) {
    return { body: source.subarray(data.start, data.end), isJson: true, form: 'json' };
  }
  const text = attributeValue(source, data);
  if (text === null) return NO_DATA;
  if (typeof text === 'string') {
    return { body: encodeText(text, attributes.field('data')), isJson: false, form: 'text' };
  }
  throw attributes.error('data', 'must be a string because datacontenttype is not a JSON type');
}

function decodeData(attributes: EventAttributes, encoded: unknown): Uint8Array {
  if (typeof encoded === 'string') return decodeBase64(encoded, attributes.field('data_base64'));
  throw attributes.error('data_base64', 'must be a string');
}
