/**
 * Node encrypts a whole write into a buffer that its TLS connection keeps until it closes. Small requests keep many
 * connections open, so occasional large ones would leave such a buffer on each of them (SPEC DR11).
 */
import type { Agent } from 'node:http';
import type { Socket } from 'node:net';
import { LRUCache } from 'lru-cache';

/** Four publishes of the largest size keep their connections. */
const RETAINED_BYTES_MAX = 20 * 1024 * 1024;
/** A connection needs about this much memory in any case. */
const SMALL_REQUEST_BYTES = 64 * 1024;

/** Closes connections between their requests, starting with the one whose last large request is oldest. */
export function limitSendBuffers(agent: Agent): void {
  const sentBytes = new WeakMap<Socket, number>();
  const retired = new WeakSet<Socket>();
  const largestRequests = new LRUCache<Socket, number>({
    maxSize: RETAINED_BYTES_MAX,
    sizeCalculation: (bytes) => bytes,
    dispose(_bytes, socket, reason) {
      if (reason !== 'evict') return;
      retired.add(socket);
      // Without the event, the agent could give it to a request before it has closed.
      if (isIdle(agent, socket)) socket.destroy().emit('agentRemove');
    },
  });
  // The agent's own listener would give the connection to a waiting request.
  agent.prependListener('free', (socket: Socket) => {
    if (!sentBytes.has(socket)) socket.once('close', () => largestRequests.delete(socket));
    const requestBytes = socket.bytesWritten - (sentBytes.get(socket) ?? 0);
    sentBytes.set(socket, socket.bytesWritten);
    if (retired.has(socket) || requestBytes > RETAINED_BYTES_MAX) socket.destroy();
    else if (requestBytes > SMALL_REQUEST_BYTES)
      largestRequests.set(socket, Math.max(requestBytes, largestRequests.peek(socket) ?? 0));
  });
}

function isIdle({ freeSockets }: Agent, socket: Socket): boolean {
  return Object.values(freeSockets).some((sockets) => sockets?.includes(socket));
}
