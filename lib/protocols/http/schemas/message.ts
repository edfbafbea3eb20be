/**
 * Message schemas, for documentation. Publishes use a hand-written parser, because zod would dominate the cost
 * of a batch. A property test keeps the two in sync.
 */

import * as z from 'zod';
import { DELAY_MS_MAX } from '../../../core/delayed/delay.ts';
import { hasSpacedValue } from '../../../core/log/header-warnings.ts';
import { IDEMPOTENCY_KEY_BYTES_MAX, KEYS_PER_REQUEST_MAX } from '../../../core/log/idempotency.ts';
import { CONTENT_TYPE_BYTES_MAX } from '../../../core/log/limits.ts';
import { lazy } from './lazy.ts';
import {
  base64Value,
  boundedText,
  CONTENT_TYPE_FORM,
  offsetValue,
  textValue,
  timeValue,
} from './log-values.ts';
import { INSTANT_FORMS } from './position-forms.ts';

const ONE_BODY = {
  oneOf: [{ required: ['json'] }, { required: ['text'] }, { required: ['base64'] }],
};

const properties = lazy(() => {
  const text = textValue().optional();
  const integer = z.int().min(0).optional();
  return z
    .strictObject({
      message_id: text,
      correlation_id: text,
      reply_to: text,
      type: text,
      app_id: text,
      user_id: text,
      content_encoding: text,
      expiration: z
        .union([z.string().regex(/^[0-9]+$/), z.int().min(0)])
        .optional()
        .describe(
          'How long the message may wait in a queue, in ms. Always returned as a string. No effect on a stream.',
        ),
      priority: integer.describe(
        'A priority queue delivers higher values first. No effect elsewhere.',
      ),
      timestamp: integer.describe(
        'The publisher’s timestamp, separate from the one the service assigns.',
      ),
      ingested_at: integer.describe('Set by the service: when it accepted a delayed message.'),
      amqp: z
        .strictObject({
          delivery_mode: z.int().min(0).max(255),
          exchange: z.string().describe('The exchange that routed the message to a stream.'),
          cluster_id: z.string(),
          content_type: z
            .string()
            .nullable()
            .describe('The original value if it was not a media type; null if absent.'),
          types: z
            .record(z.string(), z.string())
            .describe('AMQP field types of headers, by JSON pointer.'),
          base64: z
            .record(z.string(), z.string())
            .describe('Properties that JSON cannot represent.'),
        })
        .partial()
        .optional()
        .describe(
          'Set on messages published over AMQP, so that AMQP consumers receive them unchanged.',
        ),
    })
    .meta({ id: 'MessageProperties', description: 'AMQP 0.9.1 message properties.' });
});

function sharedFields() {
  return {
    key: textValue().optional().describe('The key used for partitioning and per-key ordering.'),
    routing_key: textValue().optional(),
    properties: properties().optional(),
    content_type: z
      .string()
      .max(CONTENT_TYPE_BYTES_MAX)
      .regex(new RegExp(CONTENT_TYPE_FORM.pattern))
      .optional()
      .describe(
        'Defaults to application/json, text/plain; charset=utf-8 or application/octet-stream, depending on the body field.',
      ),
  };
}

const ignored = () => z.unknown().optional().describe('Returned by reads; ignored on publish.');

export const publishMessage = lazy(() =>
  z
    .strictObject({
      json: z.unknown().optional().describe('A JSON body, stored byte for byte.'),
      text: textValue().optional().describe('The body as text.'),
      base64: base64Value().optional().describe('The body as bytes.'),
      ...sharedFields(),
      headers: z
        .object({
          'x-stream-filter-value': z
            .string()
            .refine((values) => !hasSpacedValue(values))
            .optional()
            .describe('Comma-separated values, without spaces around them.'),
          CC: z.array(z.string()).optional(),
          BCC: z.array(z.string()).optional(),
        })
        .catchall(z.unknown())
        .optional()
        .describe(
          'Any values, at most 64 KiB, kept as written. `x-death` and `x-first-death-…` are dropped.',
        ),
      publishing_id: z
        .int()
        .min(0)
        .optional()
        .describe(
          'An increasing sequence number of a named publisher. Set it on all messages or none.',
        ),
      idempotency_key: z
        .union([boundedText(IDEMPOTENCY_KEY_BYTES_MAX), z.number()])
        .optional()
        .describe(
          `A later message with this key is a duplicate, for the destination’s \`idempotency_window\`. A number counts as its text. At most ${KEYS_PER_REQUEST_MAX} messages of a request can have one. It is not stored with the message.`,
        ),
      ...delayFields(),
      offset: ignored(),
      timestamp: z
        .unknown()
        .optional()
        .describe('Returned by reads. Ignored beside `offset`, and otherwise refused.'),
      attempt: ignored(),
      delays: ignored(),
      redelivered: ignored(),
    })
    .refine((message) => ['json', 'text', 'base64'].filter((name) => name in message).length === 1)
    .refine(({ timestamp, offset }) => (timestamp ?? null) === null || (offset ?? null) !== null)
    .meta({
      dependentRequired: { timestamp: ['offset'] },
      id: 'PublishMessage',
      description: 'A message to store: exactly one of `json`, `text` and `base64`, at most 1 MiB.',
      ...ONE_BODY,
    }),
);

export const message = lazy(() =>
  z
    .object({
      offset: offsetValue('The position in the stream.'),
      timestamp: timeValue('Time the service accepted the message'),
      json: z.unknown().optional().describe('A JSON body, byte for byte as it was published.'),
      text: z.string().optional().describe('A body of text that is valid UTF-8.'),
      base64: base64Value()
        .optional()
        .describe('Any other body. NDJSON and SSE also use it for bodies containing CR or LF.'),
      ...sharedFields(),
      headers: z.looseObject({}).optional(),
    })
    .meta({ id: 'Message', description: 'A stored message.', ...ONE_BODY }),
);

const UNIT_ADVICE = 'must be an integer; for a duration with a unit, use delay, as in delay=5s';

export function delayFields(of = '') {
  return {
    delay_ms: z
      .int({ error: ({ input }) => (typeof input === 'string' ? UNIT_ADVICE : undefined) })
      .max(DELAY_MS_MAX)
      .optional()
      .describe(
        `${of}Delays delivery by this many ms, up to 10 years. Zero or less delivers immediately.`,
      ),
    deliver_at: z
      .union([z.int(), z.string()])
      .optional()
      .meta({
        description: `${of}Delays delivery until this time, up to 10 years ahead. A past time delivers immediately.`,
        ...INSTANT_FORMS,
      }),
  };
}

export function bodyFormField() {
  return z
    .enum(['base64', 'parsed'])
    .optional()
    .describe(
      '`base64` returns every body as `base64`. `parsed` returns JSON as `json` and text as `text` in every JSON format, even with line breaks or another charset.',
    );
}
