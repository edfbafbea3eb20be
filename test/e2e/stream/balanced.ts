/** Servers behind a TCP balancer, which they advertise. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { onTestFinished } from 'vitest';
import { type ServerProcessOptions, startServerProcess } from '../../support/server-process.ts';

/** Connections go to the running servers in turn. `kill` sends SIGKILL to one. */
export async function startBalanced(all: readonly ServerProcessOptions[]) {
  const running = [];
  let turn = 0;
  const balancer = createServer({ noDelay: true }, (client) => {
    const { streamPort: port } = running[turn++ % running.length];
    const server = connect({ port, host: '127.0.0.1', noDelay: true });
    client.on('error', () => server.destroy()).pipe(server);
    server.on('error', () => client.destroy()).pipe(client);
  });
  await once(balancer.listen(0, '127.0.0.1'), 'listening');
  const { port } = balancer.address();
  const own = ['--stream-port=0', `--stream-advertise=127.0.0.1:${port}`];
  onTestFinished(async () => {
    balancer.close();
    await Promise.all(running.map((server) => server.end()));
  });
  for (const options of all)
    running.push(
      await startServerProcess({ ...options, flags: [...own, ...(options.flags ?? [])] }),
    );
  return { port, servers: [...running], kill: () => running.shift().end() };
}

/** Every message of a stream, as HTTP shows it. */
export async function readAll({ url }, stream: string) {
  const all = [];
  for (;;) {
    const response = await fetch(
      `${url}/v1/streams/${stream}/messages?from=${all.length}&limit=10000`,
    );
    const { messages } = await response.json();
    if (messages.length === 0) return all;
    all.push(...messages);
  }
}
