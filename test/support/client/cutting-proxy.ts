/** A TCP proxy that cuts connections in the middle of responses. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface CuttingProxy extends AsyncDisposable {
  readonly url: string;
  cuts(): number;
  /** Also applies to open connections. */
  stopCutting(): void;
}

export interface CuttingProxyOptions {
  /** The server's port. */
  readonly port: number;
  /**
   * Called per connection. Returns how many response bytes pass before both ends are reset, or undefined to never cut.
   * 0 loses the response to a request that took effect.
   */
  readonly cutAfter: () => number | undefined;
}

export async function startCuttingProxy(options: CuttingProxyOptions): Promise<CuttingProxy> {
  const open = new Set<Socket>();
  let cuts = 0;
  let isCutting = true;
  const server = createServer((client) => {
    const upstream = connect(options.port, '127.0.0.1');
    for (const socket of [client, upstream]) {
      open.add(socket);
      socket.on('error', () => undefined);
      socket.once('close', () => open.delete(socket));
    }
    client.pipe(upstream);
    upstream.once('close', () => client.end());
    client.once('close', () => upstream.destroy());
    let left = options.cutAfter() ?? Number.POSITIVE_INFINITY;
    upstream.on('data', (data) => {
      if (!isCutting || data.length < left) {
        left -= data.length;
        client.write(data);
        return;
      }
      cuts++;
      client.write(data.subarray(0, left));
      left = 0;
      client.resetAndDestroy();
      upstream.destroy();
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}`,
    cuts: () => cuts,
    stopCutting() {
      isCutting = false;
    },
    async [Symbol.asyncDispose]() {
      for (const socket of open) socket.destroy();
      server.close();
      await once(server, 'close');
    },
  };
}
