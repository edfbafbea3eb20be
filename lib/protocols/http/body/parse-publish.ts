/** Selects the publish body parser by content type. */

import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { MESSAGES_TYPE } from '../../../wire/frame.ts';
import { REQUEST_BYTES_MAX } from '../../../wire/request-limits.ts';
import { parseBinaryBatch } from './binary-batch.ts';
import { hasEventHeaders, parseBinaryEvent } from './binary-event.ts';
import { skipBatch } from './copied-publish.ts';
import { parseFieldEvents } from './field-events.ts';
import { decodeJsonBody } from './json-body.ts';
import { isEnvelope, parseJsonPublish } from './json-envelope.ts';
import { parseJsonEvent, parseJsonEvents } from './json-event.ts';
import { parseMessageLines, parseNdjson } from './line-messages.ts';
import { refuseMessageObject } from './plain-json.ts';
import { PublishBuilder, type PublishContext } from './publish-builder.ts';
import { namesFields, type ParsedPublish } from './publish-options.ts';
import { essence } from './read-body.ts';
import { withTrace } from './trace-headers.ts';

const JSON_PARSERS = new Map<string, (body: Uint8Array, builder: PublishBuilder) => ParsedPublish>([
  ['application/json', parseJsonPublish],
  [`${MESSAGES_TYPE}+ndjson`, parseMessageLines],
  ['application/cloudevents+json', parseJsonEvent],
  ['application/cloudevents-batch+json', parseJsonEvents],
]);

const JSON_LINES_TYPE = /^application\/(?:x-)?(?:ndjson|jsonl|json-?lines)$/;

/** No type, or the default of `curl -d`: treated as one text message. */
const UNTYPED = new Set(['', 'application/x-www-form-urlencoded']);
export const TEXT_TYPE = 'text/plain; charset=utf-8';

export function parsePublish(body: Uint8Array, context: PublishContext): ParsedPublish {
  const { skip_through: skipped } = context.query;
  if (skipped !== undefined) return { built: skipBatch(body, skipped, context.query), options: {} };
  const declared = context.headers.get('content-type') ?? '';
  const type = essence(declared);
  const [isStructured, hasAttributes] = [
    type.startsWith(EVENT_TYPES),
    hasEventHeaders(context.headers),
  ];
  if (namesFields(context.query)) checkFieldParameters(context, hasAttributes && !isStructured);
  const parsed =
    hasAttributes && !isStructured && !context.query.raw
      ? parseBinaryEvent(body, { ...context, contentType: declared })
      : parseByType(body, context, { declared, type });
  const { built, options } = parsed;
  const batch = withTrace(built.batch, context, isStructured || hasAttributes);
  return batch === built.batch ? parsed : { built: { ...built, batch }, options };
}

function parseByType(
  body: Uint8Array,
  context: PublishContext,
  { declared, type }: Record<'declared' | 'type', string>,
): ParsedPublish {
  const builder = new PublishBuilder(context);
  if (!context.query.raw && hasFieldEvents(context, type)) {
    return parseFieldEvents(decodeJsonBody(body, REQUEST_BYTES_MAX), builder, {
      messagesField: context.query.messages_field,
      hasLines: JSON_LINES_TYPE.test(type),
    });
  }
  if (!context.query.raw) {
    if (type === MESSAGES_TYPE) return parseBinaryBatch(body, builder);
    const parse = JSON_PARSERS.get(type) ?? (JSON_LINES_TYPE.test(type) ? parseNdjson : undefined);
    if (parse !== undefined) return parse(decodeJsonBody(body, REQUEST_BYTES_MAX), builder);
    rejectEventFormat(type);
  }
  const contentType = UNTYPED.has(type) ? TEXT_TYPE : declared;
  builder.add({ body, contentType, isJson: false }, 'the message');
  if (!context.query.raw) checkUntypedBody(body, contentType);
  return { built: builder.finish(), options: {} };
}

/** `key_field` alone leaves the formats that say themselves what a message is. */
function hasFieldEvents({ query }: PublishContext, type: string): boolean {
  if (query.messages_field !== undefined) return true;
  return namesFields(query) && !type.startsWith(MESSAGES_TYPE) && !type.startsWith(EVENT_TYPES);
}

function checkFieldParameters({ query }: PublishContext, isBinaryEvent: boolean): void {
  if (query.key_field !== undefined && query.key !== undefined)
    throw invalid('key_field', 'key_field and key are mutually exclusive; remove one of them');
  if (query.messages_field === undefined || !(query.raw || isBinaryEvent)) return;
  const cause = query.raw ? 'raw=true makes' : 'ce- headers make';
  throw invalid(
    'messages_field',
    `messages_field splits the body, but ${cause} it one message; remove one or the other`,
  );
}

/** Refuses an envelope or a message object that would be stored as one text message (SPEC IN4, IN24). */
export function checkUntypedBody(body: Uint8Array, contentType: string): void {
  if (essence(contentType) !== 'text/plain') return;
  refuseMessageObject(body, 'the message');
  if (!isEnvelope(body)) return;
  throw invalid(
    'Content-Type',
    'the body has "messages", but would be stored as one text message; send Content-Type: application/json to publish them, or add ?raw=true to store the text',
  );
}

/** Prefix of the structured-mode types, which ignore `ce-` headers. */
const EVENT_TYPES = 'application/cloudevents';

/** Formats such as Avro would be stored as bytes and not be readable as events. */
function rejectEventFormat(type: string): void {
  if (!type.startsWith(EVENT_TYPES)) return;
  throw new LogError(
    `CloudEvents format ${type} is not supported; send application/cloudevents+json or -batch+json, or add ?raw=true to store the body unparsed`,
    { code: 'unsupported_media_type', details: { field: 'Content-Type' } },
  );
}
