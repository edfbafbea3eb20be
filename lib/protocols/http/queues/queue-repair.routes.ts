/** Routes that retry, redrive, discard and purge the waiting messages of a queue (SPEC Q22, Q23, DL11). */

import * as z from 'zod';
import { permits } from '../../../core/access/permission.ts';
import { parseQueueName } from '../../../core/log/ids.ts';
import { SETTLEMENT_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import { parseCursor } from '../../../core/queues/plan-redrive.ts';
import { authorize } from '../../../services/access/authorize.ts';
import { redriveQueue } from '../../../services/dead-letters/redrive-queue.ts';
import { lookAtDelayed } from '../../../services/delayed/select-delayed.ts';
import { queueReference } from '../../../services/groups/load-group.ts';
import { retryWaiting } from '../../../services/groups/retry-waiting.ts';
import { mayHaveKeys } from '../../../services/publish/check-idempotency.ts';
import { purgeQueue } from '../../../services/queues/take-waiting.ts';
import { checkOffsets } from '../../../services/shared/check-offsets.ts';
import {
  RETRY_DESCRIPTION,
  retryBody,
  retryRequestOf,
  retryResult,
  serializeRetried,
} from '../groups/retry.schemas.ts';
import { positionOf } from '../groups/run-cursor.ts';
import { beforeField, KEYED_RUN, NO_SELECTORS } from '../groups/selection.schemas.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { jsonBody } from '../shared/control-body.ts';
import { validName } from '../shared/path-parameters.ts';
import { defineRoute, json, type Route } from '../shared/route.ts';
import {
  discardRequest,
  discardResult,
  purgeResult,
  redriveRequest,
  redriveResult,
  serializeRedrive,
} from './queue.schemas.ts';
import { discardMessages, letterSelectionOf } from './queue-selection.ts';

const PATH = '/v1/queues/:queue';
const tag = 'Queues';
const errors = [...STORE_ERRORS, 'invalid_name', 'queue_not_found'] as const;

export const queueRepairRoutes: readonly Route[] = [
  defineRoute({
    id: 'retryInQueue',
    method: 'POST',
    path: `${PATH}/retry`,
    permission: 'read',
    administrative: true,
    tag,
    summary: 'Retry waiting queue messages now',
    description: `${RETRY_DESCRIPTION} Also needs \`write\` on the queue.`,
    body: retryBody,
    response: json('The progress of the retry.', retryResult),
    errors,
    async handle({ principal, components, params: { queue }, body }) {
      authorize(principal, 'write', queue);
      const retry = retryRequestOf(body, principal, queue);
      await checkOffsets(components, queue, { offsets: body.offsets });
      return serializeRetried(await retryWaiting(components, [queueReference(queue)], retry), body);
    },
  }),
  defineRoute({
    id: 'redriveQueue',
    method: 'POST',
    path: `${PATH}/redrive`,
    permission: 'read',
    administrative: true,
    tag,
    summary: 'Redrive dead letters',
    description:
      'Moves all or selected waiting messages to the queues that they died in, or to `to`, exactly once. Also needs `write` on every destination. A request works for about a second; repeat it with the `cursor` of its response until there is none.',
    body: jsonBody(redriveRequest, {
      optional: true,
      example: { reason: 'delivery_limit' },
      bytesMax: SETTLEMENT_BODY_BYTES_MAX,
    }),
    response: json('The progress of the redrive.', redriveResult),
    errors: [...errors, 'queue_full', 'setting_not_supported'],
    async handle({ principal, components, params, body, request }) {
      const { to } = body;
      const { runs: selected, ...selection } = letterSelectionOf(body);
      await checkOffsets(components, params.queue, { offsets: body.offsets });
      const result = await redriveQueue(components, params.queue, {
        ...selection,
        principal,
        before: body.before,
        groups: body.groups,
        whenFull: body.when_full,
        selected,
        to: to === undefined ? undefined : validName(parseQueueName(to), 'to'),
        cursor: positionOf(body, parseCursor),
      });
      if (result.isOutOfOrder) request.warnings.addLateRedrive();
      const response = serializeRedrive(result, body);
      if (response.destinations) request.audited['destinations'] = response.destinations;
      return response;
    },
  }),
  defineRoute({
    id: 'discardFromQueue',
    method: 'POST',
    path: `${PATH}/discard`,
    permission: 'read',
    administrative: true,
    tag,
    summary: 'Discard messages by offset or key',
    description: `Discards waiting messages without dead-lettering them, and needs a selector. Leased and delayed messages stay. ${KEYED_RUN} Such a run takes only the messages that were stored when it began.`,
    body: jsonBody(discardRequest, { example: { offsets: [1] } }),
    response: json('The number of messages discarded.', discardResult),
    errors,
    example: { body: '{"offsets":[1]}' },
    handle: ({ components, params, body }) => discardMessages(components, params.queue, body),
  }),
  defineRoute({
    id: 'purgeQueue',
    method: 'POST',
    path: `${PATH}/purge`,
    permission: 'read',
    alsoAdmits: (principal, queue) => permits(principal, 'configure', queue),
    administrative: true,
    tag,
    summary: 'Purge a queue',
    description:
      'Discards the waiting messages without dead-lettering them. Unacknowledged, delayed and kept messages stay, as do idempotency keys. `configure` allows it too. Takes no body, and refuses any but `{}` or `null`.',
    query: () => z.strictObject({ before: beforeField('queue’s `published`') }),
    body: NO_SELECTORS,
    response: json('The number of messages discarded.', purgeResult),
    errors,
    async handle({ components, params, query, request }) {
      if (await mayHaveKeys(components, params.queue)) request.warnings.addRemainingKeys();
      const purged = await purgeQueue(components, params.queue, query.before);
      const delayed = await lookAtDelayed(components, params.queue);
      request.warnings.checkRemainingDelayed('queue', params.queue, delayed);
      return { purged };
    },
  }),
];
