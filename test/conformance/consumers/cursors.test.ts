/** One opaque value continues a read, and commits it. */
import { expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { test } from '../../support/api-test.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { ack, consumerPath, store, storedOf } from '../../support/consumers/consumer-steps.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { range, retained } from '../../support/read/read-steps.ts';

const C = { stream: 's', name: 'c' };
const MISMATCH = { status: 409, code: 'selection_mismatch', side_effects: 'none' };
const REQUIRED = { status: 409, code: 'cursor_required', side_effects: 'none' };

async function read(api: Api, query: string) {
  return (await api.call(`GET ${STREAM}/messages?${query}`)).json();
}

const offsetsIn = ({ messages }) => messages.map(({ offset }) => offset);

/** Offsets 0 to 8, with the keys a, b and c in turn. */
async function publishKeys(api: Api): Promise<void> {
  const messages = range(0, 9).map((n) => ({
    key: 'abc'[n % 3],
    text: `${n}`,
    headers: { n, all: 1 },
  }));
  await ok(api, `POST ${STREAM}/messages?create=true`, { messages });
}

test('O27: a cursor continues a read, in a query, a body and a header', async ({ api }) => {
  await retained(api, 0, 6);
  const first = await api.call(`GET ${STREAM}/messages?limit=2&as=ndjson`);
  const second = await read(api, `from=${first.headers.get('varve-cursor')}&limit=2`);
  const third = await ok(api, `POST ${STREAM}/read`, { from: second.cursor });

  expect([second, third].map(offsetsIn)).toEqual([
    [2, 3],
    [4, 5],
  ]);
  expect(second.warnings).toBeUndefined();
  expect(await ok(api, `GET ${STREAM}/offsets?from=${second.cursor}`)).toMatchObject({
    resolved: { offset: 4 },
  });
});

test('O27: a cursor fails at a gap, unless the read allows it', async ({ api }) => {
  await retained(api, 0, 10);
  const { cursor } = await read(api, 'consumer=c&limit=2');
  await ok(api, `POST ${STREAM}/trim`, { before: 5 });

  for (const start of [`from=${cursor}`, `consumer=c&commit=${cursor}`]) {
    expect(await read(api, start)).toMatchObject({ code: 'offset_trimmed', first_available: 5 });
    expect(await read(api, `${start}&on_gap=continue`)).toMatchObject({ gap: { missing: 3 } });
  }
});

test('O27: the cursor of a deleted stream, or a damaged one, reads and stores nothing', async ({
  api,
}) => {
  await retained(api, 0, 3);
  const { cursor } = await read(api, '');
  await ok(api, `DELETE ${STREAM}`);
  await retained(api, 0, 5);

  for (const field of ['from', 'consumer=c&commit']) {
    expect(await read(api, `${field}=${cursor}`)).toMatchObject({ code: 'stream_recreated' });
    expect(await read(api, `${field}=${cursor.slice(0, -1)}`)).toMatchObject({ status: 400 });
  }
  expect(await storedOf(api, 'c')).toBe('no_stored_offset');
});

test('O27 C8: a committed cursor stores its offset, but does not undo a rewind', async ({
  api,
}) => {
  await retained(api, 0, 10);
  const first = await read(api, 'consumer=c&limit=4');
  const second = await read(api, `consumer=c&limit=4&commit=${first.cursor}`);
  expect([second.resolved.offset, await storedOf(api, 'c')]).toEqual([4, 4]);
  await store(api, 'c', 1);

  expect(await ack(api, 'c', second.cursor)).toMatchObject({ code: 'consumer_rewound' });
  const third = await read(api, `consumer=c&limit=4&commit=${second.cursor}`);
  expect(third).toMatchObject({ resolved: { offset: 1 }, warnings: [{ code: 'commit_ignored' }] });
  expect(await ack(api, 'c', third.cursor)).toMatchObject({ next: 5 });
});

test('O27 LR6: an immutable page has the same cursor after the stream has grown', async ({
  api,
}) => {
  await createStream(api, { segment_max_bytes: 1 });
  for (const _ of range(0, 3)) await publishKeys(api);
  const { cursor } = await read(api, 'from=0&limit=2');
  const page = () => api.call(`GET ${STREAM}/messages?from=${cursor}&limit=2`);
  const before = await page();
  await publishKeys(api);

  expect(before.headers.get('cache-control')).toContain('immutable');
  expect((await page()).text).toBe(before.text);
});

test('O27: the client continues after a message or a page, and commits any page', async ({
  api,
}) => {
  await publishKeys(api);
  const client = clientOf(api);
  const stream = client.stream('s');
  const [first] = await all(stream.read({ key: 'b' }));
  const rest = await all(stream.read({ key: 'b', from: first.cursor }));
  expect(rest.map(({ offset }) => offset)).toEqual([4, 7]);

  await store(api, 'c', 1);
  await store(api, 'c', 0);
  const [, second] = await all(stream.pages({ consumer: 'c', pageBytes: 1, limit: 2 }));
  const [next] = await all(stream.read({ consumer: 'c', commit: second.cursor }));
  expect([next.offset, await storedOf(api, 'c')]).toEqual([2, 2]);
  expect(
    await clientOf(api)
      .consumer(C)
      .ack((await read(api, 'consumer=c')).cursor),
  ).toBe(9);
});

test('O27 C15: a page that continues a cursor keeps its selection', async ({ api }) => {
  await publishKeys(api);
  const first = await read(api, 'consumer=c&key=a&limit=1');
  const rest = await read(api, `from=${first.cursor}&key=a`);
  expect(await ack(api, 'c', rest.cursor)).toMatchObject({ next: 9 });

  expect(await read(api, 'consumer=c&key=b')).toMatchObject(MISMATCH);
  expect(await read(api, 'consumer=c&key=a')).toMatchObject({ next: 9 });
});

test.for(['key=b', ''])(
  'O27 C15: a cursor that is continued with "%s" cannot be committed for its first key',
  async (other, { api }) => {
    await publishKeys(api);
    const first = await read(api, 'consumer=c&key=a&limit=1');
    await ack(api, 'c', first.cursor);
    const rest = await read(api, `from=${first.cursor}&${other}`);

    expect(rest.next).toBe(9);
    expect(await ack(api, 'c', rest.cursor)).toMatchObject(MISMATCH);
  },
);

test.for([
  ['from and commit', ({ cursor }) => `consumer=c&from=${cursor}&commit=${cursor}`],
  ['from', ({ cursor }) => `from=${cursor}`],
  ['commit', ({ cursor, next }) => `consumer=c&from=${next}&commit=${cursor}`],
] as const)(
  'O27 C14: a page keeps the generation of the cursor in %s, until the next rewind',
  async ([, queryAfter], { api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 5);
    await store(api, 'c', 0);
    let page = await read(api, 'consumer=c&limit=2');
    for (const _ of range(0, 3)) page = await read(api, `${queryAfter(page)}&limit=2`);

    expect(await ack(api, 'c', page.cursor)).toMatchObject({ next: 8 });
    await store(api, 'c', 1);
    page = await read(api, `from=${page.cursor}`);
    expect(await ack(api, 'c', page.cursor)).toMatchObject({ code: 'consumer_rewound' });
  },
);

test('O27 LR6: an immutable page keeps the generation and selection of its cursor', async ({
  api,
}) => {
  await createStream(api, { segment_max_bytes: 1 });
  for (const _ of range(0, 3)) await publishKeys(api);
  await store(api, 'c', 5);
  await store(api, 'c', 0);
  const { cursor } = await read(api, 'consumer=c&key=a&limit=1');
  const page = () => api.call(`GET ${STREAM}/messages?from=${cursor}&key=a&limit=1`);
  const before = await page();

  expect(before.headers.get('cache-control')).toContain('immutable');
  expect(await ack(api, 'c', before.json().cursor)).toMatchObject({ next: 4 });
  expect(await read(api, 'consumer=c&key=b')).toMatchObject(MISMATCH);
  await store(api, 'c', 0);
  expect((await page()).text).toBe(before.text);
});

test('O27 C14 C15: the client continues a saved cursor with its generation and selection', async ({
  api,
}) => {
  await publishKeys(api);
  await store(api, 'c', 5);
  await store(api, 'c', 0);
  const { cursor: from } = await read(api, 'consumer=c&key=a&limit=1');
  const pages = await all(clientOf(api).stream('s').pages({ from, key: 'a', limit: 1 }));
  expect(await ack(api, 'c', pages.at(-1).cursor)).toMatchObject({ next: 4 });
  expect(await read(api, 'consumer=c&key=b')).toMatchObject(MISMATCH);

  const client = clientOf(api);
  await all(client.read({ stream: 's', consumer: 'c', from, key: 'a' }));
  expect(await client.consumer(C).ack(6)).toBe(7);
});

test.for([false, true])(
  'C14 C15: the client commits the cursor of a message as its reader would, with from: %s',
  async (hasFrom, { api }) => {
    await publishKeys(api);
    await store(api, 'c', 5);
    await store(api, 'c', 0);
    const stream = clientOf(api).stream('s');
    const after = (commit, key = 'a') =>
      all(stream.read({ consumer: 'c', key, limit: 1, commit, ...(hasFrom && { from: commit }) }));
    const [first] = await after(undefined);
    for (const _ of range(0, 2))
      await expect(after(first.cursor, 'b')).rejects.toMatchObject({ code: MISMATCH.code });
    const [second] = await after(first.cursor);
    const [third] = await after(second.cursor);

    expect([third.offset, await storedOf(api, 'c')]).toEqual([6, 4]);
    await store(api, 'c', 0);
    await after(third.cursor).catch(({ code }) => expect(code).toBe('consumer_rewound'));
    expect(await storedOf(api, 'c')).toBe(0);
  },
);

test('C14: a commit without a generation is stored only until the consumer is rewound', async ({
  api,
}) => {
  await retained(api, 0, 10);
  await read(api, 'consumer=c&commit=3');
  await store(api, 'c', 4);
  expect(await ack(api, 'c', 5)).toMatchObject({ next: 6 });
  const { generation, warnings } = await store(api, 'c', 0);

  expect(warnings).toBeUndefined();
  expect(await read(api, 'consumer=c&commit=10')).toMatchObject(REQUIRED);
  expect(await ack(api, 'c', 9)).toMatchObject(REQUIRED);
  expect(await ack(api, 'c', (await read(api, '')).cursor)).toMatchObject(REQUIRED);
  expect(offsetsIn(await read(api, 'consumer=c'))).toEqual(range(0, 10));
  await read(api, `consumer=c&commit=7&generation=${generation}`);
  expect(await storedOf(api, 'c')).toBe(7);
});

test('C14: the client can ack after it has asked for the offset of a rewound consumer', async ({
  api,
}) => {
  await retained(api, 0, 10);
  await store(api, 'c', 5);
  await store(api, 'c', 2);
  const consumer = clientOf(api).consumer(C);

  await expect(consumer.ack(6)).rejects.toMatchObject({ code: 'cursor_required' });
  await consumer.get();
  expect(await consumer.ack(6)).toBe(7);
  await consumer.set(1);
  expect(await consumer.ack(3)).toBe(4);
});

test.for(['key=b', '', 'key=a&filter={"all":1}'])(
  'C15: after a commit for one key, a read with "%s" is refused until a seek',
  async (other, { api }) => {
    await publishKeys(api);
    const { cursor } = await read(api, 'consumer=c&key=a&limit=2');
    expect(await read(api, `consumer=c&commit=${cursor}&${other}`)).toMatchObject(MISMATCH);
    await read(api, `consumer=c&key=a&commit=${cursor}`);

    for (const commit of ['', '&commit=9']) {
      const refusal = await read(api, `consumer=c&${other}${commit}`);
      expect(refusal).toMatchObject(MISMATCH);
      expect(refusal.detail).toContain('varve consumers seek s c 4');
    }
    expect(await ok(api, `GET ${STREAM}/offsets?consumer=c`)).toMatchObject({
      resolved: { offset: 4 },
    });
    await store(api, 'c', 4);
    const page = await read(api, `consumer=c&${other}`);
    expect(await ack(api, 'c', page.cursor)).toMatchObject({ next: 9 });
    expect(await read(api, 'consumer=c&key=a')).toMatchObject(MISMATCH);
    await ok(api, `DELETE ${consumerPath('c')}`);
    expect(offsetsIn(await read(api, 'consumer=c&key=a'))).toEqual([0, 3, 6]);
  },
);

test('C15: the same conditions in another order or form are the same selection', async ({
  api,
}) => {
  await publishKeys(api);
  await read(api, 'consumer=c&commit=1&filter={"all":1,"n":[1,2]}');
  await ack(api, 'c', 1);

  const filter = [{ n: ['2', '1'] }, { all: '1' }];
  expect(offsetsIn(await ok(api, `POST ${STREAM}/read`, { consumer: 'c', filter }))).toEqual([2]);
  expect(await read(api, 'consumer=c&filter={"all":1,"n":[1,2]}&match=any')).toMatchObject(
    MISMATCH,
  );
});

test.for(['consume', 'ack'])('C15: the client stores its key with %s', async (way, { api }) => {
  await publishKeys(api);
  async function readKey(key: string): Promise<number> {
    const client = clientOf(api);
    if (way === 'consume')
      return (await all(client.consume({ ...C, key, stopWhenIdle: true })))[0].count;
    const messages = await all(client.read({ stream: 's', consumer: 'c', key }));
    await client.consumer(C).ack(messages.at(-1).offset);
    return messages.length;
  }

  expect(await readKey('a')).toBe(3);
  await expect(readKey('b')).rejects.toMatchObject({ code: 'selection_mismatch' });
  await publishKeys(api);
  expect(await readKey('a')).toBe(3);
});
