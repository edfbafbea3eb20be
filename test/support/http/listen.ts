/** Serves an API on a loopback socket. */
import { startServing } from '../../../lib/protocols/http/server/serve.ts';
import type { LocalApi } from '../api.ts';

export interface Listening extends AsyncDisposable {
  readonly port: number;
}

/** Disposal waits for in-flight requests. */
export async function listen({ http }: LocalApi): Promise<Listening> {
  const server = await startServing({ ...http, host: '127.0.0.1', port: 0 });
  return { port: server.address.port, [Symbol.asyncDispose]: () => server.close() };
}
