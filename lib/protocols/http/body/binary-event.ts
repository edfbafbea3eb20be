/**
 * Parses a binary-mode CloudEvent (HTTP binding 1.0, SPEC CE5). Attributes are headers, so all values are
 * strings.
 */

import {
  DATA_TYPE,
  PARTITION_KEY,
  parseAttribute,
  REQUIRED_ATTRIBUTES,
} from '../../../core/log/event-attribute.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { ATTRIBUTE_PREFIX, holdsJson, isJsonData } from '../shared/event-data.ts';
import { addEvent, EventAttributes } from './event-message.ts';
import { PublishBuilder, type PublishContext, sentText } from './publish-builder.ts';
import type { ParsedPublish, PublishQuery } from './publish-options.ts';
import type { RequestHeaders } from './read-body.ts';

/** Default content types for events with and without data. */
const UNTYPED_DATA = 'text/plain; charset=utf-8';
const NO_DATA = 'application/json';

/** Any one of these marks an event, so a missing attribute is reported instead of storing a plain message. */
const EVENT_HEADERS = REQUIRED_ATTRIBUTES.map((name) => `${ATTRIBUTE_PREFIX}${name}`);

export function hasEventHeaders(headers: RequestHeaders): boolean {
  return EVENT_HEADERS.some((name) => headers.has(name));
}

export function parseBinaryEvent(
  body: Uint8Array,
  from: PublishContext & { readonly contentType: string },
): ParsedPublish {
  const { contentType, headers, query } = from;
  const attributes = headerAttributes(headers, query);
  if (contentType !== '') attributes.add(DATA_TYPE, contentType);
  const isJson = isJsonData(contentType) && holdsJson(body);
  const builder = new PublishBuilder(from);
  if (contentType === '' && holdsJson(body)) {
    builder.warnings.add(
      'json_stored_as_text',
      'Content-Type',
      'the event has no Content-Type, so its data was stored as text; send Content-Type: application/json (datacontenttype in the SDKs)',
    );
  }
  const event = {
    attributes,
    data: { body, isJson },
    defaultType: body.length > 0 ? UNTYPED_DATA : NO_DATA,
  };
  addEvent(builder, event, 'event');
  return { built: builder.finish(), options: {} };
}

function headerAttributes(headers: RequestHeaders, { key }: PublishQuery): EventAttributes {
  const attributes = new EventAttributes((name) => fieldOf(name, key !== undefined));
  for (const name of [...headers.keys()].sort()) {
    if (!name.startsWith(ATTRIBUTE_PREFIX)) continue;
    const attribute = name.slice(ATTRIBUTE_PREFIX.length);
    if (attribute === DATA_TYPE)
      throw invalid(name, `${name} is not allowed in binary mode; use Content-Type`);
    attributes.add(attribute, attributeText(attribute, headers.get(name) ?? ''));
  }
  if (key !== undefined) attributes.add(PARTITION_KEY, key);
  return attributes;
}

function fieldOf(name: string, hasKey: boolean): string {
  if (name === DATA_TYPE) return 'Content-Type';
  return name === PARTITION_KEY && hasKey ? 'key' : `${ATTRIBUTE_PREFIX}${name}`;
}

/** Unquotes and percent-decodes once. A stray percent sign is literal, because some SDKs do not encode. */
function headerText(value: string, field: string): string {
  try {
    return withoutQuotes(sentText(value)).replace(/(?:%[0-9A-Fa-f]{2})+/g, decodeURIComponent);
  } catch (cause) {
    const message = `${field} is not percent-encoded UTF-8; write % as %25`;
    throw new LogError(message, { code: 'invalid_request', details: { field }, cause });
  }
}

/** Earlier versions of the binding quoted values containing spaces. */
function withoutQuotes(text: string): string {
  const quoted = /^"((?:[^"\\]|\\.)*)"$/.exec(text);
  return quoted === null ? text : (quoted[1] ?? '').replace(/\\(.)/g, '$1');
}

/** The SDKs send URIs without a second layer of encoding, so decoding one can make it invalid (SPEC IN16). */
function attributeText(attribute: string, value: string): string {
  const isValid = (text: string) => parseAttribute(attribute, text).kind === 'ok';
  const isUri = (attribute === 'source' || attribute === 'dataschema') && isValid(value);
  try {
    const decoded = headerText(value, ATTRIBUTE_PREFIX + attribute);
    return isUri && !isValid(decoded) ? value : decoded;
  } catch (error) {
    if (isUri) return value;
    throw error;
  }
}
