import { test as base, describe, expect } from 'vitest';
import { StoreError } from '../../lib/ports/store-error.ts';
import { decompress } from '../../lib/protocols/stream/codec/decompress.ts';
import { until } from '../amqp/broker.ts';
import { onFaultyStore, publishFrame, test, withStream } from './client.ts';
import {
  application,
  data,
  hex,
  lz4Frame,
  message,
  snappyFrame,
  string,
  subEntry,
} from './sections.ts';

const withIds = (text, first = 1) => [...text].map((one, at) => ({ id: first + at, message: one }));

test('RS8: an unnamed publisher gets its 64-bit ids back, also repeated ones', async ({
  client,
}) => {
  const id = 2n ** 64n - 1n;
  expect(await client.publish([...'ab'].map((one) => ({ id, message: one })))).toEqual([1, 1]);
  expect(await client.publish('c', { publisher: 9 })).toEqual([18]);
  await client.subscribe(0, 's');
  expect(await client.text(2)).toBe('ab');
});

test('RS8: a connection has one publisher per id, and per name on a stream', async ({ client }) => {
  const remove = (id) => client.code('deletePublisher', (fields) => fields.uint(1, id));
  expect(await client.declare(0, 's')).toBe(17);
  expect(await client.declare(1, 's', 'p')).toBe(1);
  expect(await client.declare(2, 's', 'p')).toBe(17);
  expect(await client.declare(2, 's', 'x'.repeat(256))).toBe(17);
  expect(await client.declare(2, 'missing')).toBe(2);
  expect([await remove(1), await remove(1)]).toEqual([1, 18]);
  expect(await client.declare(1, 's', 'p')).toBe(1);
});

base.each(['embedded', 'aws'])(
  'RS8: a named publisher stores each id once, and duplicates are confirmed (%s)',
  async (store) => {
    const { api, client } = await onFaultyStore({ store });
    const sequence = () => client.query('queryPublisherSequence', 'p', 's');
    const publish = (entries) => client.publish(entries, { publisher: 1 });
    await client.declare(1, 's', 'p');
    expect(await sequence()).toEqual([1, 0]);
    expect(await publish([...withIds('ab', 0), ...withIds('xc', 1)])).toEqual([1, 1, 1, 1]);
    const batch = { id: 3, ...subEntry(1, 'de') };
    expect(await publish([...withIds('x', 2), batch, batch])).toEqual([1, 1, 1]);
    expect(await publish([batch, ...withIds('fx', 2 ** 53 - 1)])).toEqual([1, 1, 17]);
    expect(await sequence()).toEqual([1, 2 ** 53 - 1]);
    await client.subscribe(0, 's');
    expect(await client.text(6)).toBe('abcdef');
    expect(api.errors).toEqual([]);
  },
);

base.each(['before', 'after'])(
  'RS8: a commit that fails %s its write closes the connection, and the retry stores each message once',
  async (when) => {
    const { api, store, listener, client } = await onFaultyStore();
    await client.declare(1, 's', 'p');
    const release = store.holdNext();
    store.failNext(when, new StoreError('down', { kind: 'unavailable', sideEffects: 'possible' }));
    // Each batch arrives while the one before it is being stored.
    client.socket.write(publishFrame(1, withIds('a')));
    await until(() => expect(store.calls('commit')).toBe(1));
    const large = { id: 3, message: data(Buffer.alloc(1_000_000)) };
    client.socket.write(publishFrame(1, withIds('b', 2)));
    for (let count = 0; count < 5; count++)
      client.socket.write(publishFrame(1, [{ ...large, id: 3 + count }]));
    await client.roundTrip();
    expect(client.answers).toEqual([]);
    release();
    await client.dropped();
    expect(client.answers).toEqual([[1n, 1]]);
    expect(store.calls('commit')).toBe(2);
    expect(api.errors).toMatchObject([{ event: 'stream_failed', operation: 'publish' }]);

    const retrying = await listener.open();
    await retrying.declare(0, 's', 'p');
    await retrying.publish(withIds('b34567', 2));
    await retrying.subscribe(0, 's');
    const firsts = (await retrying.take(7)).map((one) => (one.length > 1 ? '#' : String(one)));
    expect(firsts.join('')).toBe(when === 'before' ? 'ab34567' : 'ab####7');
  },
);

test('RS8: only the entry that the stream rejects gets an error', async ({ api, client }) => {
  await api.call('PATCH /v1/streams/s', { body: { deduplication: { header: 'id' } } });
  const withId = (id, more = {}) => message(application({ id: string(id), ...more }), data(id));
  const invalid = withId('b', { 'x-cache-ttl': string('soon') });
  expect(await client.publish([withId('a'), invalid, withId('a'), withId('c')])).toEqual([
    1, 17, 1, 1,
  ]);
  await client.subscribe(0, 's');
  expect(await client.take(2)).toEqual([withId('a'), withId('c')]);
});

base('RS4: a lost socket and a Close finish the accepted publishes', async () => {
  const { store, listener, client } = await onFaultyStore();
  const other = await withStream(listener);
  const release = store.holdNext();
  client.socket.write(publishFrame(0, withIds('a')));
  await until(() => expect(store.calls('commit')).toBe(1));
  client.socket.end(publishFrame(0, withIds('b')));
  await client.closed;
  other.socket.write(publishFrame(0, withIds('c')));
  const closing = other.code('close', (fields) => fields.uint(2, 1).text('bye'));
  release();
  expect(await closing).toBe(1);
  expect(other.answers).toEqual([[1n, 1]]);
  const reader = await listener.open();
  await reader.subscribe(0, 's');
  expect([...(await reader.text(3))].sort()).toEqual(['a', 'b', 'c']);
});

test('RS9: sub-entry batches are unpacked, with the filter value of their entry', async ({
  api,
  client,
}) => {
  const entries = [0, 1, 2, 3, 4].map((codec) => ({
    ...subEntry(codec, `${codec}-`),
    filter: 'f',
  }));
  expect(await client.publish([...entries, { message: 'z' }], { version: 2 })).toEqual(
    Array(6).fill(1),
  );
  await client.subscribe(0, 's');
  expect(await client.text(11)).toBe('0-1-2-3-4-z');
  const { messages } = (await api.call('GET /v1/streams/s/messages?filter=f')).json();
  expect(messages).toHaveLength(10);
});

test('RS9: a damaged or oversized batch gets 17, and its neighbours are stored', async ({
  client,
}) => {
  const bombs = [1, 2, 3, 4].map((codec) => ({
    ...subEntry(codec, [Buffer.alloc(200_000)]),
    size: 100,
  }));
  const bad = [
    ...bombs,
    { ...subEntry(4, 'a'), size: 2 ** 32 - 1 },
    subEntry(1, Array(10_001).fill('')),
    subEntry(1, [Buffer.alloc(2 ** 20 + 1)]),
    { ...subEntry(0, 'ab'), count: 1 },
    { ...subEntry(0, 'ab'), count: 3 },
    { ...subEntry(0, 'a'), codec: 5 },
    { ...subEntry(1, Array(1_000).fill('')), filter: 'x'.repeat(30_000) },
  ];
  const codes = await client.publish(['a', ...bad, 'b'], { version: 2 });
  expect(codes).toEqual([1, ...bad.map(() => 17), 1]);
  await client.subscribe(0, 's');
  expect(await client.text(2)).toBe('ab');
});

base(
  'RS3 RS9: reading pauses at 8 MiB of uncommitted messages, counted after decompression',
  async () => {
    const { store, listener, client } = await onFaultyStore();
    const release = store.holdNext();
    const entry = subEntry(4, Array(3).fill(Buffer.alloc(1_000_000)));
    const frames = [1, 2, 3].map((id) => publishFrame(0, [{ id, ...entry }]));
    // The server would answer this one at once.
    client.socket.write(Buffer.concat([...frames, publishFrame(9, withIds('x', 4))]));
    await until(() => expect(store.calls('commit')).toBe(1));
    await (await listener.open()).roundTrip();
    expect(client.answers).toEqual([]);
    release();
    await until(() => expect(client.answers.map(([, code]) => code).sort()).toEqual([1, 1, 1, 18]));
  },
);

describe('RS9: the decoders of Snappy and LZ4', () => {
  const snappy = (block) => String(decompress(2, snappyFrame(hex(block)), 400));
  const lz4 = (block) => String(decompress(3, lz4Frame(hex(block)), 400));

  base('repeat earlier output, also where it overlaps', () => {
    expect(snappy('0f 04 6162 05 02 0e 0100 0f 09000000')).toBe('abababaaaaaabab');
    expect(snappy(`3d f0 3c ${'61'.repeat(61)}`)).toBe('a'.repeat(61));
    expect(lz4('21 6162 0200 10 63')).toBe('abababac');
    expect(lz4('1f 61 0100 ff01 00')).toBe('a'.repeat(276));
  });

  base.each([
    ['a literal of nearly 2^32 bytes', () => snappy('01 fc faffffff 00')],
    ['a block shorter than it declares', () => snappy('05 00 61')],
    ['a copy from before the start', () => snappy('05 00 61 01 02')],
    ['a copy from no distance', () => lz4('10 61 0000 00')],
    ['a copy beyond the declared size', () => lz4('1f 61 0100 ffff00')],
  ])('refuse %s', (_, decode) => {
    expect(decode).toThrow(RangeError);
  });
});
