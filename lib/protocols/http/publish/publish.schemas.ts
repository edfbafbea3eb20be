/** The request body and result of a publish. */

import * as z from 'zod';
import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import {
  checkDeduplicationHeaders,
  EVICTS_EARLY_CODE,
  evictionAdvice,
} from '../../../core/log/deduplication-warnings.ts';
import { MESSAGES_PER_REQUEST_MAX } from '../../../core/log/limits.ts';
import { formatDuration } from '../../../core/values/duration.ts';
import type { DelayedReceipt } from '../../../services/delayed/already-held.ts';
import type { BuiltBatch } from '../../../services/publish/batch-builder.ts';
import type { PublishResult } from '../../../services/publish/publish-messages.ts';
import { MESSAGES_TYPE } from '../../../wire/frame.ts';
import { PUBLISH_OPTIONS } from '../body/publish-options.ts';
import { IDEMPOTENCY_HEADER } from '../body/request-idempotency.ts';
import { alreadyHeldField, delayedReceipt } from '../delayed/delayed.schemas.ts';
import type { RequestHeader } from '../openapi/operation.ts';
import { cloudEvent } from '../schemas/cloud-event.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, streamIdValue, timeValue } from '../schemas/log-values.ts';
import { publishMessage } from '../schemas/message.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import { type Warnings, warningList } from '../shared/warnings.ts';
import { missingFieldCounts } from './missing-fields.ts';

const envelope = lazy(() =>
  z
    .strictObject({
      messages: z.array(publishMessage()).min(1).max(MESSAGES_PER_REQUEST_MAX),
      ...PUBLISH_OPTIONS,
    })
    .meta({
      id: 'PublishRequest',
      description: 'Messages and options. Each option can be a query parameter instead.',
    }),
);
const lines = lazy(() => z.string().describe('One JSON body per line, stored verbatim.'));
const messageLines = lazy(() =>
  z.string().describe('One `PublishMessage` per line. Accepts the NDJSON output of a read.'),
);
const frames = lazy(() =>
  z.string().meta({ format: 'binary', description: 'Frames of records, without positions.' }),
);
/** An `allOf`, because openapi-python-client breaks the whole operation if one of its bodies is a plain array. */
const eventBatch = lazy(() =>
  z.intersection(z.array(cloudEvent()), z.array(z.unknown()).max(MESSAGES_PER_REQUEST_MAX)),
);
const EVENT = {
  specversion: '1.0',
  id: '17',
  source: '/sensors/ak',
  type: 'quake',
  data: { magnitude: 5.1 },
};

const text = lazy(() =>
  z.string().describe('The body of one message. Unlisted content types work the same way.'),
);
const bytes = lazy(() =>
  z.string().meta({ format: 'binary', description: 'One message with this body.' }),
);

export const publishResult = lazy(() =>
  z
    .object({
      start: z
        .int()
        .min(0)
        .nullable()
        .describe(
          'The offset of the first message. Null if nothing was stored, except for a retry of the publisher’s latest request.',
        ),
      end: z.int().min(0).nullable().describe('The offset after the last message.'),
      tail: offsetValue('The offset of the next message to be published.'),
      stored: z.int().min(0).describe('Number of messages stored.'),
      duplicates: z.int().min(0).describe('Number of messages skipped as duplicates.'),
      deduplicated: z
        .array(z.int().min(0))
        .optional()
        .describe(
          'Indexes of the messages deduplicated by idempotency key or header value. Omitted if there are none.',
        ),
      ...missingFieldCounts(),
      timestamp: timeValue('Timestamp of the messages').nullable(),
      held: z.array(delayedReceipt()).describe('The delayed messages.'),
      already_held: alreadyHeldField(),
      stream_id: streamIdValue('Changes if the stream is recreated.'),
      warnings: warningList(),
    })
    .meta({
      id: 'PublishAnswer',
      description: 'The messages are durable and visible to new reads.',
    }),
);

/** `Idempotency-Key` has no entry, because generators would give it the name of the parameter `idempotency_key`. */
export const PUBLISH_HEADERS: readonly RequestHeader[] = [
  {
    name: IDEMPOTENCY_HEADER,
    description:
      'Identifies the whole request, in 1 to 255 bytes. Within the destination’s `idempotency_window`, a repeat with this key is a duplicate, and a different request gets 409. The messages cannot have their own keys. The header `Idempotency-Key` does the same, at any length, if the request has no other key and no `publisher`. With that header and `raw=true`, a different body is stored as another message.',
    example: 'order-1042',
  },
];

export const PUBLISH_BODY: BodyDefinition<void> = {
  described: {
    required: false,
    description:
      'The content type selects the format. With `application/json`, a body without `messages` is plain JSON: an object is one message, and an array or a sequence of objects is one message per item. Any unlisted type, or `?raw=true`, stores the body as one message. With `key_field` or `messages_field`, the body is plain JSON even if it has `messages` or an unlisted type. `varve-header-<name>` headers are added to every message, and `ce-<name>` headers make the body a CloudEvent.',
    content: {
      'application/json': {
        schema: envelope,
        example: { messages: [{ json: { magnitude: 5.1 }, key: 'ak' }, { text: 'hello' }] },
      },
      'application/x-ndjson': { schema: lines, example: '{"magnitude":5.1}\n{"magnitude":4.4}\n' },
      [`${MESSAGES_TYPE}+ndjson`]: {
        schema: messageLines,
        example: '{"json":{"magnitude":5.1},"key":"ak"}\n{"text":"hello"}\n',
      },
      [MESSAGES_TYPE]: { schema: frames },
      'application/cloudevents+json': { schema: cloudEvent, example: EVENT },
      'application/cloudevents-batch+json': { schema: eventBatch, example: [EVENT] },
      'text/plain': { schema: text, example: 'hello' },
      'application/octet-stream': { schema: bytes },
    },
  },
  // Handlers read the body themselves, because they hold its memory until the commit.
  read: () => undefined,
};

interface Outcome {
  readonly kind?: string;
  readonly published?: PublishResult;
}

/** Not part of `held`, because clients check that `stored`, `duplicates` and `held` add up to the request. */
export function serializeAlreadyHeld(results: readonly PublishResult[]) {
  const receipts = results.flatMap(({ alreadyHeld = [] }) => alreadyHeld);
  return receipts.length === 0 ? undefined : { already_held: serializeReceipts(receipts) };
}

export function serializeReceipts(held: readonly DelayedReceipt[]) {
  return held.map(({ index, id }) => ({ index, id, due: dueMsOf(id) }));
}

/** Takes the result of each destination (SPEC D14). */
export function warnSkipped(warnings: Warnings, outcomes: readonly Outcome[]): void {
  if (outcomes.some(({ published }) => published?.hasDelayedDuplicate))
    warnDelayedDuplicate(warnings);
  if (outcomes.some(({ published }) => published?.lacksOriginal)) warnOfMissingOriginal(warnings);
  const most = outcomes.reduce(
    (max, { published }) => Math.max(max, published?.outOfOrder ?? 0),
    0,
  );
  if (most === 0) return;
  const skipped = `${outcomes.length > 1 ? 'at least ' : ''}${most} ${most === 1 ? 'message was' : 'messages were'}`;
  warnings.add(
    'publishing_id_out_of_order',
    'publishing_id',
    `${skipped} skipped because the publisher has already used a higher publishing id. Unless you are resending stored messages, they are lost: send one request at a time with increasing ids, or use idempotency keys instead of ids`,
  );
}

/** Takes the result of each destination, and the header of a deduplicating exchange (SPEC M13). */
export function warnOfDeduplication(
  warnings: Warnings,
  { sentHeaders = [] }: Pick<BuiltBatch, 'sentHeaders'>,
  {
    outcomes,
    header,
  }: { readonly outcomes: readonly Outcome[]; readonly header?: string | undefined },
): void {
  if (sentHeaders.length === 0) return;
  const caches = outcomes.flatMap(({ published }) => published?.cache ?? []);
  const used = new Set([header ?? [], caches.map((cache) => cache.header)].flat());
  // The setting of a destination that failed is unknown.
  const isKnown = outcomes.length > 0 && outcomes.every(({ published }) => published !== undefined);
  if (isKnown || header !== undefined) checkDeduplicationHeaders(sentHeaders, used, warnings);
  for (const { eviction } of caches) {
    if (eviction === undefined) continue;
    const advice = evictionAdvice(eviction.cacheSize, eviction.lastedMs);
    warnings.add(EVICTS_EARLY_CODE, 'deduplication.cache_size', advice);
  }
}

/** A value stays recorded after its message is cancelled, so cancelling and publishing again loses a reminder. */
export function warnDelayedDuplicate(warnings: Warnings): void {
  warnings.add(
    'delayed_duplicate',
    'messages',
    'a delayed message was dropped as a duplicate, even if the earlier one was cancelled; to move or replace a reminder, use schedules: PUT /v1/schedules/{name}',
  );
}

/** A repeat whose first message is known to be waiting is an ordinary retry (SPEC L27). */
function warnOfMissingOriginal(warnings: Warnings): void {
  warnings.add(
    'delayed_original_not_found',
    'idempotency_key',
    'a delayed message is a duplicate, so nothing new was scheduled for it. The first one may be waiting, delivered or cancelled. To send a correction, cancel the first if it is waiting, and use a new idempotency key, such as v2-1042 for 1042, and a new deduplication value if it has one',
  );
}

export function warnOfQueueExpiry(warnings: Warnings, { outlastedExpiresMs }: PublishResult): void {
  if (outlastedExpiresMs === undefined) return;
  warnings.add(
    'delay_exceeds_expires',
    'expires',
    `a message is delayed for longer than the queue's expires of ${formatDuration(outlastedExpiresMs)}. If the queue has no consumer or push target for that long, it is deleted and its delayed messages are dropped; raise or remove expires`,
  );
}

export function serializePublish(result: PublishResult) {
  const { start, end, tail, timestampMs, stored, duplicates, byValue, held, streamId } = result;
  return {
    start,
    end,
    tail,
    stored,
    duplicates,
    deduplicated: byValue.length > 0 ? byValue : undefined,
    timestamp: timestampMs,
    held: serializeReceipts(held),
    ...(result.alreadyHeld && serializeAlreadyHeld([result])),
    stream_id: streamId,
  };
}
