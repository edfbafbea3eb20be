/** Publish options, accepted either as query parameters or as fields of the JSON envelope. */

import * as z from 'zod';
import { IDEMPOTENCY_KEY_BYTES_MAX } from '../../../core/log/idempotency.ts';
import { parsePublisherName } from '../../../core/log/ids.ts';
import { FENCING_TOKEN_BYTES_MAX, FIELD_KEY_BYTES_MAX } from '../../../core/log/limits.ts';
import type { PublisherClaim } from '../../../core/log/publisher.ts';
import { planPublishingIds } from '../../../core/log/publishing-ids.ts';
import type { BuiltBatch } from '../../../services/publish/batch-builder.ts';
import type { PublishRequest } from '../../../services/publish/publish-messages.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { boundedText, NAME_FORM } from '../schemas/log-values.ts';
import { delayFields } from '../schemas/message.ts';
import { validate } from '../shared/query.ts';
import type { CopyOptions } from './copied-publish.ts';

const integer = z.int().min(0);
const FIELD_PATH_CHARS_MAX = 255;

export const PUBLISH_OPTIONS = {
  expected_offset: integer
    .optional()
    .describe('Publishes only if this is the next offset; otherwise 412 `offset_mismatch`.'),
  fencing_token: boundedText(FENCING_TOKEN_BYTES_MAX)
    .optional()
    .describe('Publishes only if the stream has this token; otherwise 412 `fenced`.'),
  publisher: z
    .string()
    .optional()
    .meta({
      description: 'Publisher name. Together with `publishing_id`, it makes retries idempotent.',
      ...NAME_FORM,
    }),
  publishing_id: integer
    .optional()
    .describe(
      'Sequence number of the first message; the rest follow consecutively. Requires `publisher`.',
    ),
  epoch: integer
    .optional()
    .describe('Fences off instances of the publisher with a lower epoch. Requires `publisher`.'),
};

const optionsSchema = z.strictObject(PUBLISH_OPTIONS);
export const publishQuerySchema = z.strictObject({
  ...PUBLISH_OPTIONS,
  create: z.boolean().optional().meta({
    description: 'Creates the stream if it is missing, atomically with the first message.',
    default: false,
  }),
  raw: z.boolean().optional().meta({
    description: 'Stores the body unparsed as one message, whatever its content type.',
    default: false,
  }),
  idempotency_key: boundedText(IDEMPOTENCY_KEY_BYTES_MAX)
    .optional()
    .describe('Identifies the whole request, like the header `Varve-Idempotency-Key`.'),
  keep_first: z.boolean().optional().meta({
    description:
      'A message with a known idempotency key is a duplicate even if it differs from the first. Otherwise the request gets 409 `idempotency_key_reused`.',
    default: false,
  }),
  key: z.string().optional().describe('The key of every message, in formats without a key field.'),
  key_field: boundedText(FIELD_PATH_CHARS_MAX)
    .optional()
    .describe(
      `The field of each JSON message that has its key, such as \`userId\` or \`context.user.id\`. A message gets no key unless the field is a string or number of 1 to ${FIELD_KEY_BYTES_MAX} bytes.`,
    ),
  messages_field: boundedText(FIELD_PATH_CHARS_MAX)
    .optional()
    .describe(
      'The field of the JSON body that has an array of messages, such as `batch`, whatever the content type. A body without that array is one message.',
    ),
  routing_key: z
    .string()
    .optional()
    .describe('The routing key of every message, in formats without a routing key field.'),
  ...delayFields('Applies to every message, in formats without delay fields. '),
  delay: z.string().optional().meta({
    description: 'Like `delay_ms`, but a duration with its unit, such as `5s` or `7D`.',
    pattern: '^[0-9]{1,3}(?:D|h|m|s|ms)$',
  }),
});

/** Omits the options that apply only to a single stream. */
export const publishExchangeQuerySchema = publishQuerySchema.omit({
  create: true,
  expected_offset: true,
  fencing_token: true,
});

export type PublishOptions = z.output<typeof optionsSchema> & CopyOptions;
export type PublishQuery = z.output<typeof publishQuerySchema> & CopyOptions;

/** Whether the URL says where the events or their keys are, as it does for a producer that drops a refused batch. */
export function namesFields({ key_field: key, messages_field: messages }: PublishQuery): boolean {
  return key !== undefined || messages !== undefined;
}

/** Whether the request is from a sender that does not know Varve, so that nothing in it is taken for a mistake (SPEC IN74). */
export function isForeign(query: PublishQuery): boolean {
  return query.raw === true || namesFields(query);
}

export function rejectStreamOptions(options: PublishOptions): void {
  const field = (['expected_offset', 'fencing_token'] as const).find(
    (name) => options[name] !== undefined,
  );
  if (field === undefined) return;
  throw invalid(field, `${field} applies only when publishing directly to a stream; remove it`);
}

export function parseEnvelopeOptions(fields: Readonly<Record<string, unknown>>): PublishOptions {
  return Object.keys(fields).length === 0 ? {} : validate(fields, optionsSchema);
}

export function mergeOptions(query: PublishQuery, envelope: PublishOptions): PublishOptions {
  for (const name of Object.keys(envelope)) {
    if (Object.hasOwn(query, name)) {
      throw invalid(name, `${name} appears in both the query and the body; send it once`);
    }
  }
  return { ...query, ...envelope };
}

/** The named publisher's ids and epoch, if any (SPEC D2, D4, D7). */
export function publisherClaim(
  options: PublishOptions,
  { batch, messageIds }: BuiltBatch,
): PublisherClaim | undefined {
  if (batch.count === 0) return undefined;
  const { epoch, copied, keep_duplicates: keepsDuplicates } = options;
  const isSkip = options.skip_through !== undefined;
  const needing = { skip_through: isSkip, copied, keep_duplicates: keepsDuplicates };
  const [field] = Object.entries(needing).find(([, isSet]) => isSet) ?? [];
  if (field !== undefined && options.publisher === undefined)
    throw invalid(field, `${field} needs a publisher`);
  const planned = planPublishingIds({
    count: batch.count,
    publisher: options.publisher,
    epoch: options.epoch,
    firstId: options.publishing_id,
    messageIds,
  });
  if (planned.kind === 'reject') throw invalid(planned.field, planned.reason);
  if (planned.kind === 'unnamed') return undefined;

  const parsed = parsePublisherName(options.publisher ?? '');
  if (parsed.kind === 'reject') {
    throw new LogError(parsed.reason, { code: 'invalid_name', details: { field: 'publisher' } });
  }
  return {
    name: parsed.name,
    ids: planned.ids,
    ...(epoch !== undefined && { epoch }),
    ...(keepsDuplicates && { keepsDuplicates }),
    ...(isSkip && { isSkip }),
  };
}

export function publishRequest(
  { stream, create, idempotency }: Pick<PublishRequest, 'stream' | 'create' | 'idempotency'>,
  built: BuiltBatch,
  options: PublishOptions,
): PublishRequest {
  return {
    stream,
    create,
    checksKeys: !options.copied,
    idempotency,
    batch: built.batch,
    delayed: built.delayed,
    publisher: publisherClaim(options, built),
    expectedOffset: options.expected_offset,
    fencingToken: options.fencing_token,
  };
}

export interface ParsedPublish {
  readonly built: BuiltBatch;
  /** Options from the JSON envelope. */
  readonly options: PublishOptions;
}
