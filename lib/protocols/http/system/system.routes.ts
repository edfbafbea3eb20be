/** Health checks, metrics and caller identity. None of them exposes messages (SPEC A8). */

import * as z from 'zod';
import { GRANTS, grantsOf } from '../../../core/access/permission.ts';
import { describeDisk } from '../../../services/disk/describe-disk.ts';
import { checkReady, showOverview } from '../../../services/streams/describe-stream.ts';
import { EXPOSITION_TYPE } from '../../../system/prometheus-meter.ts';
import { authenticate } from '../access/guard.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { lazy } from '../schemas/lazy.ts';
import { timeValue } from '../schemas/log-values.ts';
import { okResponse, responseHeaders } from '../shared/response.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, json, rawResponse } from '../shared/route.ts';
import { layoutJson } from './layout-json.ts';

const exposition = lazy(() => z.string().describe('Families of metrics, named `varve_…`.'));

const overview = lazy(() =>
  z.object({
    version: z.string().describe('The service version.'),
    started_at: timeValue('Start time'),
    store: z.enum(['embedded', 'aws']).describe('The storage backend.'),
    streams: z.object({
      count: z.int().min(0).describe('Number of streams, counted up to 1000.'),
      has_more: z.boolean().describe('True if the count was cut off.'),
    }),
    connections: z.int().min(0).describe('Open connections, including this one.'),
    layout: z
      .object({
        version: z.int().describe('The layout of the table. Builds that do not support it stop.'),
        writable: z.int().describe('The newest layout whose features work now.'),
        supported: z
          .int()
          .describe('The layout of this build. Run `varve upgrade` if it is above `writable`.'),
        writable_at: timeValue('End of an upgrade’s wait for older builds').nullable(),
      })
      .optional()
      .describe('Present on the `aws` store.'),
  }),
);

export const disk = lazy(() =>
  z.object({
    refuses_publishes: z
      .boolean()
      .describe('True while the latest publish that was refused for lack of space would still be.'),
    free_bytes: z.int().min(0).optional().describe('Present for a data folder.'),
    refused_bytes: z
      .int()
      .min(0)
      .optional()
      .describe('The size of that publish, if small ones still fit.'),
    needed_bytes: z
      .int()
      .min(0)
      .describe(
        'A generous estimate of the space to free or add, so that waiting dead letters and publishes fit.',
      ),
    dead_letters: z.int().min(0).describe('The dead letters that wait for space.'),
    complete: z
      .boolean()
      .describe('False if they could not all be measured in 2 s, so both figures may be too low.'),
  }),
);

const whoami = lazy(() =>
  z.object({
    principal: z
      .enum(['anyone', 'anonymous', 'token', 'user'])
      .describe(
        '`anyone`: the service has no authentication. `anonymous`: the request has no credentials.',
      ),
    permissions: z
      .array(z.enum(GRANTS))
      .describe('Tags, and the permissions held on at least one name.'),
    subject: z
      .string()
      .optional()
      .describe('The user’s name, or the token’s `sub`, `client_id` or `azp`.'),
    scopes: z.array(z.string()).optional().describe('The scopes in effect, without their prefix.'),
    scope_notes: z
      .array(z.object({ scope: z.string(), note: z.string() }))
      .optional()
      .describe('What each scope with a routing-key part grants, or why it grants nothing.'),
    expires_at: timeValue('Token expiry').optional(),
    login_methods: z
      .array(z.enum(['token', 'password']))
      .optional()
      .describe('For `anonymous`: the credentials that the service accepts.'),
  }),
);

export const systemRoutes: readonly Route[] = [
  defineRoute({
    id: 'getLive',
    method: 'GET',
    path: '/health/live',
    permission: 'open',
    tag: 'Service',
    summary: 'Check liveness',
    description: 'Does not access the store.',
    ignoresQuery: true,
    response: json('The process is running.', () => z.object({ status: z.literal('live') })),
    handle: () => ({ status: 'live' as const }),
  }),
  defineRoute({
    id: 'getReady',
    method: 'GET',
    path: '/health/ready',
    permission: 'open',
    tag: 'Service',
    summary: 'Check readiness',
    description:
      'Reads from the store, and returns 503 if that fails or the disk fails every write.',
    ignoresQuery: true,
    response: json('The service is ready.', () => z.object({ status: z.literal('ready') })),
    errors: STORE_ERRORS,
    async handle({ components }) {
      await checkReady(components);
      return { status: 'ready' as const };
    },
  }),
  defineRoute({
    id: 'getMetrics',
    method: 'GET',
    path: '/metrics',
    permission: 'monitoring',
    tag: 'Service',
    summary: 'Get metrics',
    description:
      'Returns metrics in the Prometheus text format. Counters reset when the process restarts. Only group gauges have a stream label.',
    ignoresQuery: true,
    response: rawResponse({
      200: { description: 'Current values.', content: { 'text/plain': { schema: exposition } } },
    }),
    async handle({ components, request }) {
      const { about, telemetry, turns, metrics, requestId, extraHeaders } = request;
      const pricing = about.store === 'aws' ? 'charged' : 'free';
      await metrics.groups.refresh({ components, telemetry, pricing, takeTurn: turns.pages.take });
      // No Server-Timing: only some scrapes access the store.
      const headers = responseHeaders(
        { requestId, extraHeaders },
        { 'content-type': EXPOSITION_TYPE },
      );
      return okResponse(metrics.exposition(), headers);
    },
  }),
  defineRoute({
    id: 'getOverview',
    method: 'GET',
    path: '/v1/overview',
    permission: 'monitoring',
    tag: 'Service',
    summary: 'Get a service overview',
    description: 'Returns the version, store type, table layout, and stream and connection counts.',
    response: json('The overview.', overview),
    errors: STORE_ERRORS,
    async handle({ components, request: { about, metrics } }) {
      const [{ streams }, layout] = await Promise.all([
        showOverview(components),
        components.layout.state(),
      ]);
      return {
        version: about.version,
        started_at: about.startedMs,
        store: about.store,
        streams: { count: streams.count, has_more: streams.hasMore },
        connections: metrics.connections.value(),
        ...(layout && { layout: layoutJson(layout) }),
      };
    },
  }),
  defineRoute({
    id: 'getDisk',
    method: 'GET',
    path: '/v1/disk',
    permission: 'authenticated',
    tag: 'Service',
    summary: 'Check for a full disk',
    description:
      'Says whether the server refuses publishes for lack of space, and how much it needs. A store without a disk never does.',
    response: json('The state of the disk.', disk),
    async handle({ components, request: { turns } }) {
      const state = await describeDisk(components, turns.pages.take);
      return {
        refuses_publishes: state.refusesPublishes,
        ...(state.freeBytes !== undefined && { free_bytes: state.freeBytes }),
        ...(state.refusedBytes !== undefined && { refused_bytes: state.refusedBytes }),
        needed_bytes: state.neededBytes,
        dead_letters: state.deadLetters,
        complete: state.isComplete,
      };
    },
  }),
  defineRoute({
    id: 'getStore',
    method: 'GET',
    path: '/v1/store',
    permission: 'authenticated',
    tag: 'Service',
    summary: 'Identify the store',
    description:
      'Tells this service’s data from that of unrelated services. A backup, a restored table and a clone have the `id` of their original, and another `copy_id`.',
    response: json('The store.', () =>
      z.object({
        id: z
          .string()
          .describe(
            'It never changes, but a table from before 0.6.0 has an empty one until its maintenance has run.',
          ),
        copy_id: z
          .string()
          .describe(
            'Differs in each restored folder or table, clone and served backup. A service of 0.12.0 omits it.',
          ),
      }),
    ),
    errors: STORE_ERRORS,
    handle: async ({ components: { catalog } }) => ({
      id: await catalog.storeId(),
      copy_id: await catalog.copyId(),
    }),
  }),
  defineRoute({
    id: 'getWhoami',
    method: 'GET',
    path: '/v1/whoami',
    permission: 'open',
    tag: 'Service',
    summary: 'Identify the caller',
    description: 'Returns the caller’s identity and permissions.',
    response: cacheableJson('The caller.', whoami),
    async handle({ request }) {
      const { principal } = await authenticate(request);
      const isUser = principal.kind === 'token' && principal.isUser;
      return {
        principal: isUser ? ('user' as const) : principal.kind,
        permissions: grantsOf(principal),
        ...(principal.kind === 'token' && {
          subject: principal.subject,
          scopes: principal.scopes,
          ...(principal.scopeNotes.length > 0 && { scope_notes: principal.scopeNotes }),
          ...(!isUser && { expires_at: Math.floor(principal.expiresMs) }),
        }),
        ...(principal.kind === 'anonymous' && {
          login_methods: request.access?.authenticator.methods,
        }),
      };
    },
  }),
];
