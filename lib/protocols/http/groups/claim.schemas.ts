/** Schemas for receiving, settling and inspecting deliveries (SPEC S2, S3, S7). */

import * as z from 'zod';
import { NACK_DELAY_MS_MAX } from '../../../core/groups/fail-delivery.ts';
import { LEASE_MS_MAX, LEASE_MS_MIN } from '../../../core/groups/parse-group.ts';
import { NACK_REASONS_MAX } from '../../../core/log/limits.ts';
import { formatDuration } from '../../../core/values/duration.ts';
import { DELIVERY_STATUSES } from '../../../services/groups/list-deliveries.ts';
import { handlerError } from '../push/push.schemas.ts';
import { gap } from '../read/page.schemas.ts';
import { lazy } from '../schemas/lazy.ts';
import {
  boundedText,
  NAME_FORM,
  offsetValue,
  sourceIdValue,
  timeValue,
} from '../schemas/log-values.ts';
import { bodyFormField, message } from '../schemas/message.ts';
import { POSITION_FORMS } from '../schemas/position-forms.ts';
import { durationField } from '../schemas/settings.ts';
import { waitField } from '../schemas/wait.ts';
import { deleteQuery, limitField } from '../shared/lists.ts';
import { neverNull } from '../shared/query.ts';
import { warningList } from '../shared/warnings.ts';
import { LEASE_BOUNDS } from './group.schemas.ts';
import { cursorField } from './run-cursor.ts';
import { keyField, nextCursorField } from './selection.schemas.ts';

export const RECEIVE_MAX = 10_000;
const RECEIVE_DEFAULT = 100;
const OFFSETS_MAX = 10_000;
const REQUEST_ID_CHARS_MAX = 255;

export const receiveDefaults = { max: RECEIVE_DEFAULT } as const;

function offsetList(description: string) {
  return z.array(z.int().min(0)).min(1).max(OFFSETS_MAX).optional().describe(description);
}

const claim = () => z.string().describe('The claim returned by receive.');

const selection = () => ({
  offsets: offsetList('Selects these offsets.'),
  through: z
    .int()
    .min(0)
    .optional()
    .describe('Selects the claim’s messages up to and including this offset.'),
  all: z
    .literal(true)
    .optional()
    .describe(
      'Selects all unsettled messages of the claim. Implied without `offsets` or `through`.',
    ),
});

const SELECTED_TWICE = [
  { required: ['offsets', 'through'] },
  { required: ['offsets', 'all'] },
  { required: ['through', 'all'] },
];

export const acknowledgeClaimSchema = lazy(() =>
  z.strictObject({ claim: claim(), ...selection() }).meta({ not: { anyOf: SELECTED_TWICE } }),
);

const delay = () =>
  durationField({ min: 0, max: NACK_DELAY_MS_MAX })
    .optional()
    .describe('Redelivers after this duration, at most `30D`, without counting a failure.');

const pauseKey = () =>
  z
    .boolean()
    .optional()
    .describe(
      'Under `fairness: key`, the `delay` also holds back the other messages of these keys. Needs a `delay`.',
    );

const errorType = () =>
  z
    .string()
    .optional()
    .describe(
      'The error’s class, such as `TypeError`, by which `errors` counts. Truncated to 100 bytes.',
    );

const DELAY_WITHOUT_REQUEUE = {
  required: ['delay', 'requeue'],
  properties: { requeue: { const: false } },
} as const;

function reasons() {
  return z
    .array(z.string())
    .max(NACK_REASONS_MAX)
    .optional()
    .describe('In place of `reason`: one for each of `offsets`, in their order.');
}

export const requeueSchema = lazy(() =>
  z
    .strictObject({
      claim: claim(),
      ...selection(),
      requeue: z.boolean().optional().meta({
        description: 'If false, the messages are dead-lettered, or dropped if there is no target.',
        default: true,
      }),
      delay: delay(),
      pause_key: pauseKey(),
      reason: z
        .string()
        .optional()
        .describe(
          'The last one becomes `error` in the dead letter’s `x-death`. Truncated to 255 bytes.',
        ),
      reasons: reasons(),
      error_type: errorType(),
    })
    .meta({ not: { anyOf: [...SELECTED_TWICE, DELAY_WITHOUT_REQUEUE] } }),
);

const DELAY_WITH_TERMINAL = {
  required: ['delay', 'terminal'],
  properties: { terminal: { const: true } },
} as const;

export const rejectClaimSchema = lazy(() =>
  z
    .strictObject({
      claim: claim(),
      ...selection(),
      delay: delay(),
      pause_key: pauseKey(),
      terminal: z.boolean().optional().meta({
        description: 'Marks the messages dead without retrying.',
        default: false,
      }),
      reason: z
        .string()
        .optional()
        .describe(
          'Shown with the deliveries and usable to select a redrive. Truncated to 255 bytes.',
        ),
      reasons: reasons(),
      error_type: errorType(),
    })
    .meta({ not: { anyOf: [...SELECTED_TWICE, DELAY_WITH_TERMINAL] } }),
);

const LEASE = `From ${formatDuration(LEASE_MS_MIN)} to ${formatDuration(LEASE_MS_MAX)}. Defaults to the lease of the group or queue.`;

export const extendClaimSchema = lazy(() =>
  z.strictObject({
    claim: claim(),
    lease: durationField(LEASE_BOUNDS)
      .optional()
      .describe(`The new lease, counted from now. ${LEASE}`),
  }),
);

export const leaveQuery = lazy(() =>
  deleteQuery().extend({
    unstarted: z.boolean().optional().meta({
      description:
        'States that the member has started none of the messages that it still holds, so that they keep their delivery count.',
      default: false,
    }),
  }),
);

export const receiveSchema = lazy(() =>
  z
    .strictObject({
      member: z
        .string()
        .optional()
        .meta({
          description:
            'The worker’s name. Required in `single_active` mode. In `shared` mode, all workers that omit it count as one member named `default`.',
          ...NAME_FORM,
        }),
      max: z
        .int()
        .min(1)
        .max(RECEIVE_MAX)
        .optional()
        .meta({ description: 'Maximum number of messages.', default: RECEIVE_DEFAULT }),
      keeps_order: z.boolean().optional().meta({
        description:
          'States that the worker handles a batch in order and stops at its first failure. Without it, a group with `ordering: stream` delivers one message at a time.',
        default: false,
      }),
      wait: waitField(),
      lease: durationField(LEASE_BOUNDS)
        .optional()
        .describe(`Time allowed to settle the batch. ${LEASE}`),
      request_id: boundedText(REQUEST_ID_CHARS_MAX)
        .optional()
        .describe('Idempotency key, per member: a retry returns the same claim while it is open.'),
      settle: acknowledgeClaimSchema()
        .optional()
        .describe(
          'Acknowledges an earlier claim in the same write. If that fails, nothing is delivered.',
        ),
    })
    .meta({ id: 'ReceiveRequest', description: 'Options of a receive.' }),
);

export const receiveQuerySchema = lazy(() =>
  z.strictObject({
    body_format: bodyFormField().describe(
      `${bodyFormField().description} Also accepted as \`body\`.`,
    ),
    body: bodyFormField(),
  }),
);

export const ONE_BODY = {
  oneOf: [{ required: ['json'] }, { required: ['text'] }, { required: ['base64'] }],
};

export const delivered = lazy(() =>
  message()
    .extend({
      attempt: z
        .int()
        .min(2)
        .optional()
        .describe('The attempt number. Omitted for the first attempt.'),
      delays: z.int().min(1).optional().describe('Number of times the message was postponed.'),
    })
    .meta({ id: 'DeliveredMessage', ...ONE_BODY }),
);

export const BINARY_CLAIM_FORM =
  'It is JSON text, a zero byte, and frames of records as in a binary read. In place of `messages`, the JSON has their `count`, and `redeliveries`: the `offset`, `attempt` and `delays` of each message that was delivered before. If the frames hold fewer messages than `count`, the response is truncated.';

const committed = () => offsetValue('The group’s committed offset.');

export const received = lazy(() =>
  z
    .object({
      claim: z
        .string()
        .nullable()
        .describe('The token for ack, nack and extend. Null for an empty batch.'),
      deadline: timeValue(
        'Lease expiry, after which unsettled messages are redelivered',
      ).nullable(),
      member: z.string(),
      source_id: sourceIdValue().optional(),
      ordering: z
        .enum(['key', 'stream'])
        .optional()
        .describe('The order that the batch must keep, if any.'),
      single_active: z
        .literal(true)
        .optional()
        .describe('Set for a batch of a single-active group or queue.'),
      messages: z.array(delivered()),
      gap: gap().optional(),
      clamped: z
        .literal(true)
        .optional()
        .describe('The group was past the tail and has been moved back to it.'),
      committed: committed(),
      turn_after_ms: z
        .int()
        .min(1)
        .optional()
        .describe(
          'Messages wait for `rate_per_key` or a pause, and the first can go after this time.',
        ),
      poll_after_ms: z.int().min(0).describe('Suggested delay before the next request.'),
    })
    .meta({ id: 'Received', description: 'A batch leased to one member.' }),
);

export const settled = lazy(() =>
  z
    .object({
      settled: z.int().min(0).describe('Number of messages settled by this request.'),
      committed: committed(),
      already_settled: z
        .literal(true)
        .optional()
        .describe('An earlier request already settled them.'),
      warnings: warningList(),
    })
    .meta({ id: 'Settled' }),
);

export const extended = lazy(() => z.object({ deadline: timeValue('Lease expiry') }));

export const seekSchema = lazy(() =>
  z.strictObject({
    from: z.union([z.string(), z.int()]).meta({
      description: 'The new position, in any form that a read accepts.',
      ...POSITION_FORMS,
      examples: ['first', -100, 'ts:2026-11-29T10:00:00Z', '1h'],
    }),
  }),
);

export const seekResult = lazy(() =>
  z.object({
    warnings: warningList(),
    next: offsetValue('The next offset to deliver.'),
    gap: gap().optional(),
    clamped: z
      .literal(true)
      .optional()
      .describe('The requested offset was past the tail, so the tail was used.'),
  }),
);

export const redriveSchema = lazy(() =>
  z
    .strictObject({
      offsets: offsetList('Selects these offsets.'),
      reason: z.string().optional().describe('Selects the messages with this reason.'),
      error_type: z
        .string()
        .optional()
        .describe(
          'Selects the messages that `errors` counts under this type, and those with it as their reason, unless that is `function_error`.',
        ),
      key: keyField(),
      dry_run: neverNull(z.boolean().optional().describe('If true, only counts the messages.')),
      dead_by: neverNull(
        z
          .int()
          .min(0)
          .optional()
          .describe('Spares the messages that died after this time, which a dry run returns.'),
      ),
      cursor: cursorField(),
    })
    .meta({ not: { required: ['offsets', 'reason'] } }),
);

function countedAt() {
  return z
    .int()
    .optional()
    .describe('In a dry run, the `dead_by` that bounds a run to this count.');
}

export const redriven = lazy(() =>
  z.object({
    warnings: warningList(),
    redriven: z.int().min(0).describe('Number of messages made ready.'),
    dead_by: countedAt(),
    cursor: nextCursorField(),
  }),
);

export const discarded = lazy(() =>
  z.object({
    discarded: z.int().min(0).describe('Number of messages that are no longer dead.'),
    dead_by: countedAt(),
    cursor: nextCursorField(),
  }),
);

export const deliveriesQuerySchema = lazy(() =>
  z.strictObject({
    status: z
      .enum(DELIVERY_STATUSES)
      .optional()
      .describe('Returns only deliveries with this status.'),
    key: keyField(
      'Returns only the messages with exactly this key. A page can then be short or empty although `has_more` is true.',
    ),
    start_after: z.int().min(0).optional().describe('Returns only offsets after this one.'),
    limit: limitField(),
  }),
);

export const NEXT_START_AFTER =
  'Present if the search for `key` stopped early. Pass this as `start_after` instead.';

export const deliveryList = lazy(() =>
  z.object({
    items: z.array(delivery()).describe('Sorted by offset.'),
    has_more: z
      .boolean()
      .describe('If true, pass the last offset as `start_after` for the next page.'),
    next_start_after: z.int().min(0).optional().describe(NEXT_START_AFTER),
  }),
);

export const delivery = lazy(() =>
  z
    .object({
      offset: offsetValue('The message offset.'),
      status: z.enum(DELIVERY_STATUSES),
      attempt: z
        .int()
        .min(1)
        .describe('The current or next attempt; for a dead message, the last.'),
      delays: z.int().min(1).optional().describe('Number of times the message was postponed.'),
      due: timeValue('Redelivery time, or lease expiry if in flight').optional(),
      reason: z.string().optional().describe('The reason for the last failure.'),
      error: handlerError().optional(),
      history: z
        .array(
          z.object({
            at: timeValue('Failure time'),
            reason: z.string(),
            error: handlerError().optional(),
          }),
        )
        .describe('Recent failures, oldest first.'),
    })
    .meta({ id: 'Delivery', description: 'An in-flight, waiting or dead message.' }),
);

function keyCounts() {
  return z
    .object({
      items: z
        .array(
          z.object({
            key: z.string().nullable().describe('Null for the messages without a key.'),
            count: z.int().min(1),
          }),
        )
        .describe('The ten keys with the most of these messages, the most first.'),
      total: z.int().min(0).describe('Number of different keys that were seen.'),
      incomplete: z
        .boolean()
        .describe(
          'If true, not all of the messages were read, so a count can be too low and a key can be missing.',
        ),
    })
    .describe('With `keys=true`, the same messages by key.');
}

export const errorCounts = lazy(() =>
  z
    .object({
      items: z
        .array(
          z.object({
            error_type: z
              .string()
              .describe('The class of the handler’s error, or else the reason.'),
            count: z.int().min(1),
            next_due_at: timeValue('With `waiting`, when the first of them is due').optional(),
            reason: z.string().describe('That of one of the messages, as is `error`.'),
            error: handlerError().optional(),
          }),
        )
        .describe('At most 100, the most frequent first.'),
      groups: z
        .array(z.object({ stream: z.string(), group: z.string(), count: z.int().min(1) }))
        .optional()
        .describe(
          'In a queue, the dead letters of up to 1,000 groups, by the group that they died in.',
        ),
      queues: z
        .array(z.object({ queue: z.string(), count: z.int().min(1) }))
        .optional()
        .describe(
          'In a queue, the dead letters of up to 1,000 queues, by the queue that they died in.',
        ),
      keys: keyCounts().optional(),
      has_more: z.boolean().describe('If true, further messages are not in these counts.'),
      cursor: nextCursorField(),
    })
    .meta({ id: 'ErrorCounts', description: 'Dead or waiting messages, counted by error type.' }),
);
