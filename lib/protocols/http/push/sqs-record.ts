/** A message in the `sqs` format, and the parts that other formats share. */
import { isUtf8 } from 'node:buffer';
import { hash } from 'node:crypto';
import { awsPartition } from '../../../core/aws-partition.ts';
import { messageIdOf } from '../../../core/log/restores.ts';
import { ORIGIN_HEADER } from '../../../core/push/target.ts';
import type { PushCall } from '../../../ports/push-caller.ts';
import { parsePart } from '../../../services/shared/record-headers.ts';
import { visitFields } from '../../../wire/json-text.ts';
import type { WireRecord } from '../../../wire/record.ts';

export interface PayloadContext {
  readonly region: string;
  readonly nowMs: number;
}

export interface Message {
  readonly offset: number;
  readonly timeMs: number;
  readonly record: WireRecord;
}

interface CallSource extends Omit<PushCall, 'target' | 'chunks'> {
  readonly target: Pick<PushCall['target'], 'timeoutMs'>;
}

/** SQS rejects these, so no handler expects them. They would also take six bytes each. */
const CONTROL_CHARACTER = /[^\t\n\r -\uffff]/;

export function sqsRecord(message: Message, call: CallSource, { region, nowMs }: PayloadContext) {
  const { offset, timeMs, record } = message;
  const text = isUtf8(record.body) ? textOf(record.body) : undefined;
  const isText = text !== undefined && !CONTROL_CHARACTER.test(text);
  const body = isText ? text : bufferOf(record.body).toString('base64');
  const values = headerValues(record.headers);
  const jsonHeaders = values.filter(([, , isJson]) => isJson).map(([name]) => name);
  const attributes = values.map(([name, stringValue]) => [
    name,
    { dataType: 'String', stringValue },
  ]);
  return {
    messageId: messageIdOf(call, offset),
    receiptHandle: '',
    body,
    md5OfBody: hash('md5', isText ? record.body : body),
    awsRegion: region,
    // Powertools' schema requires this literal.
    eventSource: 'aws:sqs',
    eventSourceARN: `arn:${awsPartition(region).name}:sqs:${region}:000000000000:varve`,
    attributes: {
      ApproximateReceiveCount: attemptOf(message, call),
      SentTimestamp: String(timeMs),
      // The time of the first delivery is not stored.
      ApproximateFirstReceiveTimestamp: String(nowMs),
      SenderId: 'varve',
      MessageGroupId: record.key && textOf(record.key),
    },
    messageAttributes: Object.fromEntries(attributes),
    varve: {
      stream: call.stream,
      group: call.group,
      source_id: call.sourceId,
      offset,
      origin_id: originOf(message, call),
      properties: record.properties && parsePart(record.properties),
      content_type: record.contentType,
      routing_key: record.routingKey && textOf(record.routingKey),
      base64: isText ? undefined : true,
      json_headers: jsonHeaders.length > 0 ? jsonHeaders : undefined,
      delays: delaysOf(message, call),
      ...callTerms(call),
    },
  };
}

/** What a handler needs to schedule the messages of a call. */
export function callTerms({ ordering, isSingleActive, mayGrow, target }: CallSource): {
  readonly ordering: CallSource['ordering'];
  readonly single_active?: true;
  readonly may_grow?: true;
  readonly timeout_ms: number;
} {
  return {
    ordering,
    ...(isSingleActive && { single_active: true }),
    ...(mayGrow && { may_grow: true }),
    timeout_ms: target.timeoutMs,
  };
}

export function delaysOf({ offset }: Message, { again }: CallSource): number | undefined {
  return again.get(offset)?.delays || undefined;
}

export function originOf({ offset, record: { headers } }: Message, call: CallSource): string {
  const stated =
    headers && bufferOf(headers).includes(ORIGIN_HEADER) && parsePart(headers)[ORIGIN_HEADER];
  return typeof stated === 'string' && /^[\w-]{1,80}$/.test(stated)
    ? stated
    : messageIdOf(call, offset);
}

type HeaderValue = readonly [name: string, value: string, isJson: boolean];

/** Values other than strings stay JSON source text, which preserves number digits. */
export function headerValues(headers: Uint8Array | undefined): HeaderValue[] {
  if (headers === undefined) return [];
  const values: HeaderValue[] = [];
  visitFields(headers, 0, ({ name, value: { start, end } }) => {
    const text = textOf(headers.subarray(start, end));
    const isJson = !text.startsWith('"');
    values.push([name, isJson ? text : JSON.parse(text), isJson]);
  });
  return values;
}

export function attemptOf({ offset }: Message, { again }: CallSource): string {
  return String(again.get(offset)?.attempt ?? 1);
}

export function textOf(bytes: Uint8Array): string {
  return bufferOf(bytes).toString('utf8');
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}
