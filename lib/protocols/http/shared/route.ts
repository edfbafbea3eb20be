/**
 * `defineRoute` keeps a route's path, permission, schemas, documentation and handler together. Errors take
 * precedence in the order of SPEC P11: origin, permission, existence, validity.
 */

import type * as z from 'zod';
import type { Permission, Principal } from '../../../core/access/permission.ts';
import { isResourceGrant } from '../../../core/access/permission.ts';
import { parseQueueName, parseQueueReference } from '../../../core/log/ids.ts';
import {
  authorize,
  authorizeQueue,
  authorizeViewer,
  type ViewExtent,
} from '../../../services/access/authorize.ts';
import { authorizeOwner, usesEveryQueue } from '../../../services/access/exclusive-queues.ts';
import type { Components } from '../../../services/components.ts';
import { removeIfOrphaned } from '../../../services/dead-letters/keeping-queues.ts';
import { auditRequest, authenticate, enforceRateLimit, withCaller } from '../access/guard.ts';
import type { DescribedResponse, Operation, Schema } from '../openapi/operation.ts';
import { BODY_ERRORS, IF_NONE_MATCH, NOT_MODIFIED } from '../openapi/operation.ts';
import type { Json } from '../schemas/lazy.ts';
import { lazy } from '../schemas/lazy.ts';
import type { BodyDefinition } from './control-body.ts';
import { noFields } from './control-body.ts';
import { reportedError } from './not-found.ts';
import { refuseOptionHeaders } from './option-headers.ts';
import type { PathParams } from './path-parameters.ts';
import { parametersOf } from './path-parameters.ts';
import { problemResponse } from './problem.ts';
import { parseQuery } from './query.ts';
import type { RouteRequest } from './request.ts';
import { checkRequest } from './request.ts';
import {
  createEntity,
  emptyResponse,
  entityResponse,
  JSON_HEADERS,
  type PlainResponse,
  responseHeaders,
  stringify,
} from './response.ts';
export interface Route {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  readonly path: string;
  /** `configure`, `write` and `read` are checked against the first resource in the path. */
  readonly permission: Permission;
  readonly operation: Operation;
  run(request: RouteRequest): Promise<PlainResponse>;
}

type ParamNames<Path extends string> = Path extends `${string}:${infer Name}/${infer Rest}`
  ? Name | ParamNames<Rest>
  : Path extends `${string}:${infer Name}`
    ? Name
    : never;

/** Route factories build their paths at run time, so they see every parameter. */
type ParamsOf<Path extends string> = string extends Path
  ? PathParams
  : Pick<PathParams, ParamNames<Path> & keyof PathParams>;

interface RouteInput<Params, Query, Body> {
  readonly params: Params;
  readonly query: Query;
  readonly body: Body;
  readonly components: Components;
  readonly principal: Principal;
  readonly request: RouteRequest;
}

interface RouteDefinition<Path extends string, Query extends z.ZodObject, Body, Result>
  extends Pick<Route, 'method' | 'permission'>,
    Pick<Operation, 'id' | 'tag' | 'summary' | 'description' | 'headers'>,
    Partial<Pick<Operation, 'errors' | 'example'>> {
  /** Each `:name` is a key of `PATH_PARAMETERS`. */
  readonly path: Path;
  /** Without a schema, any query parameter is rejected. */
  readonly query?: () => Query;
  /** For probes and scrapers, which may add parameters of their own. */
  readonly ignoresQuery?: true;
  /** Admits a caller who lacks `permission` on the resource. */
  readonly alsoAdmits?: (principal: Principal, name: string) => boolean;
  /** Admits a caller who has `view` on the resource instead of `read`. */
  readonly admitsView?: ViewExtent;
  /** A `GET` that needs `read` always admits `inspect`. This admits it to another route, whose handler must then change nothing. */
  readonly admitsInspect?: true;
  /** Audits the route although its permission is not an administrative one. */
  readonly administrative?: true;
  readonly body?: BodyDefinition<Body>;
  readonly response: ResponseDefinition<Result>;
  /** The last resource in the path need not exist, so an invalid request gets 400 rather than 404. */
  readonly mayBeMissing?: true | ((request: RouteRequest) => boolean);
  handle(
    input: RouteInput<ParamsOf<Path>, z.output<Query>, Body>,
  ): Promise<NoInfer<Result>> | NoInfer<Result>;
}

export function defineRoute<Path extends string, Query extends z.ZodObject, Body, Result>(
  definition: RouteDefinition<Path, Query, Body, Result>,
): Route {
  const { method, path, permission, body, response, ignoresQuery } = definition;
  const { id, tag, summary, description, headers = [], errors = [], example = {} } = definition;
  const parameters = parametersOf(path);
  const query = definition.query && lazy(definition.query);
  const queryOf = (url: string) =>
    parseQuery<z.ZodObject>(url, (query ?? noFields)()) as z.output<Query>;
  const emptyQuery = lazy(() => Object.freeze(queryOf('')) as z.output<Query>);
  const checksHeaders = permission === 'write' || permission === 'read';

  async function handle(request: RouteRequest): Promise<PlainResponse> {
    const { url } = request.raw;
    const params: Record<string, unknown> = {};
    for (const [name, { parse }] of parameters) params[name] = parse(request.param(name), name);
    const parsedQuery = ignoresQuery || !url.includes('?') ? emptyQuery() : queryOf(url);
    if (checksHeaders)
      refuseOptionHeaders(request, {
        isPublish: permission === 'write',
        parameters: query?.().shape ?? {},
        query: parsedQuery,
      });
    const reading = body?.read(request);
    const result = await definition.handle({
      params: params as ParamsOf<Path>,
      query: parsedQuery,
      body: (reading instanceof Promise ? await reading : reading) as Body,
      components: request.components,
      principal: request.principal,
      request,
    });
    return response.send(request, result);
  }

  return {
    method,
    path,
    permission,
    operation: {
      id,
      tag,
      summary,
      description,
      example,
      ...(query && { query }),
      ...(body?.described && { body: body.described }),
      headers: 304 in response.described ? [...headers, IF_NONE_MATCH] : headers,
      responses: response.described,
      errors: body ? [...BODY_ERRORS, ...errors] : errors,
    },
    run: guarded(definition, handle),
  };
}

type Guards = Pick<
  RouteDefinition<string, z.ZodObject, unknown, unknown>,
  | 'id'
  | 'method'
  | 'path'
  | 'permission'
  | 'alsoAdmits'
  | 'admitsView'
  | 'admitsInspect'
  | 'administrative'
  | 'mayBeMissing'
>;

/** Adds access control, auditing and error responses to a handler. */
function guarded(
  {
    id: operation,
    method,
    path,
    permission,
    alsoAdmits,
    admitsView,
    admitsInspect = method === 'GET' || undefined,
    administrative,
    mayBeMissing,
  }: Guards,
  handle: Route['run'],
): Route['run'] {
  const parameters = parametersOf(path);
  const resource = parameters.find(([, { isResource }]) => isResource)?.[0];
  if (isResourceGrant(permission) && resource === undefined) {
    throw new Error(`${operation}: the ${permission} permission needs a resource in the path`);
  }
  const needed = permission === 'read' && admitsInspect ? 'inspect' : permission;
  const isAdministrative =
    administrative ?? (method !== 'GET' && ADMINISTRATIVE.includes(permission));
  return async (unverified) => {
    let request = unverified;
    try {
      checkRequest(request);
      if (permission !== 'open') {
        request = await authenticate(request);
        enforceRateLimit(request);
        if (request.principal.kind !== 'anyone')
          await admit(request, resource && request.param(resource));
      }
    } catch (error) {
      // No existence check here: it would tell an unauthorized caller which names exist.
      return fail(request, error);
    }
    try {
      await hideEarlierKept(request, resource);
      const response = await handle(withCaller(request));
      auditRequest(request, { operation, isAdministrative, status: response.status });
      return response;
    } catch (error) {
      const isOptional = mayBeMissing === true || mayBeMissing?.(request);
      const required = isOptional ? parameters.slice(0, -1) : parameters;
      return fail(request, await reportedError(error, required, request));
    }
  };

  async function admit(request: RouteRequest, name?: string): Promise<void> {
    const { principal, components } = request;
    if (name !== undefined && admitsView) authorizeViewer(principal, name, admitsView);
    else if (name === undefined) authorizeUnnamed(principal);
    else if (!alsoAdmits?.(principal, name)) await authorizeNamed(request, name);
    if (resource !== 'queue' || permission === 'write' || usesEveryQueue(principal)) return;
    const queue = parseQueueName(name ?? '');
    if (queue.kind === 'ok') await authorizeOwner(components, principal, queue.name);
  }

  function authorizeUnnamed(principal: Principal): void {
    if (!alsoAdmits?.(principal, '')) authorize(principal, permission);
  }

  async function authorizeNamed(
    { principal, components }: RouteRequest,
    name: string,
  ): Promise<void> {
    if (resource === 'queue')
      await authorizeQueue(components, principal, { permission: needed, name });
    else authorize(principal, needed, name);
  }

  function fail(request: RouteRequest, error: unknown): PlainResponse {
    const response = problemResponse(error, request);
    auditRequest(request, { operation, isAdministrative, status: response.status, error });
    return response;
  }
}

/** The messages that a deleted source kept must not be shown for a later source of its name (SPEC DL22). */
async function hideEarlierKept(request: RouteRequest, resource: string | undefined): Promise<void> {
  if (resource !== 'queue') return;
  const queue = parseQueueReference(request.param(resource));
  if (queue.kind === 'ok') await removeIfOrphaned(request.components, queue.name);
}

const ADMINISTRATIVE: readonly Permission[] = ['configure', 'policymaker', 'administrator'];

/** Documents a route's successful responses and fixes the type that its handler returns. */
interface ResponseDefinition<Result> {
  readonly described: Operation['responses'];
  send(request: RouteRequest, result: Result): PlainResponse;
}

export function describeJson(description: string, schema: Schema): DescribedResponse {
  return { description, content: { 'application/json': { schema: lazy(schema) } } };
}

function sendJson(request: RouteRequest, value: unknown, status = 200): PlainResponse {
  const warnings = request.warnings.fields;
  const body = stringify(warnings ? Object.assign({}, value, warnings) : value);
  return { status, headers: responseHeaders(request, JSON_HEADERS), body };
}

export function json<Make extends Schema>(
  description: string,
  schema: Make,
): ResponseDefinition<Json<Make>> {
  return { described: { 200: describeJson(description, schema) }, send: sendJson };
}

/** JSON with an `ETag`. Only the caller may cache it, and must revalidate before each use. */
export function cacheableJson<Make extends Schema>(
  description: string,
  schema: Make,
): ResponseDefinition<Json<Make>> {
  const headers = { ...JSON_HEADERS, 'cache-control': 'private, no-cache' };
  return {
    described: {
      200: { ...describeJson(description, schema), headers: ['ETag'] },
      304: NOT_MODIFIED,
    },
    send: (request, value) => entityResponse(request, createEntity(stringify(value), headers)),
  };
}

/** 201 if the handler created the resource, otherwise 200. */
export function upserted<Make extends Schema>(
  noun: string,
  schema: Make,
): ResponseDefinition<{ readonly created: boolean; readonly value: Json<Make> }> {
  return {
    described: {
      200: describeJson(`The ${noun} already existed.`, schema),
      201: describeJson(`The ${noun} was created.`, schema),
    },
    send: (request, { created, value }) => sendJson(request, value, created ? 201 : 200),
  };
}

export function noContent(description: string): ResponseDefinition<void> {
  return { described: { 204: { description } }, send: (request) => emptyResponse(request) };
}

/** 204, or 200 if there are warnings, which need a body. */
export function noContentOrWarnings(description: string, schema: Schema): ResponseDefinition<void> {
  return {
    described: {
      200: describeJson(`${description} There are warnings.`, schema),
      204: { description },
    },
    send: (request) => (request.warnings.fields ? sendJson(request, {}) : emptyResponse(request)),
  };
}

/** For message data and other bodies that the handler encodes itself. */
export function rawResponse(described: Operation['responses']): ResponseDefinition<PlainResponse> {
  return { described, send: (_request, response) => response };
}
