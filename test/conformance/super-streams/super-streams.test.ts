/** Super streams: declaring, listing and deleting them, their partitions, and key routing. */
import { describe, expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { declareStreams } from '../../support/exchanges/routing-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';
import {
  declareSuper,
  keyed,
  sendSuper,
  streamsFrom,
  superStreamPath,
} from '../../support/super-streams/super-stream-steps.ts';

const HEX = expect.stringMatching(/^[0-9a-f]{32}$/);

describe('declaring a super stream', () => {
  test('SS1: creates partitions that are streams with those settings', async ({ api }) => {
    const first = await declareSuper(api, 'o/1', { partitions: 2, max_age: '24h' });
    expect(first).toEqual({
      status: 201,
      name: 'o/1',
      super_stream_id: HEX,
      created_at: api.timeNow(),
      partition_count: 2,
      binding_keys: null,
      settings: { max_age: '1D' },
      effective_settings: expect.objectContaining({ max_age: { value: '1D', source: 'argument' } }),
      partitions: [
        { partition: 0, stream: 'o/1-0', stream_id: HEX, first: 0, next: 0 },
        { partition: 1, stream: 'o/1-1', stream_id: HEX, first: 0, next: 0 },
      ],
    });
    expect(told(await api.call(`GET ${superStreamPath('o/1')}`))).toEqual({
      ...first,
      status: 200,
    });
    expect(await streamsFrom(api, 'o/1')).toEqual(['o/1-0', 'o/1-1']);
    expect((await api.call('GET /v1/streams/o%2F1-1')).json()).toMatchObject({
      settings: { max_age: '1D' },
    });
  });

  test('SS1: accepts a thousand binding keys of maximum length', async ({ api }) => {
    const keys = Array.from({ length: 1_000 }, (_, index) => `${index}`.padEnd(255, 'k'));
    expect(await declareSuper(api, 'o', { binding_keys: keys })).toMatchObject({ status: 201 });
    const route = await api.call(`GET /v1/super-streams/o/route?routing_key=${keys[999]}`);
    expect(route.json()).toEqual({ partition: 999, stream: 'o-999' });
  });

  test('SS4 T17: is idempotent, and an empty body only checks that it exists', async ({ api }) => {
    const first = await declareSuper(api, 'o', { partitions: 2 });
    expect(await declareSuper(api, 'o', { partitions: 2 })).toEqual({ ...first, status: 200 });
    expect(await declareSuper(api, 'o')).toEqual({ ...first, status: 200 });
    expect(await declareSuper(api, 'missing')).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field: 'partitions',
    });
  });

  test.for([
    [{ partitions: 3 }, 'partitions', 3, 2],
    [{ binding_keys: ['a', 'b'] }, 'binding_keys', 'set', null],
    [{ partitions: 2, max_length: 5 }, 'max_length', 5, null],
  ] as const)(
    'SS4 T17: with the different settings %j is 409, naming the difference',
    async ([body, field, expected, actual], { api }) => {
      await declareSuper(api, 'o', { partitions: 2 });
      expect(await declareSuper(api, 'o', body)).toMatchObject({
        status: 409,
        code: 'settings_mismatch',
        field,
        expected,
        actual,
      });
      expect(await streamsFrom(api, 'o-')).toEqual(['o-0', 'o-1']);
    },
  );

  test.for([
    [{}, 'invalid_request', 'partitions'],
    [{ partitions: 2, binding_keys: ['a', 'b'] }, 'invalid_request', 'binding_keys'],
    ...['text', 0, -5, 1.5, 1_001, 500_000_000].map((partitions) => {
      return [{ partitions }, 'invalid_setting', 'partitions'] as const;
    }),
    [{ binding_keys: ['a', 'b', 'a'] }, 'invalid_setting', 'binding_keys[2]'],
    [{ partitions: 2, max_age: 0 }, 'invalid_setting', 'max_age'],
    [{ partitions: 2, expires: 1 }, 'invalid_setting', 'expires'],
    [[], 'invalid_request', 'the body'],
  ] as const)('SS1: rejects %j and creates nothing', async ([body, code, field], { api }) => {
    expect(await declareSuper(api, 'o', body)).toMatchObject({ status: 400, code, field });
    expect(told(await api.call(`GET ${superStreamPath('o')}`))).toMatchObject({
      status: 404,
      code: 'super_stream_not_found',
      super_stream: 'o',
    });
    expect(await streamsFrom(api, 'o')).toEqual([]);
  });

  test('SS1: needs a valid stream name with space for the partition number', async ({ api }) => {
    for (const name of ['amq.o', 'x'.repeat(254), 'x'.repeat(256)]) {
      expect(await declareSuper(api, name, { partitions: 3 })).toMatchObject({
        status: 400,
        code: 'invalid_name',
        field: 'super_stream',
      });
    }
    expect(await declareSuper(api, 'x'.repeat(253), { partitions: 3 })).toMatchObject({
      status: 201,
    });
  });

  test('SS1: creates nothing when a stream has the name of a partition', async ({ api }) => {
    await declareStreams(api, 'orders-1', 'orders');
    const before = (await api.call('GET /v1/streams/orders-1')).json();
    expect(await declareSuper(api, 'orders', { partitions: 3 })).toMatchObject({
      status: 409,
      code: 'name_taken',
      stream: 'orders-1',
      side_effects: 'none',
    });
    expect(await streamsFrom(api, 'orders')).toEqual(['orders', 'orders-1']);
    expect((await api.call('GET /v1/streams/orders-1')).json()).toEqual(before);
    expect((await api.call(`GET ${superStreamPath('orders')}`)).status).toBe(404);
    expect((await api.call('PUT /v1/streams/orders-0')).status).toBe(201);
  });
});

describe('a partition', () => {
  test('SS1: can be deleted or changed only through its super stream', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 2 });
    const rejected = { status: 403, code: 'forbidden', super_stream: 'o', side_effects: 'none' };
    expect(told(await api.call('DELETE /v1/streams/o-1'))).toMatchObject(rejected);
    const body = { max_length: 5 };
    expect(told(await api.call('PATCH /v1/streams/o-1', { body }))).toMatchObject(rejected);
    expect((await api.call('PUT /v1/streams/o-1')).status).toBe(200);
    expect(told(await api.call('PUT /v1/streams/o-1', { body }))).toMatchObject({
      status: 409,
      code: 'settings_mismatch',
    });
    expect((await api.call('PUT /v1/streams/o-2')).status).toBe(201);
    expect((await api.call('DELETE /v1/streams/o-2')).status).toBe(204);
  });

  test('SS1: is published to, read and trimmed by its name', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 2 });
    const body = { messages: [{ text: 'a' }, { text: 'b' }] };
    expect(told(await api.call('POST /v1/streams/o-1/messages', { body }))).toMatchObject({
      status: 200,
      start: 0,
      end: 2,
    });
    await api.call('POST /v1/streams/o-1/trim', { body: { before: 1 } });
    const { partitions } = (await api.call(`GET ${superStreamPath('o')}`)).json();
    expect(partitions).toMatchObject([
      { stream: 'o-0', first: 0, next: 0 },
      { stream: 'o-1', first: 1, next: 2 },
    ]);
  });
});

test('SS1 T13: deleting a super stream deletes its partitions, and a recreated one starts at 0', async ({
  api,
}) => {
  const first = await declareSuper(api, 'o', { partitions: 3 });
  await sendSuper(api, 'o', keyed('hello', 'brave'));
  expect((await api.call(`DELETE ${superStreamPath('o')}`)).status).toBe(204);
  expect(await streamsFrom(api, 'o')).toEqual([]);
  const missing = { status: 404, code: 'super_stream_not_found' };
  for (const line of [
    `GET ${superStreamPath('o')}`,
    `DELETE ${superStreamPath('o')}`,
    `GET ${superStreamPath('o')}/route?key=a`,
    `GET ${superStreamPath('o')}/route?unknown=a`,
    `GET ${superStreamPath('o')}/publishers/p`,
  ]) {
    expect(told(await api.call(line))).toMatchObject(missing);
  }
  expect(told(await sendSuper(api, 'o', keyed('hello')))).toMatchObject(missing);
  expect((await api.call(`DELETE ${superStreamPath('o')}?if_exists=true`)).status).toBe(204);

  const again = await declareSuper(api, 'o', { partitions: 1 });
  expect(again).toMatchObject({ status: 201, partitions: [{ first: 0, next: 0 }] });
  expect(again['super_stream_id']).not.toBe(first['super_stream_id']);
  expect(told(await sendSuper(api, 'o', keyed('hello')))).toMatchObject({ status: 200, stored: 1 });
});

test('SS1: super streams are listed in pages, as declared', async ({ api }) => {
  await declareSuper(api, 'b', { binding_keys: ['x', ''] });
  for (const name of ['a', 'ab']) await declareSuper(api, name, { partitions: 1 });
  const list = async (query: string) => {
    const { items, has_more }: { items?: { name: string }[]; has_more?: unknown } = (
      await api.call(`GET /v1/super-streams${query}`)
    ).json();
    return [items?.map(({ name }) => name), has_more];
  };
  expect(await list('')).toEqual([['a', 'ab', 'b'], false]);
  expect(await list('?limit=2')).toEqual([['a', 'ab'], true]);
  expect(await list('?start_after=ab')).toEqual([['b'], false]);
  expect(await list('?prefix=a')).toEqual([['a', 'ab'], false]);
  expect((await api.call('GET /v1/super-streams?start_after=ab')).json()['items']).toEqual([
    {
      name: 'b',
      super_stream_id: HEX,
      created_at: api.timeNow(),
      partition_count: 2,
      binding_keys: ['x', ''],
      settings: {},
      effective_settings: expect.any(Object),
    },
  ]);
});

describe('GET /route', () => {
  test('SS2: returns the partition that a publish would use', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const routed = [];
    for (let number = 1; number <= 10; number++) {
      const response = await api.call(`GET ${superStreamPath('o')}/route?key=hello${number}`);
      routed.push(response.json()['partition']);
    }
    expect(routed).toEqual([1, 0, 1, 2, 0, 2, 0, 1, 0, 2]);
    expect(told(await api.call(`GET ${superStreamPath('o')}/route?key=`))).toEqual({
      status: 200,
      partition: 1,
      stream: 'o-1',
    });
    for (const query of ['', '?routing_key=a']) {
      expect(told(await api.call(`GET ${superStreamPath('o')}/route${query}`))).toMatchObject({
        status: 400,
        code: 'key_required',
        field: 'key',
      });
    }
    expect(
      told(await api.call(`GET ${superStreamPath('o')}/route?key=a&routing_key=a`)),
    ).toMatchObject({ status: 400, code: 'invalid_request' });
  });

  test('SS3: uses the binding keys if there are any', async ({ api }) => {
    await declareSuper(api, 'o', { binding_keys: ['apac', 'emea', 'amer'] });
    for (const query of ['routing_key=emea', 'key=emea']) {
      expect(told(await api.call(`GET ${superStreamPath('o')}/route?${query}`))).toEqual({
        status: 200,
        partition: 1,
        stream: 'o-1',
      });
    }
    expect(
      told(await api.call(`GET ${superStreamPath('o')}/route?routing_key=mars`)),
    ).toMatchObject({
      status: 404,
      code: 'no_route',
      routing_key: 'mars',
    });
  });
});
