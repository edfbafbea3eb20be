/** The read-only part of RabbitMQ's management API, for monitors and autoscalers (SPEC MG1-MG5). */
import { ANYONE } from '../../../core/access/permission.ts';
import { NAME_BYTES_MAX } from '../../../core/log/limits.ts';
import { quote } from '../../../core/quote.ts';
import type { StreamEntry } from '../../../ports/catalog.ts';
import { authorize } from '../../../services/access/authorize.ts';
import {
  activityOf,
  type NodeView,
  type VisibleBinding,
  visibleBindings,
  visibleExchanges,
  visibleQueues,
} from '../../../services/management/broker-view.ts';
import { inWaves } from '../../../services/shared/in-waves.ts';
import { exchangeNotFound, LogError, queueNotFound } from '../../../services/shared/log-error.ts';
import { pacedMap } from '../../../services/shared/paced.ts';
import { checkReady } from '../../../services/streams/describe-stream.ts';
import { auditRequest, authenticate, enforceRateLimit } from '../access/guard.ts';
import { problemResponse } from '../shared/problem.ts';
import { checkRequest, type RouteRequest } from '../shared/request.ts';
import {
  JSON_HEADERS,
  okResponse,
  type PlainResponse,
  responseHeaders,
  stringify,
} from '../shared/response.ts';
import {
  activityJson,
  bindingJson,
  channelsJson,
  connectionJson,
  consumersOf,
  exchangeJson,
  NODE,
  queueJson,
  userJson,
} from './management-json.ts';
import { COUNTED_MAX, itemsJson, listJson, type Row } from './management-list.ts';

export const MANAGEMENT_PATH = '/api/*';

/** Tools choose their requests by this version. */
const API_VERSION = '3.10.0';

interface Call extends RouteRequest {
  readonly about: RouteRequest['about'] & { readonly node?: NodeView };
  readonly vhost: string;
  readonly query: URLSearchParams;
}

type Handler = (call: Call, names: readonly string[]) => Promise<unknown>;

/** The first group of a pattern is the virtual host, and the others are names. */
const HANDLERS = Object.entries<Handler>({
  overview,
  whoami: async ({ principal }) => userJson(principal),
  vhosts: (call) => list(call, [{ fields: { name: call.vhost } }]),
  'vhosts/*': async ({ vhost }) => ({ name: vhost }),
  nodes: async (call) => list(call, [await nodeRow(call)]),
  // Monitors derive the name from the host that they call.
  [`nodes/(?:${NODE}|rabbit(?:@|%40)[^/]+)`]: async (call) =>
    (await itemsJson([await nodeRow(call)], call.query))[0],
  '(?:vhosts/*/)?connections': (call) => connections(call, connectionJson),
  '(?:vhosts/*/)?channels': (call) => connections(call, channelsJson),
  'queues(?:/*)?': async (call) => list(call, await queueRows(call)),
  'queues/*/*': async (call, [name = '']) => {
    const [found] = await itemsJson([await queueRow(call, name)], call.query);
    if (found === undefined) throw queueNotFound(name);
    return found;
  },
  'queues/*/*/bindings': async (call, [name = '']) => {
    await queueRow(call, name);
    return await bindings(call, { to: ['stream', name] });
  },
  'exchanges(?:/*)?': async (call) => list(call, await exchangeRows(call)),
  'exchanges/*/*': async (call, [name = '']) =>
    (await itemsJson([await exchangeRow(call, name)], call.query))[0],
  'exchanges/*/*/bindings/source': async (call, [name = '']) => {
    await exchangeRow(call, name);
    return await bindings(call, { from: name });
  },
  'exchanges/*/*/bindings/destination': async (call, [name = '']) => {
    await exchangeRow(call, name);
    return await bindings(call, { to: ['exchange', name] });
  },
  'bindings(?:/*)?': (call) => bindings(call, {}),
  'bindings/*/e/*/q/*': (call, [from = '', to = '']) =>
    bindings(call, { from, to: ['stream', to] }),
  'bindings/*/e/*/e/*': (call, [from = '', to = '']) =>
    bindings(call, { from, to: ['exchange', to] }),
  'aliveness-test/*': health,
  'healthchecks/node': health,
  'health/checks/(?:(?:local-)?alarms|virtual-hosts|is-in-service|ready-to-serve-clients|node-is-(?:quorum|mirror-sync)-critical)':
    health,
}).map(
  ([path, handle]) => [new RegExp(`^/api/${path.replaceAll('*', '([^/]+)')}/*$`), handle] as const,
);

export async function managementResponse(unverified: RouteRequest): Promise<PlainResponse> {
  let request = unverified;
  try {
    checkRequest(request);
    const { pathname, searchParams: query } = new URL(request.raw.url);
    const [handle, [requested, ...names]] = handlerFor(request.raw.method, pathname);
    request = await authenticate(withTokenFromPassword(request));
    enforceRateLimit(request);
    authorize(request.principal, 'authenticated');
    const { vhost: own = '/' } = request;
    const vhost = requested ?? own;
    if (vhost !== '/' && vhost !== own)
      throw new LogError(
        `the virtual host ${quote(vhost)} does not exist; use ${encodeURIComponent(own)}`,
        { code: 'not_found' },
      );
    const json = await handle({ ...request, vhost, query }, names);
    return okResponse(stringify(json), responseHeaders(request, JSON_HEADERS));
  } catch (error) {
    return failure(error, request);
  }
}

function handlerFor(method: string, path: string): [Handler, readonly string[]] {
  const [pattern, handle] = HANDLERS.find(([one]) => one.test(path)) ?? [];
  if (!pattern || !handle)
    throw new LogError(
      "Varve serves only a read-only part of RabbitMQ's management API: /api/overview, /api/queues, /api/exchanges, /api/bindings, /api/vhosts, /api/nodes, /api/connections, /api/channels and /api/health/checks/alarms. For everything else, see /v1/docs",
      { code: 'not_found' },
    );
  if (method !== 'GET' && method !== 'HEAD')
    throw new LogError(
      'the management API is read-only; make changes over AMQP or with the API at /v1/docs',
      { code: 'method_not_allowed', details: { allow: 'GET, HEAD' } },
    );
  const [, ...parts] = pattern.exec(path) ?? [];
  return [handle, parts.filter(Boolean).map(decodeURIComponent)];
}

/** Most tools can only send a password, so it can be a token, as over AMQP. */
function withTokenFromPassword(request: RouteRequest): RouteRequest {
  const { raw, access } = request;
  const [, encoded] = /^basic (.*)$/i.exec(raw.headers.get('authorization') ?? '') ?? [];
  const [, token] =
    /^[^:]*:(ey[\w-]+\.[\w-]+\.[\w-]*)$/.exec(Buffer.from(encoded ?? '', 'base64').toString()) ??
    [];
  if (token === undefined || !access?.authenticator.tokens) return request;
  const headers = { authorization: `Bearer ${token}` };
  return { ...request, raw: new Request(raw.url, { method: raw.method, headers }) };
}

/** A problem document with the two fields that RabbitMQ's errors have. */
function failure(error: unknown, request: RouteRequest): PlainResponse {
  const { status, headers, body } = problemResponse(error, request);
  auditRequest(request, { operation: 'management', isAdministrative: false, status, error });
  const problem = JSON.parse(body);
  const asksForPassword = status === 401 && request.access?.authenticator.users;
  return {
    status,
    body: JSON.stringify({ error: problem.code, reason: problem.detail, ...problem }),
    headers: {
      ...headers,
      ...JSON_HEADERS,
      ...(status === 405 && { allow: 'GET, HEAD' }),
      // Some monitors send their password only to this realm.
      ...(asksForPassword && { 'www-authenticate': 'Basic realm="RabbitMQ Management"' }),
    },
  };
}

function list({ query, components }: Call, rows: readonly Row[]): Promise<unknown> {
  return listJson(rows, query, components.clock);
}

async function queueRows(call: Call, names?: readonly string[]): Promise<readonly Row[]> {
  const entries = await visibleQueues(call.components, call.principal, names);
  return await pacedMap(call.components.clock, entries, (entry) => ({
    fields: queueJson(entry, call),
    count: () => activityOf(call.components, entry).then((found) => found && activityJson(found)),
  }));
}

async function exchangeRows(call: Call, names?: readonly string[]): Promise<readonly Row[]> {
  const all = await visibleExchanges(call.components, call.principal, names);
  return all.map((exchange) => ({ fields: exchangeJson(exchange, call) }));
}

/** Empty if no resource can have the name. */
function only(name: string): readonly string[] {
  return Buffer.byteLength(name) <= NAME_BYTES_MAX ? [name] : [];
}

async function queueRow(call: Call, name: string): Promise<Row> {
  authorize(call.principal, 'read', name);
  const [row] = await queueRows(call, only(name));
  if (row === undefined) throw queueNotFound(name);
  return row;
}

async function exchangeRow(call: Call, name: string): Promise<Row> {
  authorize(call.principal, 'read', name);
  const [row] = await exchangeRows(call, only(name));
  if (row === undefined) throw exchangeNotFound(name);
  return row;
}

interface Ends {
  /** `amq.default` for the default exchange. */
  readonly from?: string;
  readonly to?: readonly [VisibleBinding['destination']['kind'], string];
}

async function bindings(call: Call, { from, to }: Ends): Promise<unknown> {
  const all = await visibleBindings(
    call.components,
    call.principal,
    from === undefined ? from : only(from),
  );
  const rows = all
    .filter(({ destination: { kind, name } }) => !to || (kind === to[0] && name === to[1]))
    .map((binding) => ({ fields: bindingJson(binding, call) }));
  return await list(call, rows);
}

async function health({ components }: Call): Promise<unknown> {
  await checkReady(components);
  return { status: 'ok' };
}

async function nodeRow(call: Call): Promise<Row> {
  const { principal, about, components } = call;
  authorize(principal, 'monitoring');
  await health(call);
  const fields = {
    name: NODE,
    running: true,
    uptime: components.clock.nowMs() - about.startedMs,
    // Servers form no cluster and have no memory alarm. Only a folder can fill up.
    partitions: [],
    mem_alarm: false,
    disk_free_alarm: false,
    ...(await about.node?.figures()),
  };
  return { fields };
}

function connections(
  call: Call,
  render: typeof connectionJson | typeof channelsJson,
): Promise<unknown> {
  authorize(call.principal, 'monitoring');
  const rows = (call.about.node?.connections() ?? [])
    .filter(({ principal }) => principal.kind !== 'anonymous')
    .flatMap<Row['fields']>((connection) => render(connection, call))
    .map((fields) => ({ fields }));
  return list(call, rows);
}

async function overview({ components, principal, about, query }: Call): Promise<unknown> {
  authorize(principal, 'monitoring');
  const [queues, exchanges] = await Promise.all([
    visibleQueues(components, ANYONE),
    visibleExchanges(components, ANYONE),
  ]);
  const fields = {
    product_name: 'Varve',
    product_version: about.version,
    rabbitmq_version: API_VERSION,
    management_version: API_VERSION,
    cluster_name: NODE,
    node: NODE,
    object_totals: {
      queues: queues.length,
      exchanges: exchanges.length,
      consumers: sum(queues.map(consumersOf)),
    },
    ...(queues.length <= COUNTED_MAX && (await totalsOf(components, queues))),
  };
  return (await itemsJson([{ fields }], query))[0];
}

async function totalsOf(components: Call['components'], queues: readonly StreamEntry[]) {
  const all = (await inWaves(queues, (entry) => activityOf(components, entry))).flatMap(
    (one) => one ?? [],
  );
  const added = (part: 'totals' | 'rates') =>
    Object.fromEntries(
      (['publish', 'deliver_get', 'ack'] as const).map((name) => [
        name,
        sum(all.map((one) => one[part][name] ?? 0)),
      ]),
    );
  const { message_stats, ...queue_totals } = activityJson({
    ready: sum(all.map(({ ready }) => ready)),
    unacknowledged: sum(all.map(({ unacknowledged }) => unacknowledged)),
    totals: added('totals'),
    rates: added('rates'),
  });
  return { queue_totals, message_stats };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
