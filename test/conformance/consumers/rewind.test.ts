/** A rewind takes effect while its consumer is being read. */
import { setImmediate } from 'node:timers/promises';
import { expect } from 'vitest';
import { inProcess, test } from '../../support/api-test.ts';
import { clientOf } from '../../support/client/client-api.ts';
import { store, storedOf } from '../../support/consumers/consumer-steps.ts';
import { STREAM } from '../../support/publish/publish-steps.ts';
import { createLineReader } from '../../support/read/line-reader.ts';
import { retained } from '../../support/read/read-steps.ts';

const clockTest = inProcess('its hand on the clock');
const C = { stream: 's', name: 'c' };
const read = async (api, query = '') =>
  (await api.call(`GET ${STREAM}/messages?consumer=c&${query}`)).json();

test.for([
  { stored: 4, put: 3, start: 3 },
  { stored: 4, put: 4, start: 6 },
  { stored: 4, put: 5, start: 6 },
  { stored: 4, put: 8, start: 8 },
  { stored: undefined, put: 3, start: 3 },
  { stored: undefined, put: 4, start: 6 },
])(
  'C8: with $stored stored, a reader of 4 and 5 continues at $start after a PUT of $put',
  async ({ stored, put, start }, { api }) => {
    await retained(api, 0, 10);
    if (stored !== undefined) await store(api, 'c', stored);
    const { next, generation } = await read(api, 'from_default=4&limit=2');
    await store(api, 'c', put);

    expect((await read(api, `commit=${next}&generation=${generation}`)).resolved.offset).toBe(
      start,
    );
    expect(await storedOf(api, 'c')).toBe(start);
  },
);

test('C8: each rewind refuses earlier commits that come with a position', async ({ api }) => {
  await retained(api, 0, 10);
  await store(api, 'c', 5);
  const { generation } = await store(api, 'c', 4);
  await store(api, 'c', 3);

  expect(await read(api, `from=8&commit=8&generation=${generation}`)).toMatchObject({
    code: 'consumer_rewound',
    next: 3,
    side_effects: 'none',
  });
});

test.for(['continues', 'stops'])(
  'C8: consume() keeps a rewind when it %s',
  async (action, { api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 5);
    const stop = new AbortController();
    const pages = clientOf(api).consume({ ...C, signal: stop.signal });
    expect([...(await pages.next()).value.messages]).toHaveLength(5);
    await store(api, 'c', 1);
    if (action === 'stops') stop.abort();

    expect((await pages.next()).value?.start).toBe(action === 'stops' ? undefined : 1);
    await pages.return();
    expect(await storedOf(api, 'c')).toBe(1);
  },
);

test.for(['read', 'pages', 'follow', 'consume'])(
  'C8: an ack during or after %s() cannot undo a rewind',
  async (method, { api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 5);
    const client = clientOf(api);
    const reader = client[method]({ stream: 's', consumer: 'c' });
    await reader.next();
    await store(api, 'c', 1);

    await expect(client.consumer(C).ack(5)).rejects.toMatchObject({ code: 'consumer_rewound' });
    await reader.return();
    await expect(client.consumer(C).ack(5)).rejects.toMatchObject({ code: 'consumer_rewound' });
    expect(await storedOf(api, 'c')).toBe(1);
  },
);

test.for(
  Object.entries({
    'a new reader': (client) => Array.fromAsync(client.read({ stream: 's', consumer: 'c' })),
    'get()': (client) => client.consumer(C).get(),
    'set()': (client) => client.consumer(C).set(1),
  }),
)(
  'C8: acks are accepted again after %s, but not while the earlier reader runs',
  async ([, startAgain], { api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 5);
    const client = clientOf(api);
    const reader = client.read({ stream: 's', consumer: 'c' });
    await reader.next();
    await store(api, 'c', 1);
    await startAgain(client);
    await expect(client.consumer(C).ack(5)).rejects.toMatchObject({ code: 'consumer_rewound' });
    await reader.return();
    await startAgain(client);

    expect(await client.consumer(C).ack(1)).toBe(2);
  },
);

test.for([0, 3])(
  'C8: a PUT of %i after a deletion is a rewind for a reader that had stored more',
  async (put, { api }) => {
    await retained(api, 0, 10);
    const pages = clientOf(api).consume({ ...C, pageMessages: 4 });
    await pages.next();
    await pages.next();
    await api.call(`DELETE ${STREAM}/consumers/c`);
    await store(api, 'c', put);

    expect((await pages.next()).value.start).toBe(put);
    await pages.return();
  },
);

test('C8: an ack cannot undo a rewind that followed a deletion', async ({ api }) => {
  await retained(api, 0, 10);
  const client = clientOf(api);
  await Array.fromAsync(client.read({ stream: 's', consumer: 'c' }));
  await client.consumer(C).ack(4);
  await api.call(`DELETE ${STREAM}/consumers/c`);
  await store(api, 'c', 0);

  await expect(client.consumer(C).ack(9)).rejects.toMatchObject({ code: 'consumer_rewound' });
});

clockTest(
  'C9: an event stream outlasts a checkpoint, ends after a rewind, and resumes there',
  async ({ api }) => {
    await retained(api, 0, 10);
    const open = (headers) => api.open(`GET ${STREAM}/messages?consumer=c&as=sse`, { headers });
    const lines = createLineReader(await open({}));
    const nextEvent = async () => {
      const fields = [];
      for (let line = await lines.line(); line; line = await lines.line()) fields.push(line);
      return fields.join('\n');
    };
    const afterHeartbeat = async () => {
      const event = nextEvent();
      await setImmediate();
      await api.clock.advance(15_000);
      return await event;
    };
    expect(await nextEvent()).toContain('event: batch');
    expect(await nextEvent()).toContain('event: ping');
    await store(api, 'c', 10);
    expect(await afterHeartbeat()).toContain('event: ping');
    await store(api, 'c', 2);
    const error = await afterHeartbeat();
    expect(error).toContain('"code":"consumer_rewound"');
    expect(await nextEvent()).toContain('[DONE]');

    const resumed = await open({ 'last-event-id': /^id: (.*)/m.exec(error)[1] });
    expect(JSON.parse(resumed.headers.get('varve-resolved')).offset).toBe(2);
    await resumed.body.cancel();
  },
);
