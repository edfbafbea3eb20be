/**
 * Stands between a scheduled function and the emulator. It delays the function's store calls until the function invokes
 * `assist`, so that a small backlog is too much for one instance on any machine.
 */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { setTimeout as pause } from 'node:timers/promises';

const LATENCY_MS = 300;

export interface SlowProxy extends Disposable {
  readonly url: string;
}

export async function startSlowProxy(endpoint: string): Promise<SlowProxy> {
  let isSlow = true;
  const server = createServer({ keepAliveTimeout: 0 }, async (incoming, response) => {
    const { method, headers, url: path = '' } = incoming;
    if (path.endsWith('-assist/invocations')) isSlow = false;
    if (isSlow) await pause(LATENCY_MS);
    // A kept connection could be closed by the emulator just as it is used again.
    const forwarded = request(endpoint, { method, headers, path, agent: false });
    try {
      const [[reply]] = await Promise.all([
        once(forwarded, 'response'),
        pipeline(incoming, forwarded),
      ]);
      await pipeline(reply, response.writeHead(reply.statusCode, reply.headers));
    } catch {
      // The function has cancelled its request.
      response.destroy();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
