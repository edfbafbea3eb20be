/** `varve/testing`: builds the event that a push target gets, with the service's own encoder (SPEC DV2). */

import { type OutgoingMessage, prepareMessage } from '../client/publish/outgoing-message.ts';
import type { Queue } from '../client/resources/queue.ts';
import type { Stream } from '../client/resources/stream.ts';
import type { SuperStream } from '../client/resources/super-stream.ts';
import { invalid } from '../client/shared/client-error.ts';
import { type Warn, warnOnConsole, warnOnce } from '../client/shared/options.ts';
import { checkHeaders, misreadHeader } from '../core/log/header-warnings.ts';
import { idPrefixOf } from '../core/push/target.ts';
import { sqsRecord } from '../protocols/http/push/sqs-record.ts';
import { asFields, type Fields } from '../wire/fields.ts';
import { decodeRecord, type WireRecord } from '../wire/record.ts';
import { VarintReader } from '../wire/varint.ts';

/** A message as for a publish. By default its offset is its index, and this is its first attempt. */
export type PushedMessage<Input = unknown> = OutgoingMessage<Input> & {
  readonly offset?: number;
  readonly attempt?: number;
};

export type EventOptions = (
  | { readonly stream?: string; readonly group?: string }
  | { readonly queue: string }
) & {
  readonly region?: string;
  /** The `sourceId` of the messages. Pass another to test a restore. By default it depends only on the source's name. */
  readonly sourceId?: string;
  /** The ordering of the group, `none` by default. */
  readonly ordering?: 'none' | 'key' | 'stream';
  /** Whether the group or queue has a single active consumer. */
  readonly singleActive?: boolean;
  /** The timeout of the target, 30 s by default. */
  readonly timeoutMs?: number;
  /** The time of the publish and the call, in epoch milliseconds. */
  readonly time?: number;
  /** Receives the warnings that a publish of these messages would cause. `console.warn` by default. */
  readonly onWarning?: Warn;
};

/** Like {@link EventOptions}, with the client's object as the source, which types the payloads. */
export type TypedEventOptions<Payload, Input> = Omit<EventOptions, 'stream' | 'queue'> &
  (
    | {
        readonly stream: Stream<Payload, Input> | SuperStream<Payload, Input>;
        readonly group?: string;
      }
    | { readonly queue: Queue<Payload, Input> }
  );

/** `NoInfer`, for compilers before 5.4. */
type Fixed<Type> = [Type][Type extends unknown ? 0 : never];

/** Assignable to the `SQSEvent` of `@types/aws-lambda`. */
export interface PushEvent {
  Records: {
    messageId: string;
    receiptHandle: string;
    body: string;
    md5OfBody: string;
    awsRegion: string;
    eventSource: string;
    eventSourceARN: string;
    attributes: {
      ApproximateReceiveCount: string;
      SentTimestamp: string;
      ApproximateFirstReceiveTimestamp: string;
      SenderId: string;
      MessageGroupId?: string;
    };
    messageAttributes: Record<string, { dataType: 'String'; stringValue: string }>;
    varve: {
      stream: string;
      group?: string;
      source_id?: string;
      offset: number;
      origin_id: string;
      content_type: string;
      routing_key?: string;
      properties?: Record<string, unknown>;
      base64?: true;
      json_headers?: string[];
      delays?: number;
      ordering?: string;
      single_active?: true;
      may_grow?: true;
      timeout_ms?: number;
    };
  }[];
}

/** The `sqs` payload of one call with these messages. */
export function pushEvent<Payload, Input>(
  messages: PushedMessage<Fixed<Input>> | readonly PushedMessage<Fixed<Input>>[],
  options: TypedEventOptions<Payload, Input>,
): PushEvent;
export function pushEvent(
  messages: PushedMessage | readonly PushedMessage[],
  options?: EventOptions,
): PushEvent;
export function pushEvent(
  messages: PushedMessage | readonly PushedMessage[],
  options: EventOptions | TypedEventOptions<unknown, unknown> = {},
): PushEvent {
  const { region = 'us-east-1', time = Date.now(), onWarning = warnOnConsole } = options;
  const { ordering = 'none', singleActive = false, timeoutMs = 30_000 } = options;
  const names =
    'queue' in options
      ? { stream: nameOf(options.queue) }
      : { stream: nameOf(options.stream ?? 'test'), group: options.group ?? 'test' };
  const { sourceId = `source-of-${names.stream}` } = options;
  const source = {
    ...names,
    sourceId,
    ordering,
    isSingleActive: singleActive,
    target: { timeoutMs },
  };
  const idPrefix = idPrefixOf('0'.repeat(32), 1);
  const Records = [messages].flat().map((message, index) => {
    const record = recordOf(message, `messages[${index}]`, onWarning);
    const { offset = index, attempt = 1 } = message;
    for (const [field, value, min] of [
      ['offset', offset, 0],
      ['attempt', attempt, 1],
    ] as const)
      if (!Number.isSafeInteger(value) || value < min)
        throw invalid(field, `${field} must be a whole number, ${min} or more`);
    const call = { ...source, idPrefix, again: new Map([[offset, { attempt, delays: 0 }]]) };
    return sqsRecord({ offset, timeMs: time, record }, call, { region, nowMs: time });
  });
  return JSON.parse(JSON.stringify({ Records }));
}

/** The messages of a super stream come from its first partition. */
function nameOf(source: string | { readonly name: string }): string {
  if (typeof source === 'string') return source;
  return 'partitionOf' in source ? `${source.name}-0` : source.name;
}

function recordOf(given: PushedMessage, fieldPath: string, warn: Warn): WireRecord {
  const { offset, attempt, ...fields } = asFields(given) as Fields & PushedMessage;
  const message: OutgoingMessage = 'timestamp' in given ? given : fields;
  const { record } = prepareMessage(message);
  const misread = misreadHeader(message.headers ?? {}, fieldPath);
  if (misread) throw invalid(misread.field, misread.message);
  checkHeaders(message.headers ?? {}, fieldPath, {
    add: (code, field, text) => warnOnce(warn, text, `${code} ${field}`),
  });
  return decodeRecord(new VarintReader(record));
}
