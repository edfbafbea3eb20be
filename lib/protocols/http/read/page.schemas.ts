/** Response schemas of reads (SPEC O15). */

import * as z from 'zod';
import { essence } from '../body/read-body.ts';
import type { DescribedResponse, Schema } from '../openapi/operation.ts';
import { cloudEvent } from '../schemas/cloud-event.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, sourceIdValue, streamIdValue } from '../schemas/log-values.ts';
import { message } from '../schemas/message.ts';
import { warningList } from '../shared/warnings.ts';
import type { ReadFormat } from './read-format.ts';
import { FORMAT_TYPES, READ_FORMATS } from './read-format.ts';

export const gap = lazy(() =>
  z
    .object({
      requested: offsetValue('The requested offset.'),
      first_available: offsetValue('The first available offset.'),
      missing: z.int().min(1).describe('Number of messages skipped.'),
      lost: z
        .boolean()
        .optional()
        .describe(
          'True if the messages are missing from storage, although retention has not dropped them.',
        ),
    })
    .meta({
      id: 'Gap',
      description: 'Requested messages that are no longer retained.',
    }),
);

export const resolved = lazy(() =>
  z
    .object({
      from: z.string().describe('The requested position.'),
      offset: offsetValue('The resulting offset.'),
      why: z.string().describe('A human-readable explanation.'),
    })
    .meta({ id: 'Resolved', description: 'How the start position was resolved.' }),
);

export function startFields() {
  return {
    resolved: resolved(),
    warnings: warningList(),
    gap: gap().optional(),
    clamped: z
      .literal(true)
      .optional()
      .describe('The requested offset was past the tail, so the tail was used.'),
    first: offsetValue('The first retained offset.'),
    stream_id: streamIdValue('Changes if the stream is recreated.'),
  };
}

export const messagePage = lazy(() =>
  z
    .object({
      messages: z.array(message()),
      cursor: z
        .string()
        .describe(
          'An opaque value to pass as `from` or `commit` to continue. Unlike `next`, it reveals a restore, a recreated stream or a rewind.',
        ),
      next: offsetValue('The offset after the page.'),
      previous: offsetValue(
        'With `newest`: pass this as `before` for older messages. Absent on the oldest page.',
      ).optional(),
      ...startFields(),
      source_id: sourceIdValue().optional(),
      first: offsetValue('The first retained offset.').optional(),
      tail: offsetValue('The offset of the next message to be published.').optional(),
      up_to_date: z.boolean().optional().describe('Whether the page reaches the tail.'),
      until_reached: z
        .literal(true)
        .optional()
        .describe('The page is the last one before `until` or `before`, so stop reading.'),
      generation: z
        .int()
        .optional()
        .describe(
          'For a read from a consumer’s stored offset: pass this with a plain offset in `commit`.',
        ),
      poll_after_ms: z.int().min(0).describe('Suggested delay before the next request.'),
    })
    .meta({ id: 'MessagePage', description: 'A page of messages and the stream’s state.' }),
);

export const resolvedOffset = lazy(() =>
  z
    .object({
      ...startFields(),
      next: offsetValue('The offset of the next message to be published.'),
    })
    .meta({ id: 'ResolvedOffset', description: 'A resolved position.' }),
);

const messageLines = lazy(() =>
  z.string().describe('One `Message` per line. With `follow=true`, the response stays open.'),
);

const events = lazy(() =>
  z
    .unknown()
    .describe(
      'Server-sent events, each with an id. `batch` has `messages`, `next` and `tail`. `ping` has `next` and `tail`, and is sent on reaching the tail, then every 15 s, and every second while a filter skips messages. `gap` has a `Gap` and `error` a `Problem`. `restored` has `next` and a `message`, and comes first if the position was taken back to a restore point. The final event has the data `[DONE]`.',
    ),
);

const bodies = lazy(() => z.string().describe('Message bodies, each followed by a line feed.'));

const frames = lazy(() =>
  z.string().meta({ format: 'binary', description: 'Frames of records, as they are stored.' }),
);

const eventBatch = lazy(() => z.array(cloudEvent()).describe('The messages as CloudEvents.'));

const FORMAT_SCHEMAS: { readonly [Format in ReadFormat]: Schema } = {
  json: messagePage,
  ndjson: messageLines,
  sse: events,
  text: bodies,
  binary: frames,
  cloudevents: eventBatch,
};

export const READ_RESPONSES: { readonly [status: string]: DescribedResponse } = {
  200: {
    description:
      'Messages in the format selected by `as` or `Accept`. The headers describe the stream at the start of the response.',
    headers: [
      'Varve-Cursor',
      'Varve-Next',
      'Varve-Stream-Id',
      'Varve-Source-Id',
      'Varve-Resolved',
      'Varve-First?',
      'Varve-Tail?',
      'Varve-Up-To-Date?',
      'Varve-Until-Reached?',
      'Varve-Previous?',
      'Varve-Gap?',
      'Varve-Clamped?',
      'Varve-Ahead?',
      'Varve-Generation?',
      'Varve-Warnings?',
      'ETag?',
    ],
    content: Object.fromEntries(
      READ_FORMATS.map((format) => {
        return [essence(FORMAT_TYPES[format]), { schema: FORMAT_SCHEMAS[format] }] as const;
      }),
    ),
  },
  204: {
    description:
      'An empty `ndjson` or `text` page, or a `text` follow that ended without messages, behind a streaming Function URL. Has the same `Varve-` headers as a 200.',
    headers: [
      'Varve-Cursor',
      'Varve-Next',
      'Varve-Stream-Id',
      'Varve-Source-Id',
      'Varve-Resolved',
      'Varve-Up-To-Date?',
      'Varve-Until-Reached?',
      'Varve-Previous?',
      'Varve-Gap?',
      'Varve-Warnings?',
    ],
  },
};
