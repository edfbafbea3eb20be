/** The Node HTTP server: connection limits, parser errors and graceful shutdown. */

import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  ServerResponse,
} from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { getRequestListener, RequestError } from '@hono/node-server';
import { RESPONSE_ALREADY_SENT } from '@hono/node-server/utils/response';
import { createApp } from '../app.ts';
import { liveBodyOf, writeLive } from '../read/live-body.ts';
import type { MalformedOptions } from '../shared/problem.ts';
import { malformedResponse, renderMalformed } from '../shared/problem.ts';
import type { HttpOptions } from '../shared/request.ts';
import { URL_BYTES_MAX } from '../shared/request.ts';
import { piecesOf, writePieces } from '../shared/response.ts';
import { createAllTurns } from '../shared/turns.ts';
import { createUnsentResponses } from '../shared/unsent-responses.ts';
import { createFastPublish } from './fast-publish.ts';
import { NodeRequest } from './node-request.ts';
import { inOrder, watchResponseOrder } from './request-order.ts';

/** Exceeds the URL limit, so that a long URL gets 414. */
const HEADERS_BYTES_MAX = URL_BYTES_MAX + 128 * 1024;
/** Limits how long a slow upload can hold memory. */
const REQUEST_MS_MAX = 60_000;
/** Longer than common proxies keep an idle connection, so that they close first. */
const KEEP_ALIVE_MS = 75_000;
/** Idle socket timeout. Long polls last at most 20 s, and event streams ping more often. */
const IDLE_TIMEOUT_MS = 60_000;
/** Grace period for in-flight requests at shutdown. */
const CLOSE_MS_MAX = 5_000;
const IDLE_CHECK_MS = 20;

export interface RunningServer {
  readonly address: AddressInfo;
  close(): Promise<void>;
}

export interface ServeOptions extends Omit<HttpOptions, 'closing' | 'unsent' | 'turns'> {
  readonly host: string;
  readonly port: number;
  /** Called before each request that may allocate large buffers. */
  readonly collectBuffers?: () => void;
  /** A certificate chain and its private key, in PEM. */
  readonly tls?: { readonly cert: Buffer; readonly key: Buffer } | undefined;
}

export async function startServing(options: ServeOptions): Promise<RunningServer> {
  const closing = new AbortController();
  const http = {
    ...options,
    closing: closing.signal,
    unsent: createUnsentResponses(),
    turns: createAllTurns(),
  };
  const server = createNodeServer(http, options);
  const order = watchResponseOrder(server);
  server.on('clientError', (error, socket: Socket) =>
    order.afterPending(socket, () => sendParserError(error, socket, options)),
  );
  server.on('connection', (socket: Socket) => countConnection(socket, options));
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(options.port, options.host, resolve);
  });
  return {
    address: server.address() as AddressInfo,
    async close() {
      closing.abort();
      // `server.close` does not close connections that become idle later.
      const idle = setInterval(() => server.closeIdleConnections(), IDLE_CHECK_MS);
      const cut = setTimeout(() => server.closeAllConnections(), CLOSE_MS_MAX);
      await new Promise((resolve) => server.close(resolve));
      clearInterval(idle);
      clearTimeout(cut);
    },
  };
}

function countConnection(socket: Socket, { metrics: { connections } }: MalformedOptions): void {
  connections.add(1);
  socket.once('close', () => connections.add(-1));
}

function createNodeServer(options: HttpOptions, { tls, collectBuffers }: ServeOptions): Server {
  const app = createApp(options);
  const tryFastPublish = createFastPublish(options, collectBuffers);
  const listener = getRequestListener(
    async (request, { incoming, outgoing }) => {
      const { url: target, headers } = incoming;
      if (!isUnambiguousUrl(request.url, { target, headers }))
        throw new RequestError('invalid or ambiguous URL');
      const response = await app.fetch(new NodeRequest(request, incoming as IncomingMessage), {
        target,
        address: incoming.socket.remoteAddress,
      });
      if (!(outgoing instanceof ServerResponse)) return response;
      const [pieces, live] = [piecesOf(response), liveBodyOf(response)];
      if (pieces !== undefined) writePieces(outgoing, pieces);
      else if (live !== undefined) void writeLive(outgoing, live);
      else return response;
      return RESPONSE_ALREADY_SENT;
    },
    // The application handles all errors of requests with a valid URL.
    {
      errorHandler: (error) =>
        error instanceof RequestError
          ? malformedResponse('400 Bad Request', options)
          : new Response(null, { status: 500 }),
    },
  );
  const limits = {
    maxHeaderSize: HEADERS_BYTES_MAX,
    requestTimeout: REQUEST_MS_MAX,
    keepAliveTimeout: KEEP_ALIVE_MS,
    noDelay: true,
  };
  const handle = inOrder((incoming, outgoing) => {
    if (tryFastPublish(incoming, outgoing)) return;
    collectBuffers?.();
    options.unsent.watch(incoming.socket);
    void listener(incoming, outgoing);
  });
  const server = tls
    ? createTlsServer({ ...limits, ...tls, handshakeTimeout: CLOSE_MS_MAX }, handle)
    : createServer(limits, handle);
  // Node also reports a failed handshake as `clientError`, but no HTTP response can be sent.
  server.prependListener('tlsClientError', (_error: Error, socket: Socket) => socket.destroy());
  server.setTimeout(IDLE_TIMEOUT_MS);
  return server;
}

/** A parser error has no response object, so this writes to the socket. */
function sendParserError(
  error: Error & { readonly code?: string },
  socket: Socket,
  options: MalformedOptions,
): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  const status = STATUS_OF_PARSER[error.code ?? ''] ?? '400 Bad Request';
  const { headers, text } = renderMalformed(status, options);
  const all = { ...headers, 'content-length': text.length, connection: 'close' };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.end(`HTTP/1.1 ${status}\r\n${lines.join('')}\r\n${text}`);
}

const STATUS_OF_PARSER: { readonly [code: string]: string } = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/** Any path can be parsed, so only a new host needs the check. */
let lastValidHost: string | null = null;

/** An absolute request target must match `Host`, or it would bypass the host check (SPEC A6). */
function isUnambiguousUrl(
  url: string,
  {
    target,
    headers,
  }: { readonly target: string | undefined; readonly headers: IncomingHttpHeaders },
): boolean {
  if (!target?.startsWith('/'))
    return URL.parse(url)?.host === URL.parse(`http://${headers.host}`)?.host;
  if (headers.host !== lastValidHost && !URL.canParse(url)) return false;
  lastValidHost = headers.host ?? null;
  return true;
}
