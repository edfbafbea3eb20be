/** Routes that list, inspect and cancel delayed messages (SPEC L10). */

import type * as z from 'zod';
import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import type { DelayedMessage } from '../../../core/delayed/delayed-message.ts';
import { LIST_LIMIT_DEFAULT } from '../../../core/log/limits.ts';
import { publicKind } from '../../../core/queues/queue.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import { authorizeDelayed } from '../../../services/access/authorize.ts';
import { listReadableDelayed } from '../../../services/access/readable-lists.ts';
import {
  type DelayedOwner,
  describeMissing,
  fieldOf,
  superStreamAdvice,
} from '../../../services/delayed/delayed-owner.ts';
import {
  cancelDelayed,
  delayedNotFound,
  showDelayed,
} from '../../../services/delayed/list-delayed.ts';
import { withoutBlindCopiesIn } from '../../../services/exchanges/blind-copies.ts';
import { decodeRecord, type WireRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { ByteWriter } from '../read/byte-writer.ts';
import { writeMessageFields } from '../read/message-json.ts';
import { deleteQuery, serializePage } from '../shared/lists.ts';
import type { RouteRequest } from '../shared/request.ts';
import { RawJson } from '../shared/response.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, noContent } from '../shared/route.ts';
import { delayedList, delayedMessage, delayedQuerySchema } from './delayed.schemas.ts';
import { parseIdBound, parseOwner } from './selection.ts';

const LIST = '/v1/delayed';

const PATH = `${LIST}/:delayed`;

export const delayedRoutes: readonly Route[] = [
  defineRoute({
    id: 'listDelayed',
    method: 'GET',
    path: LIST,
    permission: 'authenticated',
    tag: 'Delayed',
    summary: 'List delayed messages',
    description:
      'Lists pending messages in delivery order. On AWS, a filter or a count can read a whole shard, so use a scan if many are pending.',
    query: delayedQuerySchema,
    response: cacheableJson('A page of delayed messages.', delayedList),
    errors: STORE_ERRORS,
    example: { query: 'limit=10' },
    async handle({ principal, components, query, request }) {
      const options = delayedListOptions(query);
      const page = await listReadableDelayed(components, principal, options);
      if (page.items.length === 0) await explainEmpty(request, { ...page, by: options.by });
      return {
        ...serializePage(page, serializeDelayed),
        count: page.count,
        ...request.warnings.fields,
      };
    },
  }),
  defineRoute({
    id: 'getDelayed',
    method: 'GET',
    path: PATH,
    permission: 'authenticated',
    tag: 'Delayed',
    summary: 'Get a delayed message',
    description: 'Includes the message as it will be stored.',
    response: cacheableJson('The delayed message.', delayedMessage),
    errors: [...STORE_ERRORS, 'delayed_not_found'],
    async handle({ principal, components, params }) {
      await authorizeDelayed(components, principal, { id: params.delayed, grant: 'inspect' });
      const delayed = await showDelayed(components, params.delayed);
      return { ...serializeDelayed(delayed), message: messageJson(delayed) };
    },
  }),
  defineRoute({
    id: 'cancelDelayed',
    method: 'DELETE',
    path: PATH,
    permission: 'authenticated',
    administrative: true,
    tag: 'Delayed',
    summary: 'Cancel a delayed message',
    description:
      'Prevents delivery. Returns 404 once delivery has started. The message’s publishing id and deduplication value remain recorded.',
    query: deleteQuery,
    response: noContent('The delayed message no longer exists.'),
    errors: [...STORE_ERRORS, 'delayed_not_found'],
    example: { query: 'if_exists=true' },
    async handle({ principal, components, params, query }) {
      await authorizeDelayed(components, principal, { id: params.delayed, grant: 'write' });
      const removed = await cancelDelayed(components, params.delayed);
      if (!removed && !query.if_exists) throw delayedNotFound(params.delayed);
    },
  }),
];

function delayedListOptions(query: z.output<ReturnType<typeof delayedQuerySchema>>) {
  const { limit = LIST_LIMIT_DEFAULT, count = false } = query;
  const startAfter = parseIdBound('start_after', query.start_after) ?? '';
  const by = parseOwner(query);
  return { ...(by && { by }), startAfter, limit, count };
}

/** An empty answer must not pass for a destination without delayed messages (SPEC L25). */
export async function explainEmpty(
  { components, warnings }: RouteRequest,
  {
    by,
    isOwnerMissing,
  }: { readonly by: DelayedOwner | undefined; readonly isOwnerMissing?: boolean },
): Promise<void> {
  if (by === undefined) return;
  const none = 'no delayed messages were selected';
  if (isOwnerMissing) {
    warnings.add(
      'unknown_name',
      fieldOf(by),
      `${none}, because ${await describeMissing(components, by)}`,
    );
    return;
  }
  const advice = fieldOf(by) === 'stream' && (await superStreamAdvice(components, by));
  if (advice) warnings.add('ambiguous_name', 'stream', `${none} in the stream, but ${advice}`);
}

export function withBlindCopies(record: WireRecord): WireRecord {
  return record;
}

export function messageJson(
  delayed: Pick<DueMessage, 'record' | 'jsonChecked'>,
  shown = withoutBlindCopiesIn,
): RawJson {
  const record = shown(decodeRecord(new VarintReader(delayed.record)));
  const writer = new ByteWriter();
  const form = { base64: false, oneLine: false };
  writeMessageFields(writer, record, { form, jsonChecked: delayed.jsonChecked });
  return new RawJson(`{${Buffer.from(writer.finish()).toString('utf8')}}`);
}

export function serializeDelayed({ id, target, heldMs, bytes }: DelayedMessage) {
  return {
    id,
    due: dueMsOf(id),
    held_at: heldMs,
    [publicKind(target)]: target.name,
    bytes,
  };
}
