/** Routes that scan and cancel a selection of delayed messages, in bounded parts (SPEC L21-L23). */
import * as z from 'zod';
import { LIST_LIMIT_MAX } from '../../../core/log/limits.ts';
import { fieldOf } from '../../../services/delayed/delayed-owner.ts';
import { cancelSelected, scanDelayed } from '../../../services/delayed/select-delayed.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { lazy } from '../schemas/lazy.ts';
import { NAME_FORM, timeValue } from '../schemas/log-values.ts';
import { parsedBody } from '../shared/control-body.ts';
import { validate } from '../shared/query.ts';
import { defineRoute, json, type Route } from '../shared/route.ts';
import { warningList } from '../shared/warnings.ts';
import { explainEmpty, serializeDelayed } from './delayed.routes.ts';
import { delayedEntry } from './delayed.schemas.ts';
import { parseIdBound, parseSelection, refusingNullTimes } from './selection.ts';

const EXAMPLE = { stream: 'orders', due_from: '2030-01-31T09:00:00Z' };

function selectionFields<Time extends z.ZodType>(time: Time) {
  const name = (noun: string) =>
    z
      .string()
      .optional()
      .meta({ description: `Selects the messages that wait in ${noun}.`, ...NAME_FORM });
  const bound = (text: string) =>
    time.optional().describe(`Only messages ${text} this time, in ms since 1970 or RFC 3339.`);
  return {
    stream: name('this stream'),
    queue: name('this queue'),
    exchange: name('this delayed exchange'),
    super_stream: name('the partitions of this super stream'),
    accepted_from: bound('accepted at or after'),
    accepted_until: bound('accepted before'),
    due_from: bound('due at or after'),
    due_until: bound('due before'),
    cursor: z
      .string()
      .optional()
      .describe('From the previous response. Repeat the selection with it.'),
  };
}

const continuation = () => ({
  has_more: z
    .boolean()
    .describe('If true, repeat the request with `cursor`, even if this part had no messages.'),
  cursor: z.string().optional().describe('Where the next request continues.'),
});

const cancelBody = lazy(() =>
  z.strictObject({
    ...selectionFields(z.union([z.int(), z.string()])),
    all: z.boolean().optional().describe('Selects every message, instead of a range.'),
    dry_run: z
      .boolean()
      .optional()
      .describe('Only checks the request, and returns `accepted_until`.'),
  }),
);

export const selectionRoutes: readonly Route[] = [
  defineRoute({
    id: 'scanDelayed',
    method: 'GET',
    path: '/v1/delayed-selection',
    permission: 'authenticated',
    tag: 'Delayed',
    summary: 'Count or list a part of the delayed messages',
    description:
      'Does a bounded amount of work, however many messages are pending. The parts of a scan have each selected message once, but are in no order. Needs `read`.',
    query: () =>
      z.strictObject({
        ...selectionFields(z.string()),
        items: z.boolean().optional().meta({ description: 'Lists the messages.', default: false }),
        limit: z
          .int()
          .min(1)
          .max(LIST_LIMIT_MAX)
          .optional()
          .describe(
            'Lists only what is needed to find this many earliest messages: merge the parts, and keep that many.',
          ),
        start_after: z.string().optional().describe('Only messages after this id.'),
        end_before: z
          .string()
          .optional()
          .describe('Only messages before this id. It can be lowered during a scan.'),
      }),
    response: json('One part of the selection.', () =>
      z.object({
        count: z.int().min(0).describe('The messages in this part.'),
        next_due: timeValue('The earliest delivery time in this part').optional(),
        items: z
          .array(delayedEntry())
          .optional()
          .describe('In delivery order, with `items` or `limit`.'),
        ...continuation(),
        warnings: warningList(),
      }),
    ),
    errors: STORE_ERRORS,
    example: { query: 'limit=10' },
    async handle({ principal, components, query, request }) {
      const { cursorFor, ...selection } = parseSelection('scan', query);
      const listed = query.limit ?? (query.items ? Number.POSITIVE_INFINITY : 0);
      const part = await scanDelayed(components, principal, {
        ...selection,
        listed,
        after: parseIdBound('start_after', query.start_after),
        before: parseIdBound('end_before', query.end_before),
      });
      const isEmpty = part.count === 0 && !(part.next || query.cursor);
      if (isEmpty || part.isOwnerMissing)
        await explainEmpty(request, { ...part, by: selection.by });
      return {
        count: part.count,
        next_due: part.nextDueMs,
        items: listed > 0 ? part.items.map(serializeDelayed) : undefined,
        has_more: part.next !== undefined,
        cursor: cursorFor(part.next),
      };
    },
  }),
  defineRoute({
    id: 'cancelSelectedDelayed',
    method: 'POST',
    path: '/v1/delayed-selection/cancel',
    permission: 'authenticated',
    administrative: true,
    tag: 'Delayed',
    summary: 'Cancel many delayed messages',
    description:
      'Cancels a bounded part of the selection. Name exactly one stream, queue, exchange or super stream, and either `all` or ranges of time. Messages that are accepted after the first request stay. Needs `configure`, or both `read` and `write`. Idempotency keys and deduplication values remain recorded.',
    body: parsedBody(cancelBody, { example: EXAMPLE }, (body) =>
      validate(refusingNullTimes(body?.fields ?? {}), cancelBody()),
    ),
    response: json('One part is cancelled.', () =>
      z.object({
        cancelled: z
          .int()
          .min(0)
          .describe('Messages that this request cancelled. None of them arrives.'),
        delivering: z.int().min(0).describe('Selected messages that were already being delivered.'),
        accepted_until: timeValue('Messages accepted from this time on stay'),
        ...continuation(),
      }),
    ),
    errors: [
      ...STORE_ERRORS,
      'stream_not_found',
      'queue_not_found',
      'exchange_not_found',
      'super_stream_not_found',
    ],
    example: { body: JSON.stringify(EXAMPLE) },
    async handle({ principal, components, body, request }) {
      const { cursorFor, by, ...selection } = parseSelection('cancel', body);
      if (by === undefined)
        throw invalid('stream', 'name exactly one of stream, queue, exchange and super_stream');
      const hasRange =
        (body.accepted_from ?? body.accepted_until ?? body.due_from ?? body.due_until) !==
        undefined;
      if (hasRange === (body.all === true))
        throw invalid(
          'all',
          'set either all to true, or some of accepted_from, accepted_until, due_from and due_until',
        );
      const isDryRun = body.dry_run === true;
      Object.assign(request.audited, { [fieldOf(by)]: by.name, dry_run: isDryRun });
      const part = await cancelSelected(components, principal, { ...selection, by, isDryRun });
      request.audited['cancelled'] = part.cancelled;
      return {
        cancelled: part.cancelled,
        delivering: part.delivering,
        accepted_until: part.acceptedUntilMs,
        has_more: part.next !== undefined,
        cursor: cursorFor(part.next, part.acceptedUntilMs),
      };
    },
  }),
];
