import { test as base, expect } from 'vitest';
import { passSeconds, runningApi, until } from '../amqp/broker.ts';
import { onFaultyStore, startListener, test, withStream, writePosition } from './client.ts';
import { data } from './sections.ts';

async function publishApart({ api, client }, ...batches) {
  for (const batch of batches) {
    await client.publish(batch);
    await api.clock.advance(1_000);
  }
}

async function stats(client) {
  const fields = await client.request('streamStats', (request) => request.text('s'));
  expect(fields.uint(2)).toBe(1);
  return Object.fromEntries(fields.list(() => [fields.text(), fields.int64()]));
}

test('RS10: a subscription starts at each kind of offset', async ({ api, client }) => {
  await publishApart({ api, client }, 'ab');
  const time = new Date(api.clock.nowMs());
  await publishApart({ api, client }, 'cd', 'ef');
  const starts = [
    ['first', 0],
    ['last', 4],
    ['next', 6],
    [3, 3],
    [time, 2],
    [2 ** 60, 6],
    [new Date(-5), 0],
  ];
  for (const [id, [from, offset]] of starts.entries()) {
    const resolved = await client.request('resolveOffsetSpec', (fields) =>
      writePosition(fields.text('s'), from).properties({}),
    );
    expect([resolved.uint(2), resolved.uint(2), resolved.int64()]).toEqual([1, 4, offset]);
    expect(await client.subscribe(id, 's', { from })).toBe(1);
  }
  await client.publish('g');
  const textOf = (id) =>
    client.chunks.flatMap((chunk) => (chunk.id === id ? chunk.messages : [])).join('');
  await until(() =>
    expect(starts.map((_, id) => textOf(id))).toEqual(starts.map(([, at]) => 'abcdefg'.slice(at))),
  );
  expect(await client.subscribe(0, 's')).toBe(3);
  expect(await client.subscribe(9, 'missing')).toBe(2);
  expect([await client.unsubscribe(0), await client.unsubscribe(0)]).toEqual([1, 4]);
});

test('RS10: one credit is one chunk, and version 2 names the newest chunk', async ({
  api,
  client,
}) => {
  await publishApart({ api, client }, 'ab', 'c', 'd');
  await client.request('exchangeCommandVersions', (fields) =>
    fields.uint(4, 1).uint(2, 8).uint(2, 1).uint(2, 2),
  );
  await client.subscribe(0, 's', { credit: 1 });
  await client.roundTrip();
  await until(() => expect(client.chunks).toMatchObject([{ base: 0, lastChunk: 3 }]));
  client.send('credit', (fields) => fields.uint(1, 0).uint(2, 1));
  client.send('credit', (fields) => fields.uint(1, 7).uint(2, 1));
  const refusal = await client.next('credit');
  expect([refusal.uint(2), refusal.uint(1)]).toEqual([4, 7]);
  await client.roundTrip();
  const { messages } = (await api.call('GET /v1/streams/s/messages')).json();
  expect(client.chunks.map(({ timeMs }) => timeMs)).toEqual(
    [0, 2].map((at) => messages[at].timestamp),
  );
  expect(await client.text(3)).toBe('abc');
});

test('RS10: offsets that retention took from a reader are logged', async ({ api, client }) => {
  await client.subscribe(0, 's', { credit: 0 });
  await publishApart({ api, client }, 'a', 'bc', 'd');
  await api.call('POST /v1/streams/s/trim', { body: { before: 3 } });
  client.send('credit', (fields) => fields.uint(1, 0).uint(2, 9));
  expect(await client.text(2)).toBe('ad');
  await until(() => expect(api.warnings).toMatchObject([{ reason: 'retention', count: 2 }]));
});

base('RS3 RS10: a reader that stalls is not read ahead of, and others are served', async () => {
  const { store, listener, client } = await onFaultyStore();
  const count = 40;
  for (let sent = 0; sent < count; sent++) await client.publish([data(Buffer.alloc(1_000_000))]);
  const stalled = await listener.open();
  await stalled.subscribe(0, 's', { credit: 0 });
  stalled.socket.pause();
  stalled.send('credit', (fields) => fields.uint(1, 0).uint(2, 1_000));
  await client.subscribe(0, 's');
  await client.take(count);
  expect(store.calls('readChunks')).toBeLessThan(count * 1.5);
  stalled.socket.resume();
  await stalled.take(count);
});

test('RS11: a filter is exact, and a chunk never skips an offset', async ({ api, client }) => {
  const values = ['a', 'a', 'b', 'c,d', undefined, 'a,b', 'ab'];
  await client.publish(
    values.map((filter, at) => ({ filter, message: String(at) })),
    { version: 2 },
  );
  const many = Object.fromEntries(
    Array.from({ length: 200 }, (_, at) => [`filter.${at}`, `v${at}`]),
  );
  for (const [properties, expected] of [
    [{ ...many, 'filter.200': 'a' }, '015'],
    [{ 'filter.0': 'c,d', 'filter.1': 'b', 'match-unfiltered': 'true' }, '2345'],
    [{ 'match-unfiltered': 'true' }, '0123456'],
  ]) {
    await client.subscribe(0, 's', properties);
    const offsets = () =>
      client.chunks.flatMap(({ base, messages }) => messages.map((_, at) => base + at));
    await until(() => expect(offsets().join('')).toBe(expected));
    await client.unsubscribe(0);
    expect(await client.text(1)).toBe(expected);
  }
  expect(api.warnings).toEqual([]);
});

test('RS12: statistics name the retained range', async ({ api, client }) => {
  expect(Object.values(await stats(client))).toEqual([-1, -1, -1, -1]);
  await publishApart({ api, client }, 'a', 'bcd');
  const expected = {
    first_chunk_id: 0,
    last_chunk_id: 1,
    committed_chunk_id: 1,
    committed_offset: 3,
  };
  expect(await stats(client)).toEqual(expected);
  await api.call('POST /v1/streams/s/trim', { body: { before: 2 } });
  expect(Object.values(await stats(client))).toEqual([2, 2, 2, 3]);
});

test('RS12: a stored offset can move back, and is clamped to the end', async ({ api, client }) => {
  const query = () => client.query('queryOffset', 'c', 's');
  await client.publish('abc');
  expect(await query()).toEqual([19, 0]);
  for (const [stored, expected] of [
    [1, [1, 1]],
    [0, [1, 0]],
    [99, [1, 2]],
    [100, [1, 2]],
    [-1, [19, 0]],
  ]) {
    client.store('c', 's', stored);
    expect(await query()).toEqual(expected);
  }
  client.store('c', 'missing', 0);
  expect(await client.query('queryOffset', 'c', 'missing')).toEqual([2, 0]);
  expect(api.warnings.map(({ reason }) => reason)).toEqual([
    expect.stringContaining('beyond the end'),
    'stream "missing" does not exist',
  ]);
});

async function onTable() {
  const saved = [];
  const wrapConsumers = (consumers) => ({
    ...consumers,
    save: (streamId, name, change) => {
      if (name === 'c') saved.push(change.next);
      return consumers.save(streamId, name, change);
    },
  });
  const api = runningApi({ store: 'aws', wrapConsumers });
  const listener = await startListener(api, { ownsStore: false });
  return { api, saved, listener, client: await withStream(listener) };
}

base('RS12: 2,000 offsets take a few writes, and HTTP resumes after the last', async () => {
  const { api, saved, client } = await onTable();
  await client.publish([...Array(2_000).fill('x'), data('next')]);
  const startMs = api.clock.elapsedMs();
  for (let offset = 0; offset < 2_000; offset++) {
    client.store('c', 's', offset);
    if (offset % 100 === 0) await client.roundTrip();
  }
  expect(await client.query('queryOffset', 'c', 's')).toEqual([1, 1_999]);
  expect(saved.length).toBeLessThanOrEqual(2 + (api.clock.elapsedMs() - startMs) / 1_000);
  const { messages } = (await api.call('GET /v1/streams/s/messages?consumer=c')).json();
  expect(messages).toMatchObject([{ offset: 2_000 }]);
});

base('RS12: a second, an Unsubscribe and a Close each write the waiting offset', async () => {
  const { api, saved, client } = await onTable();
  await client.publish('abcdef');
  await client.subscribe(0, 's');
  const flushes = [
    () => client.roundTrip().then(() => passSeconds(api, 1)),
    () => client.unsubscribe(0),
    () => client.code('close', (fields) => fields.uint(2, 1).text('')),
  ];
  for (const [round, flush] of flushes.entries()) {
    client.store('c', 's', 2 * round);
    client.store('c', 's', 2 * round + 1);
    await flush();
    expect(saved.at(-1)).toBe(2 * round + 2);
  }
});

base('RS12: an offset that has waited does not reach a recreated stream', async () => {
  const { api, client } = await onTable();
  await client.publish('ab');
  client.store('c', 's', 0);
  await client.query('queryOffset', 'c', 's');
  client.store('c', 's', 1);
  await client.roundTrip();
  await api.call('DELETE /v1/streams/s');
  await api.call('POST /v1/streams/s/messages?create=true', { body: 'unread' });
  expect(await client.query('queryOffset', 'c', 's')).toEqual([19, 0]);
});

test('RS18: a rewind warns that a stream client may undo or ignore it', async ({ api, client }) => {
  await client.publish('abcd');
  client.store('app', 's', 3);
  await client.query('queryOffset', 'app', 's');

  for (const next of [2, 1, 0]) {
    const { warnings } = (
      await api.call('PUT /v1/streams/s/consumers/app', { body: { next } })
    ).json();
    expect(warnings).toMatchObject([{ code: 'rewind_unprotected' }]);
    expect(warnings[0].message.includes('set that to first')).toBe(next < 2);
  }
});
