/** The AMQP 0-9-1 listener: a second protocol over the same services as HTTP (SPEC AM1). */

import { Dispatchers } from '../../services/subscriptions/queue-dispatcher.ts';
import { type Listener, type ListenerOptions, listen } from '../shared/listener.ts';
import { UploadTurns } from '../shared/upload-turns.ts';
import { AmqpError } from './codec/amqp-error.ts';
import { Connection } from './connection.ts';
import type { GatewayDependencies } from './context.ts';
import { IgnoredPriorities } from './ignored-priorities.ts';
import { OutgoingMapper } from './message-mapping.ts';
import { PendingPublishes } from './pending-publishes.ts';

const CONNECTIONS_MAX = 4_096;

export async function listenAmqp(
  options: ListenerOptions & GatewayDependencies,
): Promise<Listener> {
  const dispatchers = new Dispatchers({ ...options, createMapper: () => new OutgoingMapper() });
  const gateway = {
    ...options,
    dispatchers,
    uploads: new UploadTurns(),
    ignoredPriorities: new IgnoredPriorities(options),
    pendingPublishes: new PendingPublishes(options.components),
  };
  const { address, close } = await listen(options, {
    protocol: 'amqp',
    connectionsMax: CONNECTIONS_MAX,
    connect: (socket) => new Connection(socket, gateway),
    disconnect: (connection, reason) => connection.fail(new AmqpError('CONNECTION_FORCED', reason)),
  });
  return { address, close: () => close().then(() => dispatchers.stop()) };
}
