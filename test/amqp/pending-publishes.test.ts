/** Methods see the publishes that the server has read from other connections. The clock moves only on request. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createApi } from '../support/api.ts';
import { send, startBroker, until } from './broker.ts';

async function start(store?) {
  const api = createApi({ store });
  onTestFinished(() => api.close());
  const broker = await startBroker(api);
  const publisher = await broker.open();
  const ch = await broker.open();
  await ch.assertQueue('q');
  await ch.assertQueue('other');
  await ch.bindQueue('q', 'amq.fanout', '');

  /** Publishes a message whose commit waits for the returned function. */
  async function publishSlowly(target) {
    const { appends } = api.components;
    const gate = Promise.withResolvers();
    const submit = vi.spyOn(appends, 'submit').mockImplementationOnce(async (append) => {
      await gate.promise;
      return appends.submit(append);
    });
    onTestFinished(() => gate.resolve());
    void send(publisher, target, 'z');
    await until(() => expect(submit).toHaveBeenCalled());
    return gate.resolve;
  }

  /** Gives the server the time to answer a method that does not wait. */
  async function roundTrips() {
    const idle = await broker.open();
    await idle.get('other');
  }
  return { api, ch, publisher, publishSlowly, roundTrips };
}

const ONE = { messageCount: 1 };

test.for([
  ['get', 'embedded', 'q', { content: Buffer.from('z') }],
  ['get', 'aws', { exchange: 'amq.fanout' }, { content: Buffer.from('z') }],
  ['checkQueue', 'embedded', { exchange: 'amq.fanout' }, ONE],
  ['assertQueue', 'aws', 'q', ONE],
  ['purgeQueue', 'embedded', 'q', ONE],
  ['deleteQueue', 'embedded', 'q', ONE],
])(
  'AM20: %s on the %s store sees an unconfirmed publish',
  async ([method, store, target, expected]) => {
    const { ch, publishSlowly, roundTrips } = await start(store);
    const commit = await publishSlowly(target);
    const response = ch[method]('q');
    await roundTrips();
    commit();

    expect(await response).toMatchObject(expected);
  },
);

test('AM20: a stalled publish delays a method for a second, and later ones not at all', async () => {
  const { api, ch, publishSlowly, roundTrips } = await start();
  await publishSlowly('q');
  const answered = vi.fn();
  const response = ch.get('q').finally(answered);
  await roundTrips();
  expect(answered).not.toHaveBeenCalled();

  await api.clock.advance(1_000);
  expect(await response).toBe(false);
  expect(await ch.get('q')).toBe(false);
});

test('AM20: a get loop waits only at the end of the backlog', async () => {
  const { ch, publishSlowly, roundTrips } = await start();
  const get = async () => String((await ch.get('q')).content);
  await send(ch, 'q', 'ab');
  await get();
  const commit = await publishSlowly('q');
  expect(await get()).toBe('b');

  const last = get();
  await roundTrips();
  commit();
  expect(await last).toBe('z');
});

test('AM20: a declaration counts a message that another connection has requeued', async () => {
  const { api, ch, publisher, roundTrips } = await start();
  await send(publisher, 'q', 'a');
  const message = await publisher.get('q');
  const { groups } = api.components;
  const gate = Promise.withResolvers();
  const load = vi.spyOn(groups, 'load').mockImplementationOnce(async (...args) => {
    await gate.promise;
    return groups.load(...args);
  });
  publisher.nack(message);
  await until(() => expect(load).toHaveBeenCalled());
  const response = ch.checkQueue('q');
  await roundTrips();
  gate.resolve();

  expect(await response).toMatchObject(ONE);
});
