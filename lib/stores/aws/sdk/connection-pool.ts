/** Keep-alive connections to one AWS service. */
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { Clock } from '../../../ports/clock.ts';
import { limitSendBuffers } from '../../../system/send-buffers.ts';
import { asFields } from '../../../wire/fields.ts';

/** More than the concurrent requests of one process: with the SDK's default of 50, 64 would queue. */
export const SOCKETS_MAX = 256;
/** A handshake after such a pause costs less than recovering a write with an unknown outcome. */
const IDLE_MS_MAX = 10_000;
const DEAD_CONNECTION = new Set<unknown>(['ECONNRESET', 'EPIPE', 'ETIMEDOUT']);

export interface ConnectionPool {
  readonly agents: { readonly httpAgent: HttpAgent; readonly httpsAgent: HttpsAgent };
  middleware<Args, Result>(next: (args: Args) => Promise<Result>): (args: Args) => Promise<Result>;
}

let secureContext: SecureContext | undefined;

/** Node would otherwise create one for every connection. The first one also parses the root certificates. */
function sharedTlsContext(): SecureContext {
  secureContext ??= createSecureContext();
  return secureContext;
}

/**
 * A frozen function instance runs no timers and does not see its
 * connections close, so idle ones are discarded by wall-clock age before each request, and all of them after a reset.
 * Otherwise every retry would pick the next dead connection.
 */
export function createConnectionPool(clock: Pick<Clock, 'nowMs'>): ConnectionPool {
  const options = { keepAlive: true, maxSockets: SOCKETS_MAX };
  const httpsAgent = new HttpsAgent({ ...options, secureContext: sharedTlsContext() });
  const agents = { httpAgent: new HttpAgent(options), httpsAgent };
  const freedMs = new WeakMap<object, number>();
  for (const agent of Object.values(agents)) {
    limitSendBuffers(agent);
    agent.on('free', (socket: object) => freedMs.set(socket, clock.nowMs()));
  }
  function discardIdle(idleMsMax: number): void {
    const nowMs = clock.nowMs();
    const byHost = Object.values(agents).flatMap(({ freeSockets }) => Object.values(freeSockets));
    for (const sockets of byHost) {
      for (const socket of sockets ?? [])
        if (Math.abs(nowMs - (freedMs.get(socket) ?? 0)) > idleMsMax) socket.destroy();
    }
  }
  return {
    agents,
    middleware: (next) => async (args) => {
      discardIdle(IDLE_MS_MAX);
      try {
        return await next(args);
      } catch (error) {
        if (DEAD_CONNECTION.has(asFields(error)['code'])) discardIdle(Number.NEGATIVE_INFINITY);
        throw error;
      }
    },
  };
}
