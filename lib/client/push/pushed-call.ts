/** Decodes the payload of a push call into the messages that `work` would receive (SPEC PU6). */

import { encodeUtf8 } from '../../wire/bytes.ts';
import { asFields } from '../../wire/fields.ts';
import { scanElements } from '../../wire/json-text.ts';
import type { WireRecord } from '../../wire/record.ts';
import { integer } from '../read/page.ts';
import { invalid } from '../shared/client-error.ts';
import type { JsonMembers } from '../shared/message.ts';
import { decodeBase64, membersOf, recordOf, stringOf } from '../shared/message-object.ts';
import { type Order, parseOrdering } from '../work/order.ts';
import { DeliveredMessage, deliveredOf, deliveryOf } from '../work/received.ts';
import { RawMessage } from './raw-message.ts';

export interface PushedCall extends Order {
  /** In delivery order, each with its id. */
  readonly messages: ReadonlyMap<DeliveredMessage, string>;
  readonly timeoutMs: number | undefined;
  /** The user has set no size, so the response can ask for larger calls. */
  readonly mayGrow: boolean;
  /** Undefined for a queue. */
  readonly group?: string | undefined;
}

export interface PushSource {
  /** The API path, which names the source in warnings. */
  readonly path: () => string;
  readonly isSuperStream?: boolean;
}

/** A `raw` call has only `stream` and `group`. */
interface CallFields {
  readonly stream: string;
  readonly group?: string | undefined;
  readonly source_id?: string;
  readonly ordering?: string;
  readonly single_active?: boolean;
  readonly may_grow?: boolean;
  readonly timeout_ms?: number;
}

interface SqsRecord {
  readonly messageId: string;
  readonly body: string;
  readonly attributes: Readonly<Record<string, string | undefined>>;
  readonly messageAttributes: Readonly<Record<string, { readonly stringValue: string }>>;
  readonly varve: CallFields & {
    readonly offset: number;
    readonly delays?: number;
    readonly content_type: string;
    readonly routing_key?: string;
    readonly properties?: JsonMembers;
    readonly json_headers?: readonly string[];
    readonly base64?: true;
  };
}

const MESSAGE_HEADER = /^(?:ce-.+|x-schedule|x-scheduled-at|x-schedule-missed)$/;

/** Takes the `sqs` and `batch` formats. With the event's `bytes`, a JSON body keeps its exact text. */
export function decodeEvent(event: unknown, source: PushSource, bytes?: Uint8Array): PushedCall {
  const { Records: records, messages, stream } = asFields(event);
  if (Array.isArray(records) && records.every(isSqsRecord))
    return callOf(
      records[0]?.varve,
      records.map((record) => [sqsMessage(record, source), record.messageId]),
    );
  if (typeof stream === 'string' && Array.isArray(messages) && messages.every(isBatchEntry))
    return batchCall(event as CallFields, source, bytes ?? encodeUtf8(JSON.stringify(event)));
  throw invalid(
    'event',
    'event is not a push call of Varve; make this function a push target, or build the event with pushEvent() of varve/testing',
  );
}

function isSqsRecord(record: unknown): record is SqsRecord {
  const { messageId, body, varve } = asFields(record);
  return (
    typeof messageId === 'string' &&
    typeof body === 'string' &&
    Number(asFields(varve)['offset']) >= 0
  );
}

function isBatchEntry(entry: unknown): boolean {
  const { id, offset } = asFields(entry);
  return typeof id === 'string' && Number(offset) >= 0;
}

/** Key order is the safe assumption for a call that does not state the ordering. */
function callOf(
  fields: CallFields | undefined,
  messages: readonly (readonly [DeliveredMessage, string])[],
): PushedCall {
  return {
    messages: new Map(messages),
    ...parseOrdering(fields?.ordering ?? 'key'),
    isSingleActive: fields?.single_active === true,
    timeoutMs: fields?.timeout_ms,
    mayGrow: fields?.may_grow === true,
    group: fields?.group,
  };
}

/** A partition's stream is named `<super stream>-<partition>`. */
function partitionOf(stream: string, { isSuperStream }: PushSource): number | undefined {
  const digits = isSuperStream ? /-(\d+)$/.exec(stream)?.[1] : undefined;
  return digits === undefined ? undefined : Number(digits);
}

function batchCall(fields: CallFields, source: PushSource, bytes: Uint8Array): PushedCall {
  const partition = partitionOf(fields.stream, source);
  const list = membersOf(bytes, 0).get('messages')?.start ?? 0;
  const messages = scanElements(bytes, list).map(({ start }) => {
    const members = membersOf(bytes, start);
    const id = stringOf(bytes, members.get('id')) ?? '';
    return [deliveredOf(bytes, members, { partition, sourceId: fields.source_id }), id] as const;
  });
  return callOf(fields, messages);
}

function sqsMessage(record: SqsRecord, source: PushSource): DeliveredMessage {
  const { attributes, varve } = record;
  const delivery = {
    offset: integer(`${varve.offset}`, 'offset'),
    timestamp: integer(attributes['SentTimestamp'], 'timestamp'),
    attempt: integer(attributes['ApproximateReceiveCount'], 'attempt'),
    delays: varve.delays,
    partition: partitionOf(varve.stream, source),
    sourceId: varve.source_id,
  };
  return new DeliveredMessage(delivery, publishedOf(record));
}

/** The message as it was published. */
function publishedOf(record: SqsRecord): WireRecord {
  const { body, attributes, varve } = record;
  const { content_type: contentType, routing_key: routingKey, properties } = varve;
  const key = attributes['MessageGroupId'];
  return {
    body: varve.base64 ? decodeBase64(body) : encodeUtf8(body),
    contentType,
    headers: encodeUtf8(headersTextOf(record)),
    ...(key !== undefined && { key: encodeUtf8(key) }),
    ...(routingKey !== undefined && { routingKey: encodeUtf8(routingKey) }),
    ...(properties && { properties: encodeUtf8(JSON.stringify(properties)) }),
  };
}

/** Joined as text, so that numbers keep their digits. */
function headersTextOf({ messageAttributes, varve }: SqsRecord): string {
  const headers = Object.entries(messageAttributes).map(([name, { stringValue }]) => {
    const value = varve.json_headers?.includes(name) ? stringValue : JSON.stringify(stringValue);
    return `${JSON.stringify(name)}:${value}`;
  });
  return `{${headers.join()}}`;
}

/** The `raw` format. Only the id and the body are signed. */
export function decodeRaw(
  {
    id,
    headers,
    body,
  }: { readonly id: string; readonly headers: Headers; readonly body: Uint8Array },
  source: PushSource,
): PushedCall {
  const text = (name: string): string | undefined => {
    const value = headers.get(name);
    return value === null ? undefined : decodeURIComponent(value);
  };
  const own: Record<string, string | undefined> = {};
  headers.forEach((value, name) => {
    if (name === 'traceparent' || name === 'tracestate') own[name] = value;
    else if (MESSAGE_HEADER.test(name)) own[name] = text(name);
  });
  const fields = JSON.stringify({
    offset: Number(id.split('-').at(-1)),
    timestamp: Number(text('varve-timestamp') ?? `${text('webhook-timestamp')}000`),
    attempt: Number(text('varve-attempt') ?? 1),
    delays: Number(text('varve-delays') ?? 0),
    key: text('varve-key'),
    routing_key: text('varve-routing-key'),
    content_type: headers.get('content-type') ?? undefined,
    headers: own,
    properties: {
      reply_to: text('varve-reply-to'),
      correlation_id: text('varve-correlation-id'),
      content_encoding: text('varve-content-encoding'),
    },
    base64: '',
  });
  const bytes = encodeUtf8(fields);
  const stream = text('varve-stream') ?? '';
  const members = membersOf(bytes, 0);
  const origin = { sourceId: text('varve-source-id'), partition: partitionOf(stream, source) };
  const message = new RawMessage(deliveryOf(bytes, members, origin), {
    ...recordOf(bytes, members),
    body,
  });
  return callOf({ stream, group: text('varve-group') }, [[message, id]]);
}
