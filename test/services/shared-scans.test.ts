/** Many filtered readers wait at the tail of one stream. */
import { expect, onTestFinished, test } from 'vitest';
import { createApi } from '../support/api.ts';
import { STORES } from '../support/groups/group-test.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { openEvents } from '../support/read/event-reader.ts';
import { range } from '../support/read/read-steps.ts';
import { seededRandom } from '../support/seeded-random.ts';

const STREAM = '/v1/streams/s';

async function openCounted(store) {
  const calls = { tails: 0, reads: 0, open: 0, openMax: 0 };
  const counted =
    (read) =>
    async (...args) => {
      calls.reads++;
      calls.openMax = Math.max(calls.openMax, ++calls.open);
      await new Promise(setImmediate);
      return await read(...args).finally(() => calls.open--);
    };
  const api = createApi({
    store,
    wrapLog: (log) => ({
      ...log,
      tail(stream) {
        calls.tails++;
        return log.tail(stream);
      },
      readChunks: counted(log.readChunks),
      scanChunks: counted(log.scanChunks),
    }),
  });
  onTestFinished(() => api.close());
  await ok(api, `PUT ${STREAM}`);
  return { api, calls, publish: (messages) => ok(api, `POST ${STREAM}/messages`, { messages }) };
}

/** Resolves once the reader has reached the tail. */
async function follower(api, query) {
  const events = await openEvents(api, query);
  onTestFinished(() => events.cancel());
  expect(await events.next()).toMatchObject({ event: 'ping' });
  return events;
}

async function textsOf(events, count) {
  const texts = [];
  while (texts.length < count)
    texts.push(...((await events.next()).data.messages ?? []).map(({ text }) => text));
  return texts;
}

test.for(STORES)(
  'LR22: followers and long polls share one read of an append, on %s',
  async (store) => {
    const { api, calls, publish } = await openCounted(store);
    const keys = range(0, 100).map((user) => `u${user}`);
    const followers = await Promise.all(keys.map((key) => follower(api, { key })));
    const polls = keys.map((key) => ok(api, `GET ${STREAM}/messages?from=0&wait=20&key=${key}`));
    await api.clock.advance(1);
    calls.tails = 0;
    await publish(keys.map((key) => ({ key, text: key })));

    const expected = keys.map((key) => [key]);
    expect(await Promise.all(followers.map((events) => textsOf(events, 1)))).toEqual(expected);
    const pages = await Promise.all(polls);
    expect(pages.map(({ messages }) => messages.map(({ text }) => text))).toEqual(expected);
    expect(calls.reads).toBe(1);
    expect(calls.tails).toBeLessThan(keys.length / 10);
  },
);

test('LR22: at most 32 scans of followers that catch up run at once', async () => {
  const { api, calls, publish } = await openCounted('embedded');
  const keys = range(0, 200).map((user) => `u${user}`);
  await publish(keys.map((key) => ({ key, text: key })));
  const polls = keys.map((key, from) =>
    ok(api, `GET ${STREAM}/messages?from=${from}&wait=20&key=${key}`),
  );

  expect((await Promise.all(polls)).map(({ messages }) => messages[0].text)).toEqual(keys);
  expect(calls.openMax).toBeLessThanOrEqual(32);
});

test('LR22: a shared read does not bring back trimmed messages', async () => {
  const { api, publish } = await openCounted('embedded');
  const followers = [await follower(api, { key: 'a' }), await follower(api, { key: 'a' })];
  await publish(['old', 'kept'].map((text) => ({ key: 'a', text })));
  await Promise.all(followers.map((events) => textsOf(events, 2)));
  await ok(api, `POST ${STREAM}/trim`, { before: 1 });

  expect(await ok(api, `GET ${STREAM}/messages?from=0&wait=20&key=a`)).toMatchObject({
    gap: { missing: 1 },
    messages: [{ text: 'kept' }],
  });
});

test.for(STORES.map((store, seed) => ({ store, seed })))(
  'LR22: every follower gets what a read with its selection gets, on $store',
  async ({ store, seed }) => {
    const random = seededRandom(seed + 1);
    const pick = (choices) => choices[Math.floor(random() * choices.length)];
    const { api, publish } = await openCounted(store);
    const keys = ['a', 'ä', 'Ã¤', ''];
    const filter = JSON.stringify({ type: 'paid' });
    const queries = [...keys.map((key) => ({ key })), { filter }, { key: 'a', filter }];
    const readers = [];
    const sent = [];
    for (const round of range(0, 12)) {
      // Readers join at different offsets, and some fall behind because nobody takes their events.
      for (const query of round < 3 ? queries : [])
        readers.push({
          query,
          from: sent.length,
          events: await follower(api, { ...query, from: 'next' }),
        });
      const padding = pick([0, 0, 10_000]);
      const messages = range(0, pick([1, 3, 150])).map((index) => ({
        key: pick([...keys, undefined]),
        headers: { type: pick(['paid', 'sent']) },
        text: `${sent.length + index}`.padEnd(padding),
      }));
      sent.push(...messages);
      await publish(messages);
    }

    for (const { query, from, events } of readers) {
      const wanted = sent
        .slice(from)
        .filter(({ key }) => query.key === undefined || key === query.key)
        .filter(({ headers }) => query.filter === undefined || headers.type === 'paid')
        .map(({ text }) => text);
      expect(wanted).not.toEqual([]);
      expect((await textsOf(events, wanted.length)).map(Number)).toEqual(wanted.map(Number));
    }
  },
);
