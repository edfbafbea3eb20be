/** The state of messages in every group of a stream (SPEC S21). */
import * as z from 'zod';
import type { Principal } from '../../../core/access/permission.ts';
import { explanationOfDeath } from '../../../core/dead-letters/deaths.ts';
import { DEATH_REASONS } from '../../../core/dead-letters/outbox.ts';
import { NON_TEXT_TYPES } from '../../../core/filter/unmatchable-headers.ts';
import { runsOf } from '../../../core/groups/offset-runs.ts';
import {
  type DeadLetter,
  SEARCH_RESULTS,
  withLetters,
} from '../../../services/dead-letters/find-letters.ts';
import { TRACE_STATES, traceMessages } from '../../../services/groups/trace-messages.ts';
import { checkOffsets } from '../../../services/shared/check-offsets.ts';
import { STREAM_ERRORS } from '../openapi/operation.ts';
import { handlerError, serializeError } from '../push/push.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { offsetValue, timeValue } from '../schemas/log-values.ts';
import { listOf, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import { defineRoute, json, type Route } from '../shared/route.ts';
import { delivery } from './claim.schemas.ts';
import { serializeDelivery } from './group-json.ts';

/** With full histories, this many states fit in a function's response. */
const STATES_MAX = 400;

const traceQuery = lazy(() =>
  listQuery().extend({
    offsets: z
      .string()
      .regex(/^[0-9]{1,15}(?:,[0-9]{1,15}){0,99}$/, 'must be 1 to 100 comma-separated offsets')
      .describe('Up to 100, separated by commas. Those that are not retained are left out.'),
  }),
);

const deadLetter = lazy(() =>
  z.object({
    queue: z.string(),
    offset: offsetValue('Its offset in that queue, for `redrive` with `groups`.'),
    cause: z.enum(DEATH_REASONS),
    reason: z.string().describe('That of the last failure, or else the cause.'),
    error: handlerError().optional(),
    at: timeValue('When it was dead-lettered'),
  }),
);

const letterSearch = lazy(() =>
  z.object({
    result: z
      .enum(SEARCH_RESULTS)
      .describe(
        'Only `absent` means that the queue has no dead letter of the message. `limit`: the search ended after 20,000 messages or 10 s. `forbidden`: it needs `read` on the queue. `exchange` and `no_queue`: the group names no queue. `unavailable`: the queue could not be read.',
      ),
    queue: z.string().optional(),
    exchange: z.string().optional(),
    searched: z.int().min(0).optional().describe('With `limit`, how many messages were read.'),
  }),
);

function serializeLetter(
  { queue, offset, death }: DeadLetter,
  reader: Principal,
): Json<typeof deadLetter> {
  const { reason, error } = explanationOfDeath(death);
  return {
    queue,
    offset,
    cause: death.reason,
    reason,
    ...serializeError(error, reader),
    at: death.time,
  };
}

const traceList = lazy(() => {
  const traced = z.object({
    offset: delivery().shape.offset,
    state: z
      .enum(TRACE_STATES)
      .describe(
        'A `passed` message was acknowledged, skipped, discarded or dead-lettered. The state in a damaged group is `unknown`.',
      ),
    delivery: delivery().optional(),
    dead_letter: deadLetter()
      .optional()
      .describe(
        'The copy of a `passed` message in the group’s dead-letter queue, or in its stream’s keeping queue.',
      ),
    dead_letter_search: letterSearch()
      .optional()
      .describe('Why a `passed` message of a group with a dead-letter route has no `dead_letter`.'),
    filtered: z.boolean().optional().describe('True if the group’s current filter excludes it.'),
    unmatchable_headers: z
      .array(z.object({ name: z.string(), type: z.enum(NON_TEXT_TYPES) }))
      .optional()
      .describe(
        'With `filtered`: the headers that the filter tests, and whose type keeps them from matching.',
      ),
  });
  return listOf(z.object({ name: z.string(), messages: z.array(traced) }));
});

export const traceRoute: Route = defineRoute({
  id: 'traceMessages',
  method: 'GET',
  path: '/v1/streams/:stream/trace',
  permission: 'read',
  tag: 'Groups',
  summary: 'Trace messages',
  description: `Returns the state of the messages in each group, at most ${STATES_MAX} states per page. To find the offsets of a key, read with \`key\`.`,
  query: traceQuery,
  response: json('A page of groups.', traceList),
  errors: STREAM_ERRORS,
  example: { query: 'offsets=0' },
  async handle({ principal, components, params, query }) {
    const [offsets, list] = [query.offsets.split(',').map(Number), listOptions(query)];
    await checkOffsets(components, params.stream, { offsets });
    const limit = Math.min(list.limit, Math.floor(STATES_MAX / offsets.length));
    const page = await traceMessages(components, params.stream, {
      ...list,
      limit,
      runs: runsOf(offsets),
    });
    const items = await withLetters(components, principal, page.items);
    return serializePage({ ...page, items }, ({ name, messages }) => ({
      name,
      messages: messages.map(
        ({ offset, state, delivery: found, letter, search, isFiltered, unmatchable = [] }) => ({
          offset,
          state,
          ...(found && { delivery: serializeDelivery(found, principal) }),
          ...(letter && { dead_letter: serializeLetter(letter, principal) }),
          ...(search && { dead_letter_search: search }),
          ...(isFiltered && { filtered: true }),
          ...(unmatchable.length > 0 && { unmatchable_headers: [...unmatchable] }),
        }),
      ),
    }));
  },
});
