/** Serves MQTT over WebSocket on the MQTT port. A first byte of `G` starts an HTTP request, and no MQTT packet (SPEC MT16). */
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { createWebSocketStream, type WebSocket, WebSocketServer } from 'ws';
import { REQUEST_BYTES_MAX } from '../../core/log/limits.ts';
import { ProtocolError, REASON } from './reasons.ts';

const GET = 'G'.charCodeAt(0);
const CONTROL_HEADER_BYTES = 6;

/** Throws if the `Host` or `Origin` is not allowed. */
export type CheckOrigin = (headers: Headers) => void;

export function createOpener(
  checkOrigin: CheckOrigin,
): (socket: Socket) => Promise<Duplex | undefined> {
  const opening = new WeakMap<Duplex, (stream: Duplex) => void>();
  const webSockets = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    autoPong: false,
    maxPayload: REQUEST_BYTES_MAX,
    handleProtocols: (offered) => ['mqtt', 'mqttv3.1'].find((name) => offered.has(name)) ?? false,
    verifyClient: ({ req }: { req: IncomingMessage }, done) => {
      const { host = '', origin } = req.headers;
      try {
        checkOrigin(new Headers({ host, ...(origin !== undefined && { origin }) }));
      } catch (error) {
        return done(false, 403, (error as Error).message, { 'Content-Type': 'text/plain' });
      }
      done(true);
    },
  });
  const http = createServer(refuse).on('upgrade', (request, socket, head) =>
    webSockets.handleUpgrade(request, socket, head, (webSocket) => {
      webSocket.on('message', (_, isBinary) => isBinary || webSocket.terminate());
      // Pongs would pile up for a peer that does not read.
      webSocket.on('ping', (data) => webSocket.bufferedAmount === 0 && webSocket.pong(data));
      opening.get(socket)?.(streamOf(webSocket, socket));
    }),
  );
  return (socket) =>
    new Promise((resolve) => {
      socket.once('close', () => resolve(undefined));
      socket.once('data', (first: Buffer) => {
        socket.pause().unshift(first);
        if (first[0] !== GET) return resolve(socket);
        opening.set(socket, resolve);
        http.emit('connection', socket);
        socket.resume();
      });
    });
}

/** ws collects a whole message even for a paused stream. This one pauses, and emits the `incomplete` bytes to within a read. */
function streamOf(webSocket: WebSocket, socket: Duplex): Duplex {
  const stream = createWebSocketStream(webSocket).on('resume', () => webSocket.resume());
  let bytes = 0;
  const count = (added: number) => {
    bytes = Math.max(bytes + added, 0);
  };
  socket.prependListener('data', ({ length }) => count(length));
  webSocket.on('message', () => count(-bytes));
  for (const event of ['ping', 'pong'])
    webSocket.on(event, ({ length }) => count(-length - CONTROL_HEADER_BYTES));
  socket.on('data', () => {
    stream.emit('incomplete', bytes);
    if (stream.isPaused()) webSocket.pause();
  });
  return stream;
}

/** Defined if the stream has failed because of the server's limit. */
export function refusalOf({ code }: NodeJS.ErrnoException): ProtocolError | undefined {
  if (code !== 'WS_ERR_UNSUPPORTED_MESSAGE_LENGTH') return undefined;
  return new ProtocolError(
    `a WebSocket message exceeds the limit of ${REQUEST_BYTES_MAX} bytes`,
    REASON.tooLarge,
  );
}

function refuse(_request: IncomingMessage, response: ServerResponse): void {
  response
    .writeHead(426, { upgrade: 'websocket', connection: 'close', 'content-type': 'text/plain' })
    .end('This port serves MQTT, also over WebSocket. The HTTP API has another port.\n');
}
