/** The listener for RabbitMQ's stream protocol, over the same services as HTTP (SPEC RS1). */
import { Elections } from '../../services/consumers/elections.ts';
import { PendingOffsets } from '../../services/consumers/pending-offsets.ts';
import { type Listener, listen } from '../sockets/listener.ts';
import { StreamError } from './codec/protocol.ts';
import { Connection } from './connection.ts';
import type { Gateway, GatewayOptions } from './context.ts';

const CONNECTIONS_MAX = 4_096;

export async function listenStream(options: GatewayOptions): Promise<Listener> {
  const elections = new Elections(options);
  const offsets = new PendingOffsets(options.components, { isBilled: !options.presence.ownsStore });
  const gateway: Gateway = { ...options, elections, offsets, deletionListeners: new Set() };
  const { address, close } = await listen(options, {
    protocol: 'stream',
    connectionsMax: CONNECTIONS_MAX,
    connect: (socket) => new Connection(socket, gateway),
    disconnect: (connection, reason) => connection.fail(new StreamError('notAvailable', reason)),
  });
  elections.start();
  return { address, close: () => close().then(() => elections.stop()) };
}
