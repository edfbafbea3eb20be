/** The client publishes, reads and consumes over a socket, on each store. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { runningApi } from '../amqp/broker.ts';
import { all, bodies } from '../support/client/client-api.ts';
import { groupOf, work } from '../support/client/client-group-steps.ts';
import { listen } from '../support/http/listen.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryPath } from '../support/users.ts';

const SERVERS = {
  async 'a server process on a folder'() {
    const server = await startServerProcess({ data: temporaryPath('data') });
    onTestFinished(() => server.end());
    return server;
  },
  async 'the AWS store on a simulated table and bucket'() {
    const server = await listen(runningApi({ store: 'aws' }));
    onTestFinished(() => server[Symbol.asyncDispose]());
    return server;
  },
};

test.each(Object.entries(SERVERS))('publishes, reads and consumes: %s', async (_name, start) => {
  const { port } = await start();
  const varve = connect({ url: `http://127.0.0.1:${port}` });
  const texts = Array.from({ length: 50 }, (_, n) => `order ${n}`);
  const publisher = varve.publisher({ stream: 's', create: true });
  await Promise.all(texts.map((text) => publisher.publish({ text })));

  expect(bodies(await all(varve.read({ stream: 's', from: 'first' })))).toEqual(texts);

  const group = groupOf(varve);
  await group.declare({});
  expect(bodies(await work(group, { count: 50 }))).toEqual(texts);
  expect(await group.describe()).toMatchObject({ lag: { messages: 0 }, ready: 0, inflight: 0 });
});
