/** The HTTP application: the route table, and the responses for unknown paths and methods. */

import { HonoRequest } from 'hono/request';
import { METHOD_NAME_ALL, type Result, type Router } from 'hono/router';
import { RegExpRouter } from 'hono/router/reg-exp-router';
import { TrieRouter } from 'hono/router/trie-router';
import { getPath } from 'hono/utils/url';
import { ANONYMOUS, ANYONE } from '../../core/access/permission.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { parseTraceparent } from '../../wire/trace-context.ts';
import type { PlainRequest } from './body/read-body.ts';
import { consumerRoutes } from './consumers/consumers.routes.ts';
import { delayedRoutes } from './delayed/delayed.routes.ts';
import { selectionRoutes } from './delayed/selection.routes.ts';
import { bindingRoutes } from './exchanges/bindings.routes.ts';
import { exchangePublishRoute } from './exchanges/exchange-publish.routes.ts';
import { exchangeRoutes } from './exchanges/exchanges.routes.ts';
import { streamGroupRoutes } from './groups/stream-groups.routes.ts';
import { superGroupRoutes } from './groups/super-groups.routes.ts';
import { traceRoute } from './groups/trace.routes.ts';
import { MANAGEMENT_PATH, managementResponse } from './management/management-api.ts';
import { pathTemplate } from './openapi/parameters.ts';
import { definitionRoutes } from './policies/definitions.routes.ts';
import { policyRoutes } from './policies/policies.routes.ts';
import { publisherRoutes, publishRoute } from './publish/publish.routes.ts';
import { pushRoutes } from './push/push.routes.ts';
import { queueRoutes } from './queues/queues.routes.ts';
import { readRoutes } from './read/read.routes.ts';
import { readPlanRoute } from './read/read-plan.routes.ts';
import { previewRoutes } from './removals/preview.routes.ts';
import { scheduleRoutes } from './schedules/schedules.routes.ts';
import { lazy } from './schemas/lazy.ts';
import { retentionRoutes } from './segments/segments.routes.ts';
import { problemResponse } from './shared/problem.ts';
import {
  checkRequest,
  type HttpOptions,
  type Ingress,
  type RouteRequest,
  requestIdFrom,
} from './shared/request.ts';
import { RequestTiming, timedComponents } from './shared/request-timing.ts';
import { emptyResponse, type PlainResponse } from './shared/response.ts';
import type { Route } from './shared/route.ts';
import { Warnings } from './shared/warnings.ts';
import { fencingTokenRoutes, streamRoutes } from './streams/streams.routes.ts';
import {
  superStreamPublishRoute,
  superStreamRoutes,
} from './super-streams/super-streams.routes.ts';
import { accepts, consoleResponse } from './system/console-response.ts';
import { descriptionRoutes } from './system/description.routes.ts';
import { NO_ROUTE } from './system/http-metrics.ts';
import { systemRoutes } from './system/system.routes.ts';

export const ROUTES: readonly Route[] = [
  publishRoute,
  ...readRoutes,
  readPlanRoute,
  ...streamRoutes,
  ...retentionRoutes,
  ...fencingTokenRoutes,
  ...publisherRoutes,
  ...consumerRoutes,
  ...streamGroupRoutes,
  traceRoute,
  ...queueRoutes,
  ...pushRoutes,
  ...exchangeRoutes,
  ...bindingRoutes,
  exchangePublishRoute,
  ...superStreamRoutes,
  superStreamPublishRoute,
  ...superGroupRoutes,
  ...delayedRoutes,
  ...selectionRoutes,
  ...scheduleRoutes,
  ...policyRoutes,
  ...definitionRoutes,
  ...previewRoutes,
  ...systemRoutes,
  ...descriptionRoutes(() => ROUTES),
];

interface Connection {
  /** The raw path. `request.url` has its dot segments resolved. */
  readonly target: string | undefined;
  readonly address: string | undefined;
  readonly httpVersion?: string;
}

export interface App {
  handle(request: PlainRequest, connection?: Connection, ingress?: Ingress): Promise<PlainResponse>;
}

interface Endpoint {
  /** The route's label in metrics. */
  readonly template: string;
  run(request: RouteRequest): Promise<PlainResponse> | PlainResponse;
}

export function createApp(options: HttpOptions): App {
  // Spares the first publish or receive the compilation of its routes.
  API_ROUTERS.get('POST')?.().match('POST', '/');
  return {
    async handle(raw, connection, ingress) {
      const { inFlight, route } = options.metrics;
      const { endpoint, param } = match(raw);
      const request = routeRequest(options, { raw, param, connection, ingress });
      let response: PlainResponse;
      inFlight.add(1);
      try {
        response = await endpoint.run(request);
      } catch (error) {
        response = problemResponse(error, request);
      } finally {
        inFlight.add(-1);
      }
      const { status, headers } = response;
      route(endpoint.template).record(raw.method, status, request.timing.headMs());
      return raw.method === 'HEAD' ? { status, headers } : response;
    },
  };
}

function match(raw: PlainRequest): Pick<RouteRequest, 'param'> & { readonly endpoint: Endpoint } {
  // Hono reads only the URL of the request.
  const path = getPath(raw as Request);
  const method = raw.method === 'HEAD' ? 'GET' : raw.method;
  let result = API_ROUTERS.get(method)?.().match(method, path);
  if (!result?.[0].length) result = fallbackRouter().match(method, path);
  const matched = new HonoRequest(raw as Request, path, result as Result<never>);
  return {
    endpoint: result[0][0]?.[0] ?? { template: NO_ROUTE, run: noRoute },
    param: (name) => matched.param(name) ?? '',
  };
}

/** One for each method, because a router compiles all of its routes at its first match. */
const API_ROUTERS = new Map(
  [...Map.groupBy(ROUTES, ({ method }): string => method)].map(([method, routes]) => [
    method,
    lazy(() => routerOf(routes)),
  ]),
);

function routerOf(routes: readonly Route[]): Router<Endpoint> {
  const router = new RegExpRouter<Endpoint>();
  for (const { method, path, run } of routes)
    router.add(method, path, { template: pathTemplate(path), run });
  return router;
}

/** Serves the requests that match no route of the API. */
const fallbackRouter = lazy((): Router<Endpoint> => {
  const router = new TrieRouter<Endpoint>();
  for (const path of new Set(ROUTES.map((route) => route.path))) {
    const allow = allowed(path);
    router.add(METHOD_NAME_ALL, path, {
      template: pathTemplate(path),
      run: (request) => otherMethod(request, path, allow),
    });
  }
  // Another product's API, so the OpenAPI document leaves it out.
  router.add(METHOD_NAME_ALL, MANAGEMENT_PATH, {
    template: MANAGEMENT_PATH,
    run: managementResponse,
  });
  // The console is not part of the API: to programs, `/` is an unknown route.
  router.add('GET', '/', {
    template: NO_ROUTE,
    run: (request) =>
      accepts(request.raw.headers.get('accept'), 'text/html')
        ? consoleResponse(request)
        : noRoute(request),
  });
  return router;
});

interface MatchedRequest extends Pick<RouteRequest, 'raw' | 'param' | 'ingress'> {
  readonly connection: Connection | undefined;
}

function routeRequest(
  options: HttpOptions,
  { raw, param, connection, ingress }: MatchedRequest,
): RouteRequest {
  const { components, crossOrigin } = options;
  const timing = new RequestTiming(components.clock);
  const trace = parseTraceparent(raw.headers.get('traceparent'));
  const cors = crossOrigin.responseHeaders(raw.headers.get('origin'));
  // Spreading the options and then adding fields would be several times slower.
  return {
    telemetry: options.telemetry,
    bodies: options.bodies,
    metrics: options.metrics,
    about: options.about,
    vhost: options.vhost,
    access: options.access,
    rateLimiter: options.rateLimiter,
    unsent: options.unsent,
    turns: options.turns,
    closing: options.closing,
    crossOrigin,
    components: timedComponents(components, timing),
    raw,
    target: connection?.target,
    address: connection?.address,
    httpVersion: connection?.httpVersion,
    principal: options.access ? ANONYMOUS : ANYONE,
    ingress,
    insecure: options.insecure || options.access !== undefined || ingress?.authenticated === true,
    requestId: requestIdFrom(raw.headers.get('x-request-id'), options),
    timing,
    trace,
    warnings: new Warnings(),
    audited: {},
    extraHeaders: !(trace || ingress)
      ? cors
      : {
          ...cors,
          ...(trace && { traceparent: trace.traceparent }),
          ...(ingress && { 'varve-wait-billed': 'true' }),
        },
    param,
  };
}

function allowed(path: string): string {
  const methods: string[] = ROUTES.filter((route) => route.path === path).map(
    ({ method }) => method,
  );
  return [...methods, ...(methods.includes('GET') ? ['HEAD'] : []), 'OPTIONS'].join(', ');
}

function otherMethod(request: RouteRequest, path: string, allow: string): PlainResponse {
  checkRequest(request);
  if (request.raw.method === 'OPTIONS') {
    const preflight = request.crossOrigin.preflightHeaders(request.raw.headers, allow);
    return emptyResponse(request, { allow, ...preflight });
  }

  const hint = request.raw.method === 'POST' ? postHint(path) : '';
  const problem = new LogError(
    `method ${request.raw.method} is not allowed on this path; use ${allow}${hint}`,
    {
      code: 'method_not_allowed',
      details: { allow },
    },
  );
  const response = problemResponse(problem, request);
  return { ...response, headers: { ...response.headers, allow } };
}

/** Other APIs create by a POST to the list, and publish by a POST to the resource. */
function postHint(path: string): string {
  for (const route of ROUTES) {
    const rest = route.path.startsWith(path) ? route.path.slice(path.length) : '';
    if (route.permission === 'write' && /^\/\w+$/.test(rest))
      return `. To publish, POST ${pathTemplate(route.path)}`;
    if (route.method === 'PUT' && /^\/:\w+$/.test(rest))
      return `. To create one, PUT ${pathTemplate(route.path)}`;
  }
  return '';
}

function noRoute(request: RouteRequest): PlainResponse {
  checkRequest(request);
  rejectEmptyName(request.raw.url);
  throw new LogError(`no such route; ${routeHint(new URL(request.raw.url).pathname)}`, {
    code: 'not_found',
  });
}

/** Reports an empty name as invalid instead of as an unknown route (SPEC P9). */
function rejectEmptyName(url: string): void {
  const kind = /^\/v1\/(stream|queue|exchange)s\/(?:\/|$)/.exec(new URL(url).pathname)?.[1];
  if (kind === undefined) return;
  throw new LogError(`the ${kind} name is empty; use 1 to 255 bytes`, {
    code: 'invalid_name',
    details: { field: kind },
  });
}

function routeHint(path: string): string {
  if (path.startsWith('/v1/v1/')) return 'remove /v1 from the base URL';

  return 'see /v1/docs, and percent-encode names in the path';
}
