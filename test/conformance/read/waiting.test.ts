/** Long polling: when a waiting read returns, and its response. */
import { describe, expect } from 'vitest';
import { type Answer, type Api, START_MS } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { batchOfSize, streamName } from '../../support/batches.ts';
import { settle } from '../../support/manual-clock.ts';
import {
  createStream,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import {
  pageOf,
  publishEach,
  type Query,
  read,
  readPage,
  trim,
} from '../../support/read/read-steps.ts';

const localTest = inProcess('its hand on the clock');

function appendOf(count: number) {
  return { stream: streamName('s'), timeMs: START_MS, batch: batchOfSize(count, 1) };
}

/** Starts a read and tracks whether it has returned. */
async function begin(api: Api, query: Query) {
  let completed: Answer | undefined;
  const response = read(api, query).then((result) => {
    completed = result;
    return result;
  });
  await settle();
  return { page: async () => pageOf(await response), isAnswered: () => completed !== undefined };
}

localTest('LR1: a publish ends the wait immediately', async ({ api }) => {
  await createStream(api);
  await publishEach(api, 3);
  const waiting = await begin(api, { from: 3, wait: 20 });
  await api.clock.advance(1_000);
  expect(waiting.isAnswered()).toBe(false);
  await publish(api, [{ text: 'x' }]);

  expect(await waiting.page()).toEqual({
    messages: [{ offset: 3, timestamp: api.clock.nowMs(), text: 'x' }],
    next: 4,
    first: 0,
    tail: 4,
    up_to_date: true,
    resolved: { from: '3', offset: 3, why: 'the offset asked for' },
    stream_id: expect.any(String),
    poll_after_ms: 0,
    source_id: expect.any(String),
    cursor: expect.any(String),
  });
  expect(api.clock.waiting()).toBe(0);
});

localTest.for([1, 20])(
  'LR1 O15: the page is empty after %d s without a publish',
  async (wait, { api }) => {
    await createStream(api);
    await publishEach(api, 3);
    const waiting = await begin(api, { from: 3, wait });
    await api.clock.advance(wait * 1_000 - 1);
    expect(waiting.isAnswered()).toBe(false);
    await api.clock.advance(1);

    expect(await waiting.page()).toMatchObject({
      messages: [],
      next: 3,
      first: 0,
      tail: 3,
      up_to_date: true,
      resolved: { offset: 3 },
      poll_after_ms: expect.any(Number),
      source_id: expect.any(String),
      cursor: expect.any(String),
    });
  },
);

localTest.for<[string, Query]>([
  ['without a wait', { from: 3 }],
  ['with a wait of 0', { from: 3, wait: 0 }],
  ['with a message available', { from: 2, wait: 20 }],
])('LR1: %s a read returns immediately', async ([, query], { api }) => {
  await createStream(api);
  await publishEach(api, 3);

  expect((await readPage(api, query)).next).toBe(3);
  expect(api.clock.waiting()).toBe(0);
});

localTest('LR1: a read by POST also waits', async ({ api }) => {
  await createStream(api);
  const response = api.call(`POST ${STREAM}/read`, { body: { from: 'next', wait: 20 } });
  await settle();
  expect(api.clock.waiting()).toBe(1);
  await publishEach(api, 2);

  expect(pageOf(await response)).toMatchObject({ messages: [{}, {}], next: 2 });
});

localTest('LR2: a hundred readers are all woken by one publish', async ({ api }) => {
  await createStream(api);
  const pages = Array.from({ length: 100 }, () => readPage(api, { wait: 20 }));
  await settle();
  expect(api.clock.waiting()).toBe(100);
  await publish(api, [{ text: 'x' }]);

  const texts = (await Promise.all(pages)).map(({ messages }) => messages.map(({ text }) => text));
  expect(texts).toEqual(Array.from({ length: 100 }, () => ['x']));
});

test('LR2: a publish to another stream does not wake the reader', async ({ api }) => {
  await createStream(api);
  const waiting = await begin(api, { wait: 20 });
  await api.call('POST /v1/streams/other/messages?create=true', { body: 'x' });
  await settle();
  expect(waiting.isAnswered()).toBe(false);

  await publishEach(api, 1);
  expect((await waiting.page()).next).toBe(1);
});

test('LR2: a publish that races with the start of a wait is not missed', async ({ api }) => {
  await createStream(api);
  for (let n = 0; n < 50; n++) {
    const [page] = await Promise.all([
      readPage(api, { from: n, wait: 20 }),
      publish(api, numbered(1)),
    ]);
    expect(page).toMatchObject({ messages: [{ offset: n }], next: n + 1 });
  }
});

describe('until', () => {
  localTest('LR1 LR4: the wait ends at that time', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 3);
    const waiting = await begin(api, { from: 3, wait: 20, until: api.clock.nowMs() + 5_000 });
    await api.clock.advance(4_999);
    expect(waiting.isAnswered()).toBe(false);
    await api.clock.advance(1);

    expect(await waiting.page()).toMatchObject({ messages: [], next: 3, up_to_date: true });
    expect(api.clock.waiting()).toBe(0);
  });

  localTest('LR1 LR4: there is no wait when that time has passed', async ({ api }) => {
    await createStream(api);

    const page = { messages: [], next: 0, up_to_date: true };
    expect(await readPage(api, { wait: 20, until: api.clock.nowMs() })).toMatchObject(page);
  });

  localTest('LR1 LR4: a message with an earlier timestamp is returned', async ({ api }) => {
    await createStream(api);
    const waiting = await begin(api, { wait: 20, until: api.clock.nowMs() + 5_000 });
    await api.clock.advance(4_999);
    await publishEach(api, 1);

    expect(await waiting.page()).toMatchObject({ messages: [{ offset: 0 }], next: 1 });
  });

  localTest(
    'LR1 LR4: there is no wait when the stored messages are all too late',
    async ({ api }) => {
      await createStream(api);
      await publishEach(api, 3);

      expect(await readPage(api, { wait: 20, until: api.clock.nowMs() })).toMatchObject({
        messages: [],
        next: 0,
      });
    },
  );
});

describe('dropping messages under a waiting reader', () => {
  test('LR1 T12: causes no gap if it has already read them', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    const waiting = await begin(api, { from: 10, wait: 20 });
    await api.call(`POST ${STREAM}/purge`);
    await settle();
    expect(waiting.isAnswered()).toBe(false);
    await publishEach(api, 1);

    const page = await waiting.page();
    expect(page).toMatchObject({ messages: [{ offset: 10 }], next: 11, first: 10 });
    expect(page).not.toHaveProperty('gap');
  });

  localTest(
    'LR1 T11: causes a gap if they were published and dropped during the wait',
    async ({ api }) => {
      await createStream(api);
      await publishEach(api, 10);
      const waiting = await begin(api, { from: 10, wait: 20 });
      // Commit directly to the store, so that no reader is woken.
      await api.components.log.commit([appendOf(5)]);
      await trim(api, 15);

      expect(await waiting.page()).toMatchObject({
        messages: [],
        next: 15,
        gap: { requested: 10, first_available: 15, missing: 5 },
        resolved: { offset: 10 },
      });
    },
  );

  localTest('LR1 O5: causes a 410 instead of a gap with on_gap=error', async ({ api }) => {
    await createStream(api);
    await publishEach(api, 10);
    const response = read(api, { from: 10, wait: 20, on_gap: 'error' });
    await settle();
    await api.components.log.commit([appendOf(5)]);
    await trim(api, 15);

    expect(told(await response)).toMatchObject({ status: 410, first_available: 15 });
  });
});

localTest('LR5: a reader that disconnects stops waiting', async ({ api }) => {
  await createStream(api);
  const client = new AbortController();
  const response = api.call(`GET ${STREAM}/messages?wait=20`, { signal: client.signal });
  await settle();
  expect(api.clock.waiting()).toBe(1);
  client.abort();
  await settle();

  expect(api.clock.waiting()).toBe(0);
  expect((await response).json()).toMatchObject({ messages: [] });
});

localTest('LR5: shutdown ends waiting reads with an empty page', async ({ api }) => {
  await createStream(api);
  const waiting = await begin(api, { wait: 20 });
  await api.close();

  expect(await waiting.page()).toMatchObject({ messages: [], next: 0 });
});
