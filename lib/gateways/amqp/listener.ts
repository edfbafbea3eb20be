/** The AMQP 0-9-1 listener: a second protocol over the same services as HTTP (SPEC AM1). */
import { once } from 'node:events';
import { type AddressInfo, createServer, type DropArgument, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import type { Meter } from '../../ports/meter.ts';
import { AmqpError } from './codec/amqp-error.ts';
import { Connection, HANDSHAKE_MS_MAX } from './connection.ts';
import type { GatewayDependencies } from './context.ts';
import { Presence } from './presence.ts';
import { Dispatchers } from './queue-dispatcher.ts';
import { Refusals } from './refusals.ts';

const CONNECTIONS_MAX = 4_096;
/** TCP keep-alive detects dead peers that turned heartbeats off. */
const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };

export interface AmqpOptions extends GatewayDependencies {
  readonly host: string;
  readonly port: number;
  readonly tls?: { readonly cert: Buffer | string; readonly key: Buffer | string } | undefined;
  /** No other process can open the store, so all earlier runs have ended. */
  readonly ownsStore: boolean;
  readonly meter?: Meter;
  readonly connectionsMax?: number;
}

export interface AmqpListener {
  readonly address: AddressInfo;
  /** Stores accepted publishes, requeues deliveries and closes every connection. */
  close(): Promise<void>;
}

export async function listenAmqp(options: AmqpOptions): Promise<AmqpListener> {
  const { host, port, tls, telemetry, meter, connectionsMax = CONNECTIONS_MAX } = options;
  const connections = new Set<Connection>();
  meter?.reading(
    { kind: 'gauge', name: 'varve_amqp_connections', help: 'Open AMQP connections.' },
    () => connections.size,
  );
  const accepted = meter?.counter({
    name: 'varve_amqp_connections_total',
    help: 'AMQP connections accepted, including those whose handshake then failed.',
  });
  const refusals = new Refusals({ clock: options.components.clock, telemetry, meter });
  const disconnectAll = async (reason: string) => {
    for (const connection of connections)
      connection.fail(new AmqpError('CONNECTION_FORCED', reason));
    await Promise.all([...connections].map(({ ended }) => ended));
  };
  const presence = new Presence(
    options,
    () => void disconnectAll('the server lost contact with its store'),
  );
  const gateway = { ...options, presence, dispatchers: new Dispatchers({ ...options, presence }) };
  const accept = (socket: Socket) => {
    if (!server.listening || !presence.isValid) {
      if (server.listening) refusals.add('store_unavailable', { address: socket.remoteAddress });
      return void socket.destroy();
    }
    accepted?.add(1);
    const connection = new Connection(socket, gateway);
    connections.add(connection);
    const address = socket.remoteAddress;
    void connection.ended.then(() => {
      connections.delete(connection);
      if (connection.wasRefused && server.listening) refusals.add('handshake', { address });
    });
  };
  const server = tls
    ? createTlsServer({ ...SOCKET_OPTIONS, ...tls, handshakeTimeout: HANDSHAKE_MS_MAX }, accept).on(
        'tlsClientError',
        ({ code }: NodeJS.ErrnoException, socket) => {
          // A health check that only opens and closes the socket has another code.
          if (code?.startsWith('ERR_SSL_')) refusals.add('tls', { code });
          socket.destroy();
        },
      )
    : createServer(SOCKET_OPTIONS, accept);
  server.maxConnections = connectionsMax;
  server.on('drop', (peer?: DropArgument) =>
    refusals.add('connection_limit', { address: peer?.remoteAddress, limit: connectionsMax }),
  );
  await presence.start();
  try {
    await once(server.listen({ host, port }), 'listening');
  } catch (error) {
    await presence.stop();
    throw error;
  }
  server.on('error', (error) => telemetry.error('amqp_failed', { error }));
  return {
    address: server.address() as AddressInfo,
    async close() {
      server.close();
      refusals.stop();
      await disconnectAll('the server is shutting down');
      await gateway.dispatchers.stop();
      await presence.stop();
    },
  };
}
