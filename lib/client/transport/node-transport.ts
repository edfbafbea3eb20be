/**
 * Sends requests through `node:http` and `node:https` (SPEC LR24). Node loads its `fetch` on first use, which costs a
 * function more than the rest of its start. The modules are not imported, so a bundle for a browser needs none.
 */

import { invalid } from '../shared/client-error.ts';
import { wallMs } from '../shared/timer.ts';
import { headerFields } from './header-fields.ts';
import {
  type Agent,
  type HttpModule,
  type Incoming,
  type LoadModule,
  nodeProcess,
  type Socket,
} from './node-types.ts';

function moduleLoader(): LoadModule {
  const process = nodeProcess();
  if (process?.getBuiltinModule) return process.getBuiltinModule.bind(process);
  throw invalid(
    'transport',
    "transport 'node' needs Node; in another runtime, leave the option out",
  );
}

type Protocol = 'node:http' | 'node:https';

/** Also bounds the time to connect. */
const IDLE_MS_MAX = 10_000;
/** A server may close a connection at the very time that it has announced. */
const IDLE_MARGIN_MS = 1_000;
const DEAD_CONNECTION: ReadonlySet<unknown> = new Set(['ECONNRESET', 'EPIPE', 'ETIMEDOUT']);

/**
 * The idle connections of one protocol, shared by all clients. A frozen instance runs no timers and does not see its
 * connections close, so their age is checked before each request.
 */
class Pool {
  readonly agent: Agent;
  readonly proxyEnv: unknown;
  readonly #freedMs = new WeakMap<object, number>();
  readonly #idleMsMax = new WeakMap<object, number>();

  constructor(module: HttpModule, proxyEnv: unknown) {
    this.proxyEnv = proxyEnv;
    this.agent = new module.Agent({ keepAlive: true, timeout: IDLE_MS_MAX, proxyEnv });
    this.agent.on('free', (socket) => this.#freedMs.set(socket, wallMs()));
  }

  noteResponse({ socket, headers }: Incoming): void {
    const [, seconds] = /\btimeout=(\d+)/.exec(String(headers['keep-alive'])) ?? [];
    if (seconds !== undefined)
      this.#idleMsMax.set(socket, Math.min(Number(seconds) * 1_000 - IDLE_MARGIN_MS, IDLE_MS_MAX));
  }

  discardStale(): void {
    const nowMs = wallMs();
    for (const socket of this.#idle()) {
      const idleMs = Math.abs(nowMs - (this.#freedMs.get(socket) ?? 0));
      if (idleMs > (this.#idleMsMax.get(socket) ?? IDLE_MS_MAX)) socket.destroy();
    }
  }

  /** After one dead connection, each retry would otherwise pick the next. */
  discardAll(): void {
    for (const socket of this.#idle()) socket.destroy();
  }

  #idle(): readonly Socket[] {
    return Object.values(this.agent.freeSockets).flatMap((sockets) => sockets ?? []);
  }
}

const pools: { [Name in Protocol]?: Pool } = {};

/** NODE_USE_ENV_PROXY and its equivalents configure only the global agent, and can do so at any time. */
function poolOf(protocol: Protocol, module: HttpModule): Pool {
  const { proxyEnv } = module.globalAgent.options ?? {};
  const current = pools[protocol];
  if (current && current.proxyEnv === proxyEnv) return current;
  current?.discardAll();
  const pool = new Pool(module, proxyEnv);
  pools[protocol] = pool;
  return pool;
}

/** A request that got no answer may have met a connection that was dropped silently, along with the others. */
export function discardIdleConnections(): void {
  for (const pool of Object.values(pools)) pool.discardAll();
}

/** The part of a `Response` that the client reads. */
class NodeResponse implements Pick<Response, 'ok' | 'status' | 'arrayBuffer' | 'text'> {
  readonly ok: boolean;
  readonly status: number;
  readonly headers: Pick<Headers, 'get' | 'has'>;
  readonly #incoming: Incoming;
  readonly #load: LoadModule;
  #body: unknown;

  constructor(incoming: Incoming, load: LoadModule) {
    this.#incoming = incoming;
    this.#load = load;
    this.status = incoming.statusCode ?? 0;
    this.ok = this.status >= 200 && this.status < 300;
    this.headers = {
      get: (name) => incoming.headers[name.toLowerCase()]?.toString() ?? null,
      has: (name) => name.toLowerCase() in incoming.headers,
    };
  }

  get body(): unknown {
    this.#body ??= this.#load('node:stream').Readable.toWeb(this.#incoming);
    return this.#body;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    const pieces = await this.#read();
    const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const piece of pieces) {
      bytes.set(piece, at);
      at += piece.length;
    }
    return bytes.buffer;
  }

  async text(): Promise<string> {
    return new TextDecoder().decode(await this.arrayBuffer());
  }

  #read(): Promise<readonly Uint8Array[]> {
    const incoming = this.#incoming;
    const pieces: Uint8Array[] = [];
    return new Promise((resolve, reject) => {
      const fail = (): void => reject(new Error('the connection ended within the response'));
      if (incoming.destroyed) return fail();
      incoming.on('data', (piece) => pieces.push(piece));
      incoming.on('end', () => resolve(pieces));
      incoming.on('close', () => incoming.readableEnded || fail());
    });
  }
}

/**
 * Stands in for `fetch` inside the client, which passes a string as the URL and bytes as the body. It follows no redirect.
 */
export function nodeTransport(): typeof fetch {
  const load = moduleLoader();
  const send = (input: string, init: RequestInit = {}): Promise<NodeResponse> =>
    new Promise((resolve, reject) =>
      start(load, { ...init, url: new URL(input), resolve, reject }),
    );
  return send as unknown as typeof fetch;
}

interface Exchange extends RequestInit {
  readonly url: URL;
  resolve(response: NodeResponse): void;
  reject(error: unknown): void;
}

function start(load: LoadModule, exchange: Exchange): void {
  const { url, method = 'GET', signal, resolve, reject } = exchange;
  signal?.throwIfAborted();
  const protocol = protocolOf(url.href);
  const module = load(protocol);
  const pool = poolOf(protocol, module);
  pool.discardStale();
  // `instanceof` would fail for the bytes of another realm, as under jsdom.
  const body = (exchange.body ?? undefined) as Uint8Array | undefined;
  const headers = {
    accept: '*/*',
    // Without it, a proxy may compress the response.
    'accept-encoding': 'identity',
    // Firewalls refuse a request without one.
    'user-agent': 'node',
    ...headerFields(exchange.headers),
    ...(body && { 'content-length': body.length }),
  };
  const request = module.request(url, { method, headers, agent: pool.agent });
  const abort = (): void => {
    reject(signal?.reason);
    request.destroy();
  };
  signal?.addEventListener('abort', abort, { once: true });
  request.on('close', () => signal?.removeEventListener('abort', abort));
  request.on('timeout', () => {
    if (request.socket?.connecting)
      request.destroy(Object.assign(new Error('connecting timed out'), { syscall: 'connect' }));
  });
  request.on('error', (cause) => {
    if (DEAD_CONNECTION.has(cause.code) && !signal?.aborted) pool.discardAll();
    reject(new TypeError('the request failed', { cause }));
  });
  request.on('response', (incoming) => {
    pool.noteResponse(incoming);
    resolve(new NodeResponse(incoming, load));
  });
  request.end(body);
}

function protocolOf(url: string): Protocol {
  return url.startsWith('http:') ? 'node:http' : 'node:https';
}

/** The source text of Node's own `request` functions. */
const NODE_REQUEST = /^function request\(.*(?:new |ReflectConstruct\()ClientRequest\b/s;

/** Whether no tracer or mock sees the requests, so that the publishes of several callers may share one. */
export function isPlainNode(url: string): boolean {
  const load = moduleLoader();
  const { request } = load(protocolOf(url));
  const { hasSubscribers } = load('node:diagnostics_channel');
  return (
    NODE_REQUEST.test(Function.prototype.toString.call(request)) &&
    !['created', 'start'].some((event) => hasSubscribers(`http.client.request.${event}`))
  );
}
