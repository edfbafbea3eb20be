/** The Node HTTP server: connection limits, parser errors and graceful shutdown. */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { createApp } from '../app.ts';
import { writeAll, writeLive } from '../read/live-body.ts';
import type { MalformedOptions } from '../shared/problem.ts';
import { malformedResponse } from '../shared/problem.ts';
import type { HttpOptions } from '../shared/request.ts';
import { URL_BYTES_MAX } from '../shared/request.ts';
import { type PlainResponse, sizeOf } from '../shared/response.ts';
import { createAllTurns } from '../shared/turns.ts';
import { createUnsentResponses } from '../shared/unsent-responses.ts';
import { createFastPublish } from './fast-publish.ts';
import { createUrlParser, NodeRequest } from './node-request.ts';
import { inOrder, watchResponseOrder } from './request-order.ts';

/** Exceeds the URL limit, so that a long URL gets 414. */
const HEADERS_BYTES_MAX = URL_BYTES_MAX + 128 * 1024;
/** Limits how long a slow upload can hold memory. */
const REQUEST_MS_MAX = 60_000;
/** Longer than common proxies keep an idle connection, so that they close first. */
const KEEP_ALIVE_MS = 75_000;
/** Idle socket timeout. Long polls last at most 20 s, and a live read ends only if it has unsent bytes. */
const IDLE_TIMEOUT_MS = 60_000;
/** Grace period for in-flight requests at shutdown. */
const CLOSE_MS_MAX = 5_000;
const IDLE_CHECK_MS = 20;
/** How long the rest of a refused upload is discarded, so that its client can read the response. */
const DISCARD_MS_MAX = 500;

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
  const urlOf = createUrlParser(tls ? 'https' : 'http');
  async function respond(
    incoming: IncomingMessage,
    outgoing: ServerResponse,
    url?: string,
  ): Promise<void> {
    try {
      const connection = {
        target: incoming.url,
        address: incoming.socket.remoteAddress,
        httpVersion: incoming.httpVersion,
      };
      const response =
        url === undefined
          ? malformedResponse('400 Bad Request', options)
          : await app.handle(new NodeRequest(url, incoming, outgoing), connection);
      send(outgoing, response);
      if (!incoming.complete) outgoing.once('finish', () => discardUpload(incoming));
    } catch (error) {
      options.telemetry.error('request_failed', { method: incoming.method, error });
      outgoing.destroy();
    }
  }
  const limits = {
    maxHeaderSize: HEADERS_BYTES_MAX,
    requestTimeout: REQUEST_MS_MAX,
    keepAliveTimeout: KEEP_ALIVE_MS,
    noDelay: true,
  };
  const handle = inOrder((incoming, outgoing) => {
    const url = urlOf(incoming);
    if (url !== undefined && tryFastPublish(incoming, outgoing)) return;
    collectBuffers?.();
    options.unsent.watch(incoming.socket);
    void respond(incoming, outgoing, url);
  });
  const server = tls
    ? createTlsServer({ ...limits, ...tls, handshakeTimeout: CLOSE_MS_MAX }, handle)
    : createServer(limits, handle);
  // Node also reports a failed handshake as `clientError`, but no HTTP response can be sent.
  server.prependListener('tlsClientError', (_error: Error, socket: Socket) => socket.destroy());
  server.setTimeout(IDLE_TIMEOUT_MS);
  return server;
}

function send(outgoing: ServerResponse, { status, headers, body, live }: PlainResponse): void {
  const fields: string[] = [];
  for (const name in headers) fields.push(name, headers[name] as string);
  if (body !== undefined && !('content-length' in headers))
    fields.push('content-length', `${sizeOf(body)}`);
  outgoing.writeHead(status, fields);
  if (live) void writeLive(outgoing, live);
  else if (typeof body === 'object') {
    outgoing.cork();
    writeAll(outgoing, body);
    outgoing.end();
  } else outgoing.end(body);
}

function discardUpload(incoming: IncomingMessage): void {
  incoming.resume();
  if (incoming.complete) return;
  setTimeout(() => incoming.complete || incoming.socket.destroySoon(), DISCARD_MS_MAX).unref();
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
  const { headers, body } = malformedResponse(status, options);
  const all = { ...headers, 'content-length': body.length, connection: 'close' };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`);
  socket.end(`HTTP/1.1 ${status}\r\n${lines.join('')}\r\n${body}`);
}

const STATUS_OF_PARSER: { readonly [code: string]: string } = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};
