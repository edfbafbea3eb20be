import { test as base, expect } from 'vitest';
import { StoreError } from '../../lib/ports/store-error.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { codeOf, consume, passSeconds, runningApi, send, startBroker } from './broker.ts';

/** Two sets of services on one simulated table. `cut` makes the first lose the store. */
async function twoServers() {
  const api = runningApi({ store: 'aws' });
  // As on AWS, receivers must poll for the other server's changes.
  api.components.waker.polls = true;
  let isCut = false;
  const fail = async () => {
    throw new StoreError('unreachable', { kind: 'unavailable', sideEffects: 'none' });
  };
  const store = { ...api.components };
  for (const name of ['log', 'catalog', 'consumers', 'groups'])
    store[name] = new Proxy(store[name], {
      get: (port, key) => (isCut ? fail : (port[key]?.bind?.(port) ?? port[key])),
    });
  const components = createComponents({
    ...api.components,
    store,
    defer: setImmediate,
    lanes: 'stream',
  });
  const [first, second] = [
    await startBroker(api, { components, ownsStore: false }),
    await startBroker(api, { ownsStore: false }),
  ];
  return {
    api,
    first,
    second,
    a: await first.open(),
    b: await second.open(),
    cut: (value) => {
      isCut = value;
    },
  };
}

base('AM7 AM12: servers share a queue, and one takes over from the other', async () => {
  const { api, first, second, a, b, cut } = await twoServers();
  const idle = await first.open();
  await idle.assertQueue('mine', { exclusive: true });
  await a.assertQueue('auto', { autoDelete: true });
  await consume(a, 'auto', { exclusive: true });
  await a.assertQueue('q');
  await send(b, 'q', 'abcd');
  await a.prefetch(2);
  expect(await (await consume(a, 'q')).text(2)).toBe('ab');
  const survivor = await consume(b, 'q');
  expect(await survivor.text(2)).toBe('cd');
  await passSeconds(api, 35);
  expect((await b.checkQueue('q')).consumerCount).toBe(2);
  expect(await codeOf(second.open(), (ch) => ch.get('mine'))).toBe(405);
  expect(await codeOf(second.open(), (ch) => consume(ch, 'auto'))).toBe(403);
  expect([survivor.messages, api.errors]).toEqual([[], []]);

  cut(true);
  await passSeconds(api, 21);
  expect([(await a.failure).code, (await idle.failure).code]).toEqual([541, 320]);
  await passSeconds(api, 15);
  expect(await survivor.text(2)).toBe('ab');
  expect((await api.call('GET /v1/queues')).json().items).toMatchObject([{ name: 'q' }]);
  cut(false);
  await passSeconds(api, 6);
  expect((await (await first.open()).checkQueue('q')).consumerCount).toBe(1);
});

base('AM12: the single active consumer moves to another server', async () => {
  const { api, a, b } = await twoServers();
  await a.assertQueue('q', { autoDelete: true, arguments: { 'x-single-active-consumer': true } });
  await send(a, 'q', 'ab');
  await a.prefetch(1);
  await (await consume(a, 'q')).take(1);
  const standby = await consume(b, 'q');
  await passSeconds(api, 35);
  expect(standby.messages).toEqual([]);
  await a.close();
  await passSeconds(api, 2);
  expect(await standby.text(2)).toBe('ab');
});

base('Q13: a standby on another server adds no credit to a single active consumer', async () => {
  const { a, b } = await twoServers();
  const args = {
    'x-single-active-consumer': true,
    'x-max-length': 0,
    'x-overflow': 'reject-publish',
  };
  await a.assertQueue('q', { arguments: args });
  await a.prefetch(1);
  const active = await consume(a, 'q');
  await send(a, 'q', 'a');
  expect(await active.text(1)).toBe('a');
  await b.prefetch(5);
  await consume(b, 'q');

  expect(await send(b, 'q', 'b')).toEqual([false]);
});
