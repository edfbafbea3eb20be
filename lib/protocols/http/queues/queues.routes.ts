/** Routes that manage, fill and consume queues (SPEC Q1-Q9). */

import * as z from 'zod';
import { type Principal, permits } from '../../../core/access/permission.ts';
import { checkFairnessUpdate } from '../../../core/fairness/settings.ts';
import { pauseWarnings } from '../../../core/groups/change-warnings.ts';
import { isKeepingName, parseStreamName, type StreamName } from '../../../core/log/ids.ts';
import type { QueueSettings } from '../../../core/queues/queue-settings.ts';
import {
  groupSettingsOf,
  parseQueueSettings,
  QUEUE_ALIASES,
} from '../../../core/queues/queue-settings.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import { authorizeQueue } from '../../../services/access/authorize.ts';
import { listReadableQueues } from '../../../services/access/readable-lists.ts';
import { checkNewQueue } from '../../../services/policies/check-shadows.ts';
import { checkDeduplication } from '../../../services/publish/check-deduplication.ts';
import {
  extendInQueue,
  leaveQueue,
  receiveFromQueue,
  settleInQueue,
} from '../../../services/queues/consume-queue.ts';
import {
  changeQueue,
  declareQueue,
  describeQueue,
  type QueueDescription,
} from '../../../services/queues/manage-queue.ts';
import { publishToQueue } from '../../../services/queues/publish-to-queue.ts';
import { recordedQueueDeletion } from '../../../services/queues/queue-catalog.ts';
import { describeQueueRetention } from '../../../services/queues/queue-retention.ts';
import { planQueueChange } from '../../../services/removals/plan-changes.ts';
import { queueNotFound, refuse } from '../../../services/shared/log-error.ts';
import { hideSettings } from '../access/hide-settings.ts';
import { isVerbatim } from '../body/publish-builder.ts';
import { publishExchangeQuerySchema } from '../body/publish-options.ts';
import { takeRoutedPublish } from '../exchanges/exchange-publish.routes.ts';
import { errorCounts, receiveQuerySchema } from '../groups/claim.schemas.ts';
import { batchBytesMax, claimRoutes } from '../groups/claims.routes.ts';
import { writeBatch } from '../groups/received-json.ts';
import { KEYED_RUN } from '../groups/selection.schemas.ts';
import { SETTING_ERRORS, STORE_ERRORS } from '../openapi/operation.ts';
import {
  PUBLISH_BODY,
  PUBLISH_HEADERS,
  publishResult,
  serializePublish,
  warnOfDeduplication,
  warnOfQueueExpiry,
  warnSkipped,
} from '../publish/publish.schemas.ts';
import { ByteWriter } from '../read/byte-writer.ts';
import { changeQuery, requireConsent } from '../removals/consent.ts';
import type { Json } from '../schemas/lazy.ts';
import { retentionState, serializeRetentionState } from '../segments/segment.schemas.ts';
import { basisCheck } from '../shared/based-on.ts';
import { checkQueue } from '../shared/check-declared.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import {
  accepted,
  jsonBody,
  parsedBody,
  requireChanges,
  storedSpelling,
} from '../shared/control-body.ts';
import { deleteQuery, listOf, listOptions, serializePage } from '../shared/lists.ts';
import { validName } from '../shared/path-parameters.ts';
import type { RouteRequest } from '../shared/request.ts';
import { JSON_HEADERS, okResponse, responseHeaders } from '../shared/response.ts';
import {
  cacheableJson,
  defineRoute,
  describeJson,
  json,
  noContent,
  type Route,
  rawResponse,
  upserted,
} from '../shared/route.ts';
import {
  getRequest,
  getResult,
  queueDescription,
  queueEntry,
  queueReceived,
  queueSettings,
  serializeDeclared,
  serializeQueue,
  serializeQueueEntry,
} from './queue.schemas.ts';
import { listCountedQueues, queueListQuery, serializeDescribed } from './queue-counts.ts';
import { queueRepairRoutes } from './queue-repair.routes.ts';
import { countQueueErrors, getMessages, queueErrorsQuery } from './queue-selection.ts';

const PATH = '/v1/queues/:queue';
const tag = 'Queues';
const errors = [...STORE_ERRORS, 'invalid_name', 'queue_not_found'] as const;

export const queueChangeBody: BodyDefinition<Fields> = parsedBody(
  queueSettings,
  { example: { max_length: 10_000 } },
  (body) => storedSpelling(QUEUE_ALIASES, requireChanges(body).fields),
);

export function changedQueueSettings(declared: Fields, changes: Fields): QueueSettings {
  accepted(checkFairnessUpdate(declared, changes));
  return accepted(parseQueueSettings({ ...declared, ...changes })).settings;
}

export const queueRoutes: readonly Route[] = [
  defineRoute({
    id: 'listQueues',
    method: 'GET',
    path: '/v1/queues',
    permission: 'authenticated',
    tag,
    summary: 'List queues',
    description:
      'Returns the names and settings of the queues that the caller may read or inspect. With `counts`, each item is the queue’s description, unless the queue is damaged, is being deleted, or has yet to apply its limits. Listing changes nothing; to count such a queue, describe it.',
    query: queueListQuery,
    response: cacheableJson('A page of queues.', () =>
      listOf(z.union([queueDescription(), queueEntry()])),
    ),
    errors: STORE_ERRORS,
    async handle({ principal, components, query }) {
      if (query.counts) return await listCountedQueues(components, principal, listOptions(query));
      const page = await listReadableQueues(components, principal, listOptions(query));
      return hideSettings(principal, serializePage(page, serializeQueueEntry));
    },
  }),
  defineRoute({
    id: 'declareQueue',
    method: 'PUT',
    path: PATH,
    permission: 'configure',
    tag,
    summary: 'Declare a queue',
    description:
      'Creates the queue if it is missing. If it exists with different settings, returns 409 `settings_mismatch`. Without a body, any existing settings are accepted. Queues and streams share one namespace. A dead-letter exchange also needs `read` on the queue and `write` on the exchange.',
    body: parsedBody(
      queueSettings,
      { optional: true, example: { delivery_limit: 5 } },
      (body) => body && accepted(parseQueueSettings(body.fields)).settings,
    ),
    response: upserted('queue', queueDescription),
    errors: [...STORE_ERRORS, ...SETTING_ERRORS, 'settings_mismatch', 'name_taken'],
    mayBeMissing: true,
    async handle({ principal, components, params, body: settings, request }) {
      const name = params.queue;
      // Only Varve creates queues with generated names, and keeping queues.
      if (!isKeepingName(name)) validName(parseStreamName(name), 'queue');
      await checkQueue(request, name, settings);
      const { created, description } = await declareQueue(components, name, {
        principal,
        settings,
      });
      if (created) request.warnings.addAll(await checkNewQueue(components, description));
      return { created, value: checkedQueue(request, principal, description) };
    },
  }),
  defineRoute({
    id: 'getQueue',
    method: 'GET',
    path: PATH,
    permission: 'read',
    tag,
    summary: 'Get a queue',
    description: 'Returns the settings and message counts. Does not count as use for `expires`.',
    response: cacheableJson('The queue.', queueDescription),
    errors,
    async handle({ principal, components, params }) {
      const queue = await describeQueue(components, params.queue);
      return await serializeDescribed(components, principal, queue);
    },
  }),
  defineRoute({
    id: 'getQueueRetention',
    method: 'GET',
    path: `${PATH}/retention`,
    permission: 'read',
    tag,
    summary: 'Check what keeps a queue’s storage',
    description:
      'Names the oldest unsettled message, with an `excess` if it keeps more than twice `max_length_bytes`, in more than two segments. Does not count as use for `expires`.',
    response: cacheableJson('That message, if there is one.', retentionState),
    errors,
    async handle({ components, params }) {
      return serializeRetentionState(await describeQueueRetention(components, params.queue));
    },
  }),
  defineRoute({
    id: 'changeQueue',
    method: 'PATCH',
    path: PATH,
    permission: 'configure',
    tag,
    summary: 'Update queue settings',
    description:
      'Sets the given fields; null restores a default. New limits apply to waiting messages before the response is sent.',
    query: changeQuery,
    body: queueChangeBody,
    response: json('The updated queue.', queueDescription),
    errors: [...errors, ...SETTING_ERRORS, 'settings_mismatch', 'would_remove'],
    example: { body: '{"max_length":10000}' },
    async handle({ principal, components, params, query, body, request }) {
      const check = basisCheck({ query, principal }, serializeDeclared);
      const change = (declared: Fields): QueueSettings => {
        const after = changedQueueSettings(declared, body);
        check(declared, after);
        return after;
      };
      const stored = (await components.catalog.load(params.queue))?.settings.queue;
      if (stored) await checkQueue(request, params.queue, change(stored.declared));
      await requireConsent({ components, principal, query }, async () => [
        await planQueueChange(components, params.queue, change),
      ]);
      const changed = await changeQueue(components, params.queue, { principal, change });
      request.warnings.addAll(
        pauseWarnings(groupSettingsOf(changed.definition), {
          before: [changed.before],
          showsCounts: permits(principal, 'read', params.queue),
          nowMs: components.clock.nowMs(),
        }),
      );
      return checkedQueue(request, principal, changed);
    },
  }),
  defineRoute({
    id: 'deleteQueue',
    method: 'DELETE',
    path: PATH,
    permission: 'configure',
    tag,
    summary: 'Delete a queue',
    description:
      'Deletes the queue with its messages, kept messages and bindings. Nothing is dead-lettered.',
    query: deleteQuery,
    response: noContent('The queue no longer exists.'),
    errors,
    example: { query: 'if_exists=true' },
    mayBeMissing: true,
    async handle({ components, params, query }) {
      if (!(await recordedQueueDeletion(components, params.queue)) && !query.if_exists)
        throw queueNotFound(params.queue);
    },
  }),
  defineRoute({
    id: 'publishToQueue',
    method: 'POST',
    path: `${PATH}/messages`,
    permission: 'write',
    tag,
    summary: 'Publish to a queue',
    description:
      'Stores all messages or none, and responds once they are durable. A full queue with `reject-publish` returns 409 `queue_full`. Formats, delays, idempotency keys and named publishers work as for streams.',
    query: () =>
      publishExchangeQuerySchema.extend({
        dead_letter: z.boolean().optional().meta({
          description:
            'If false, `reject-publish-dlx` does not dead-letter a refused request, so that you can send it again in parts.',
          default: true,
        }),
      }),
    headers: PUBLISH_HEADERS,
    body: PUBLISH_BODY,
    response: json('The messages were stored or recognized as duplicates.', publishResult),
    errors: [
      ...errors,
      'queue_full',
      'setting_not_supported',
      'publisher_fenced',
      'idempotency_key_reused',
      'message_too_large',
      'too_many_messages',
    ],
    example: {
      contentType: 'application/json',
      body: '{"messages":[{"json":{"resize":"a.png"}}]}',
    },
    handle: ({ principal, request, components, params: { queue }, query }) =>
      takeRoutedPublish(request, query, async (publish, built) => {
        refuse(publish.unlessDelayed);
        if (!isVerbatim(query))
          await checkDeduplication(components, { name: queue }, built.sentHeaders);
        const published = await publishToQueue(components, {
          queue,
          principal,
          deadLetters: query.dead_letter,
          ...publish,
        });
        const outcomes = [{ published }];
        warnSkipped(request.warnings, outcomes);
        warnOfQueueExpiry(request.warnings, published);
        warnOfDeduplication(request.warnings, built, { outcomes });
        return serializePublish(published);
      }),
  }),
  ...claimRoutes<{ readonly queue: StreamName }>({
    path: PATH,
    tag,
    errors,
    isQueue: true,
    operations: {
      receive: ['receiveFromQueue', 'Receive from a queue'],
      ack: ['acknowledgeInQueue', 'Acknowledge queue messages'],
      nack: ['rejectInQueue', 'Requeue or reject queue messages'],
      release: ['releaseInQueue', 'Release unstarted queue messages'],
      extend: ['extendInQueue', 'Extend a queue lease'],
      leave: ['leaveQueue', 'Leave a queue'],
    },
    exampleClaim: '71e6c80f24375657565717b3e9a0c1d5-1',
    receivedSchema: queueReceived,
    reference: ({ queue }) => ({ queue }),
    receive: receiveFromQueue,
    settle: (components, { queue }, settlement) => settleInQueue(components, queue, settlement),
    extend: (components, { queue }, extension) => extendInQueue(components, queue, extension),
    leave: (components, { queue }, request) => leaveQueue(components, queue, request),
  }),
  defineRoute({
    id: 'getFromQueue',
    method: 'POST',
    path: `${PATH}/get`,
    permission: 'read',
    admitsInspect: true,
    tag,
    summary: 'Peek at or remove messages',
    description:
      'Returns the next waiting messages without a lease, for inspection. Workers should use receive. `inspect` allows a peek.',
    query: receiveQuerySchema,
    body: jsonBody(getRequest, { optional: true, example: { max: 10, mode: 'peek' } }),
    response: rawResponse({ 200: describeJson('The messages, in delivery order.', getResult) }),
    errors: [...errors, 'message_too_large'],
    example: { body: '{"max":10,"mode":"peek"}' },
    async handle({ principal, components, params, query, body, request }) {
      if (body.mode === 'remove')
        await authorizeQueue(components, principal, { permission: 'read', name: params.queue });
      const result = await getMessages(components, params.queue, {
        body,
        isPassive: body.mode !== 'remove' && !permits(principal, 'read', params.queue),
        bytesMax: batchBytesMax(request),
        skipsLarge: request.ingress !== undefined,
      });
      const render = (base64: boolean) => {
        const writer = new ByteWriter();
        writer.ascii('{"messages":[');
        writeBatch(writer, result, { base64, parsed: query.body === 'parsed', isQueue: true });
        writer.ascii(`],"source_id":"${result.sourceId}",`);
        if (result.cursor !== undefined) writer.ascii(`"cursor":"${result.cursor}",`);
        writer.ascii(`"depth":${result.depth}}`);
        return writer.finish();
      };
      const bytes = render(query.body === 'base64');
      const fits = bytes.length <= (request.ingress?.responseBytesMax ?? bytes.length);
      return okResponse(fits ? bytes : render(true), responseHeaders(request, JSON_HEADERS));
    },
  }),
  defineRoute({
    id: 'countErrorsInQueue',
    method: 'GET',
    path: `${PATH}/errors`,
    permission: 'read',
    tag,
    summary: 'Count dead letters by error type',
    description: `Reads up to 20,000 waiting dead letters, for up to 5 s. Pass an \`error_type\` or a \`key\` to \`redrive\` or \`retry\` to select its messages. ${KEYED_RUN}`,
    query: queueErrorsQuery,
    response: json('The counts.', errorCounts),
    errors,
    handle: ({ principal, components, params, query }) =>
      countQueueErrors(components, params.queue, { query, reader: principal }),
  }),
  ...queueRepairRoutes,
];

/** The response to a declaration or an update. */
function checkedQueue(
  { warnings }: RouteRequest,
  principal: Principal,
  queue: QueueDescription,
): Json<typeof queueDescription> {
  const serialized = serializeQueue(queue);
  // The request's warnings replace those of the description.
  for (const { code, field, message } of serialized.warnings ?? [])
    warnings.add(code, field, message);
  return hideSettings(principal, serialized);
}
