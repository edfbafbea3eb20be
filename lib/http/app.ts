/** The HTTP application: the route table, and the responses for unknown paths and methods. */

import { type Context, Hono } from 'hono';
import { ANONYMOUS, ANYONE } from '../core/access/permission.ts';
import { LogError } from '../services/shared/log-error.ts';
import { parseTraceparent } from '../wire/trace-context.ts';
import type { PlainRequest } from './body/read-body.ts';
import { consumerRoutes } from './consumers/consumers.routes.ts';
import { delayedRoutes } from './delayed/delayed.routes.ts';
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
import { scheduleRoutes } from './schedules/schedules.routes.ts';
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
import { emptyResponse } from './shared/response.ts';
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
  ...scheduleRoutes,
  ...policyRoutes,
  ...definitionRoutes,
  ...systemRoutes,
  ...descriptionRoutes(() => ROUTES),
];

interface Connection {
  /** The raw path. `request.url` has its dot segments resolved. */
  readonly target: string | undefined;
  readonly address: string | undefined;
}

export interface App {
  fetch(
    request: PlainRequest,
    connection?: Connection,
    ingress?: Ingress,
  ): Promise<Response> | Response;
}

interface AppEnv {
  Bindings: {
    readonly options: HttpOptions;
    readonly connection?: Connection | undefined;
    readonly ingress?: Ingress | undefined;
  };
}

type AppContext = Context<AppEnv>;
type Handler = (request: RouteRequest) => Promise<Response> | Response;

/** Compiled once per process. Each request brings the options of its application. */
let router: Hono<AppEnv> | undefined;

export function createApp(options: HttpOptions): App {
  router ??= createRouter();
  const { fetch } = router;
  return {
    // The router reads only the method and the URL.
    fetch: (request, connection, ingress) =>
      fetch(request as Request, { options, connection, ingress }),
  };
}

function createRouter(): Hono<AppEnv> {
  const hono = new Hono<AppEnv>();
  for (const route of ROUTES) {
    hono.on(route.method, route.path, counted(pathTemplate(route.path), route.run));
  }
  // Hono runs a lone match directly, and several as a chain of middleware.
  let fallback: Hono<AppEnv> | undefined;
  hono.notFound(({ req, env }) => {
    fallback ??= createFallback();
    return fallback.fetch(req.raw, env);
  });
  return hono.onError(failed);
}

/** Serves the requests that match no route of the API. */
function createFallback(): Hono<AppEnv> {
  const hono = new Hono<AppEnv>();
  for (const path of new Set(ROUTES.map((route) => route.path))) {
    const allow = allowed(path);
    hono.all(
      path,
      counted(pathTemplate(path), (request) => otherMethod(request, allow)),
    );
  }
  // Another product's API, so the OpenAPI document leaves it out.
  hono.all(MANAGEMENT_PATH, counted(MANAGEMENT_PATH, managementResponse));
  // The console is not part of the API: to programs, `/` is an unknown route.
  hono.get(
    '/',
    counted(NO_ROUTE, (request) =>
      accepts(request.raw.headers.get('accept'), 'text/html')
        ? consoleResponse(request)
        : noRoute(request),
    ),
  );
  hono.notFound(counted(NO_ROUTE, noRoute));
  return hono.onError(failed);
}

function failed(error: Error, context: AppContext): Promise<Response> {
  return counted(NO_ROUTE, (request) => problemResponse(error, request))(context);
}

/** Wraps a handler with request metrics. */
function counted(template: string, handle: Handler) {
  return async (context: AppContext): Promise<Response> => {
    const request = routeRequest(context);
    const { inFlight, route } = request.metrics;
    inFlight.add(1);
    try {
      const response = await handle(request);
      route(template).record(request.raw.method, response.status, request.timing.headMs());
      return response;
    } finally {
      inFlight.add(-1);
    }
  };
}

function routeRequest(context: AppContext): RouteRequest {
  const { raw } = context.req;
  const { options, connection, ingress } = context.env;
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
    principal: options.access ? ANONYMOUS : ANYONE,
    ingress,
    insecure: options.insecure || options.access !== undefined || ingress?.authenticated === true,
    requestId: requestIdFrom(raw.headers.get('x-request-id'), options),
    timing,
    trace,
    warnings: new Warnings(),
    extraHeaders: !(trace || ingress)
      ? cors
      : {
          ...cors,
          ...(trace && { traceparent: trace.traceparent }),
          ...(ingress && { 'varve-wait-billed': 'true' }),
        },
    param: (name) => context.req.param(name) ?? '',
  };
}

function allowed(path: string): string {
  const methods: string[] = ROUTES.filter((route) => route.path === path).map(
    ({ method }) => method,
  );
  return [...methods, ...(methods.includes('GET') ? ['HEAD'] : []), 'OPTIONS'].join(', ');
}

function otherMethod(request: RouteRequest, allow: string): Response {
  return guarded(request, () => {
    if (request.raw.method === 'OPTIONS') {
      const preflight = request.crossOrigin.preflightHeaders(request.raw.headers, allow);
      return emptyResponse(request, { allow, ...preflight });
    }

    const problem = new LogError(
      `method ${request.raw.method} is not allowed on this path; use ${allow}`,
      {
        code: 'method_not_allowed',
        details: { allow },
      },
    );
    const response = problemResponse(problem, request);
    response.headers.set('allow', allow);
    return response;
  });
}

function noRoute(request: RouteRequest): Response {
  return guarded(request, () => {
    rejectEmptyName(request.raw.url);
    throw new LogError(`no such route; ${routeHint(new URL(request.raw.url).pathname)}`, {
      code: 'not_found',
    });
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

function guarded(request: RouteRequest, handle: () => Response): Response {
  try {
    checkRequest(request);
    return handle();
  } catch (error) {
    return problemResponse(error, request);
  }
}

function routeHint(path: string): string {
  if (path.startsWith('/v1/v1/')) return 'remove /v1 from the base URL';

  return 'see /v1/docs, and percent-encode names in the path';
}
