/** The TCP and TLS listener of the socket protocols, with its connection limit and counts. */
import { once } from 'node:events';
import { type AddressInfo, createServer, type DropArgument, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import type { Principal } from '../../core/access/permission.ts';
import type { Meter } from '../../ports/meter.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Access } from '../../services/access/authenticator.ts';
import type { Components } from '../../services/components.ts';
import { type OpenConnection, ratesOf } from '../../services/management/broker-view.ts';
import type { Presence } from '../../services/subscriptions/presence.ts';
import type { InputBudget } from './input-budget.ts';
import { PROTOCOL_TITLES, type Protocol, Refusals } from './refusals.ts';

export const HANDSHAKE_MS_MAX = 10_000;
/** TCP keep-alive detects dead peers that turned heartbeats off. */
const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };

export interface ListenerOptions {
  readonly components: Components;
  readonly presence: Presence;
  readonly telemetry: Telemetry;
  readonly access?: Access | undefined;
  readonly meter?: Meter;
  /** One for the server's AMQP and stream listeners. */
  readonly inputBudget: InputBudget;
  readonly host: string;
  readonly port: number;
  readonly tls?: { readonly cert: Buffer | string; readonly key: Buffer | string } | undefined;
  readonly connectionsMax?: number;
  /** Holds a function that describes each open connection, for the management API. */
  readonly directory?: Set<() => OpenConnection>;
  /** Yields to the event loop. */
  takeTurn(): Promise<void>;
}

export interface Listener {
  readonly address: AddressInfo;
  /** Stores accepted publishes, requeues deliveries and closes every connection. */
  close(): Promise<void>;
}

interface Connection {
  /** Resolves when the socket is closed and all resources are released. */
  readonly ended: Promise<void>;
  /** The server closed the connection before it was open. */
  readonly wasRefused: boolean;
  readonly principal: Principal;
  readonly version?: number;
  readonly channels?: readonly number[];
}

interface Handler<Open extends Connection> {
  readonly protocol: Protocol;
  readonly connectionsMax: number;
  /** A paused socket reads ahead until it holds this much. */
  readonly highWaterMark?: number;
  connect(socket: Socket): Open;
  disconnect(connection: Open, reason: string): void;
}

export async function listen<Open extends Connection>(
  options: ListenerOptions,
  handler: Handler<Open>,
): Promise<Listener> {
  const { host, port, tls, telemetry, meter, presence } = options;
  const { connectionsMax = handler.connectionsMax } = options;
  const { protocol } = handler;
  const [metric, title] = [`varve_${protocol}_connections`, PROTOCOL_TITLES[protocol]];
  const connections = new Set<Open>();
  meter?.reading(
    { kind: 'gauge', name: metric, help: `Open ${title} connections.` },
    () => connections.size,
  );
  const accepted = meter?.counter({
    name: `${metric}_total`,
    help: `${title} connections accepted, including those whose handshake then failed.`,
  });
  const refusals = new Refusals({ protocol, clock: options.components.clock, telemetry, meter });
  const disconnectAll = async (reason: string) => {
    for (const connection of connections) handler.disconnect(connection, reason);
    await Promise.all([...connections].map(({ ended }) => ended));
  };
  presence.onLost(() => void disconnectAll('the server lost contact with its store'));
  const accept = (socket: Socket) => {
    if (!server.listening || !presence.isValid) {
      if (server.listening) refusals.add('store_unavailable', { address: socket.remoteAddress });
      return void socket.destroy();
    }
    accepted?.add(1);
    const connection = handler.connect(socket);
    connections.add(connection);
    enlist(options, { protocol, socket, connection });
    const address = socket.remoteAddress;
    void connection.ended.then(() => {
      connections.delete(connection);
      if (connection.wasRefused && server.listening) refusals.add('handshake', { address });
    });
  };
  const sockets = { ...SOCKET_OPTIONS, highWaterMark: handler.highWaterMark };
  const server = tls
    ? tlsServer({ ...sockets, ...tls }, accept, refusals)
    : createServer(sockets, accept);
  server.maxConnections = connectionsMax;
  server.on('drop', (peer?: DropArgument) =>
    refusals.add('connection_limit', { address: peer?.remoteAddress, limit: connectionsMax }),
  );
  await once(server.listen({ host, port }), 'listening');
  server.on('error', (error) => telemetry.error(`${protocol}_failed`, { error }));
  return {
    address: server.address() as AddressInfo,
    async close() {
      server.close();
      refusals.stop();
      await disconnectAll('the server is shutting down');
    },
  };
}

function enlist(
  { directory, components: { clock } }: ListenerOptions,
  { protocol, socket, connection }: { protocol: Protocol; socket: Socket; connection: Connection },
): void {
  const name = `${socket.remoteAddress}:${socket.remotePort} -> ${socket.localAddress}:${socket.localPort}`;
  const start = { totals: {}, atMs: clock.elapsedMs() };
  const history = { older: start, newer: start };
  const describe = (): OpenConnection => {
    const { principal, version, channels = [] } = connection;
    const totals = { recv_oct: socket.bytesRead, send_oct: socket.bytesWritten };
    const rates = ratesOf(history, { totals, atMs: clock.elapsedMs() });
    return {
      name,
      protocol,
      version,
      principal,
      channels,
      totals,
      rates,
      isPaused: socket.isPaused(),
    };
  };
  directory?.add(describe);
  void connection.ended.then(() => directory?.delete(describe));
}

function tlsServer(
  tls: ListenerOptions['tls'],
  accept: (socket: Socket) => void,
  refusals: Refusals,
) {
  return createTlsServer({ ...tls, handshakeTimeout: HANDSHAKE_MS_MAX }, accept).on(
    'tlsClientError',
    ({ code }: NodeJS.ErrnoException, socket) => {
      // A health check that only opens and closes the socket has another code.
      if (code?.startsWith('ERR_SSL_')) refusals.add('tls', { code });
      socket.destroy();
    },
  );
}
