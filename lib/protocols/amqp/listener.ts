/** The AMQP 0-9-1 listener: a second protocol over the same services as HTTP (SPEC AM1). */

import { Dispatchers } from '../../services/subscriptions/queue-dispatcher.ts';
import { type Listener, type ListenerOptions, listen } from '../sockets/listener.ts';
import { UploadTurns } from '../sockets/upload-turns.ts';
import { AmqpError } from './codec/amqp-error.ts';
import { Connection } from './connection.ts';
import type { Gateway, GatewayDependencies } from './context.ts';
import { IgnoredProperties } from './ignored-properties.ts';
import { OutgoingMapper } from './message-mapping.ts';
import { PendingPublishes } from './pending-publishes.ts';

const CONNECTIONS_MAX = 4_096;

/** The state that all connections of a server share. */
export function createGateway(dependencies: GatewayDependencies): Gateway {
  return {
    ...dependencies,
    dispatchers: new Dispatchers({ ...dependencies, createMapper: () => new OutgoingMapper() }),
    uploads: new UploadTurns(),
    ignoredProperties: new IgnoredProperties(dependencies),
    pendingPublishes: new PendingPublishes(dependencies.components),
  };
}

export async function listenAmqp(
  options: ListenerOptions & GatewayDependencies,
): Promise<Listener> {
  const gateway = createGateway(options);
  const { address, close } = await listen(options, {
    protocol: 'amqp',
    connectionsMax: CONNECTIONS_MAX,
    connect: (socket) => new Connection(socket, gateway),
    disconnect: (connection, reason) => connection.fail(new AmqpError('CONNECTION_FORCED', reason)),
  });
  return { address, close: () => close().then(() => gateway.dispatchers.stop()) };
}
