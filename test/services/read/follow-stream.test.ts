import { expect, onTestFinished, test } from 'vitest';
import { PING_EVERY_MS } from '../../../lib/core/log/limits.ts';
import { createApi, START_MS } from '../../support/api.ts';
import { settle } from '../../support/manual-clock.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { openEvents } from '../../support/read/event-reader.ts';

async function start() {
  const store = { reads: 0, pause: Promise.resolve() };
  const api = createApi({
    wrapLog: (log) => ({
      ...log,
      async readChunks(range) {
        store.reads++;
        const chunks = await log.readChunks(range);
        await store.pause;
        return chunks;
      },
    }),
  });
  onTestFinished(() => api.close());
  await createStream(api);
  const publish = (...texts) =>
    api.call(`POST ${STREAM}/messages`, { body: { messages: texts.map((text) => ({ text })) } });
  /** Resolves at the tail, after the first ping. */
  const follow = async (query = {}) => {
    const events = await openEvents(api, query);
    await events.next();
    return events;
  };
  return { api, store, publish, follow };
}

const textsOf = (event) => event.data.messages.map(({ text }) => text);

test('LR2: followers at the tail share one read of a publish', async () => {
  const { store, publish, follow } = await start();
  const followers = await Promise.all(Array.from({ length: 50 }, () => follow()));
  const events = Promise.all(followers.map((follower) => follower.next()));
  await publish('a');

  expect((await events).map(textsOf)).toEqual(Array(50).fill(['a']));
  expect(store.reads).toBe(1);
});

test('LR4: followers that are woken together keep their own limits', async () => {
  const { publish, follow } = await start();
  const queries = [{}, { limit: 2 }, {}, { max_bytes: 1 }, {}];
  const followers = await Promise.all(queries.map(follow));
  const events = Promise.all(followers.map((follower) => follower.next()));
  await publish('a', 'b', 'c');

  const texts = (await events).map((event) => textsOf(event).join(''));
  expect(texts).toEqual(['abc', 'ab', 'abc', 'a', 'abc']);
});

test('LR2: a follower that is woken during a read of another one does not miss the later publish', async () => {
  const { store, publish, follow } = await start();
  const [early, late] = [await follow(), await follow()];
  const { promise, resolve } = Promise.withResolvers();
  store.pause = promise;
  const first = early.take(2);
  await publish('a');
  await settle();
  await publish('b');
  const second = late.next();
  await settle();
  resolve();

  expect((await first).map(textsOf)).toEqual([['a'], ['b']]);
  expect(textsOf(await second)).toEqual(['a', 'b']);
});

test('LR3: a ping comes 15 s after the last event, not after an earlier one', async () => {
  const { api, publish, follow } = await start();
  const follower = await follow();
  const batch = follower.next();
  await settle();
  await api.clock.advance(10_000);
  await publish('a');
  await batch;
  const received = [];
  void follower.next().then(({ event }) => received.push(event));
  await settle();

  await api.clock.advance(14_999);
  expect(received).toEqual([]);
  await api.clock.advance(1);
  expect(received).toEqual(['ping']);
});

test('LR3: a wake-up without messages does not postpone the ping', async () => {
  const { api, follow } = await start();
  const { stream_id: streamId } = await (await api.call(`GET ${STREAM}`)).json();
  const received = [];
  void (await follow()).next().then(({ event }) => received.push(event));
  await settle();
  await api.clock.advance(10_000);
  api.components.waker.wake(streamId);
  await settle();
  await api.clock.advance(5_000);

  expect(received).toEqual(['ping']);
});

test('LR4: a slow follower receives every message published before until', async () => {
  const { api, publish } = await start();
  await publish('a');
  const follower = await openEvents(api, { until: START_MS + 1_000 });
  const first = await follower.next();
  await publish('b');
  await api.clock.advance(1_000);

  const batches = [first, ...(await follower.rest())].filter(({ event }) => event === 'batch');
  expect(batches.flatMap(textsOf)).toEqual(['a', 'b']);
});

test('LR2: a message that is published while a slow reader takes a ping is delivered', async () => {
  const { api, publish, follow } = await start();
  const events = await follow();
  const ping = events.next();
  await settle();
  await api.clock.advance(PING_EVERY_MS);
  await ping;
  await publish('a');
  await settle();
  const next = events.next();
  await settle();
  await api.clock.advance(PING_EVERY_MS);

  expect(await next).toMatchObject({ event: 'batch', data: { messages: [{ text: 'a' }] } });
});
