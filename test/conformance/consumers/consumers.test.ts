/** Stored offsets: writing, validating, reading and deleting them. */
import { describe, expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import {
  ack,
  consumerPath,
  listed,
  show,
  store,
  storedOf,
} from '../../support/consumers/consumer-steps.ts';
import {
  createStream,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import { offsetsOf, readPage, retained, trim } from '../../support/read/read-steps.ts';

describe('a stored offset', () => {
  test('C1: is replaced by each write, even by a lower one', async ({ api }) => {
    await retained(api, 0, 200);
    for (const next of [84, 24, 1, 100, 42]) {
      expect(await store(api, 'c', next)).toMatchObject({ status: 200, next });
      expect(await storedOf(api, 'c')).toBe(next);
    }
  });

  test('C1: is not lowered by a late acknowledgement', async ({ api }) => {
    await retained(api, 0, 200);

    expect(await ack(api, 'c', 20)).toMatchObject({ status: 200, next: 21, processed: 20 });
    expect(await ack(api, 'c', 10)).toMatchObject({ status: 200, next: 21, processed: 20 });
    expect(await storedOf(api, 'c')).toBe(21);
  });

  test('C1: is the highest of acknowledgements in any order', async ({ api }) => {
    await retained(api, 0, 101);
    const inDisorder = numbered(101).map((_, index) => (index * 37) % 101);
    const responses = await Promise.all(inDisorder.map((through) => ack(api, 'c', through)));

    expect(responses.filter(({ status }) => status !== 200)).toEqual([]);
    expect(await ack(api, 'c', 0)).toMatchObject({ status: 200, next: 101 });

    expect(await storedOf(api, 'c')).toBe(101);
  });

  test('C2: is the next offset to read, whether set by ack, processed or next', async ({ api }) => {
    await retained(api, 0, 100);
    const expected = {
      status: 200,
      name: 'c',
      consumer: 'c',
      next: 42,
      processed: 41,
      updated_at: api.timeNow(),
      lag: { messages: 58 },
      generation: expect.any(Number),
    };

    expect(await ack(api, 'c', 41)).toEqual(expected);
    expect(await store(api, 'c', { processed: 41 })).toEqual(expected);
    expect(await store(api, 'c', { next: 42 })).toEqual(expected);
    expect(await show(api, 'c')).toEqual({
      ...expected,
      lag: { messages: 58, ms: expect.any(Number) },
    });
    expect(offsetsOf(await readPage(api, { consumer: 'c', limit: 1 }))).toEqual([42]);
  });

  test('C2: advances its reader by one message with each acknowledgement', async ({ api }) => {
    await retained(api, 0, 4);
    for (const offset of [0, 1, 2]) {
      expect(offsetsOf(await readPage(api, { consumer: 'c', limit: 1 }))).toEqual([offset]);
      await ack(api, 'c', offset);
    }

    expect(offsetsOf(await readPage(api, { consumer: 'c', limit: 1 }))).toEqual([3]);
  });

  test('C3 O17: of 0 is distinct from no stored offset', async ({ api }) => {
    await retained(api, 0, 10);

    expect(await show(api, 'c')).toMatchObject({
      status: 404,
      code: 'no_stored_offset',
      consumer: 'c',
    });
    expect(await show(api, 'c')).not.toHaveProperty('next');
    expect(await store(api, 'c', 0)).toMatchObject({ status: 200, next: 0, processed: null });
    expect(await show(api, 'c')).toMatchObject({ status: 200, next: 0, processed: null });
  });

  test('T8: does not block retention', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1, max_length: 10 });
    await publish(api, numbered(1));
    await store(api, 'c', 0);
    for (const _ of Array.from({ length: 20 })) await publish(api, numbered(1));

    expect((await api.call(`GET ${STREAM}`)).json()).toMatchObject({ first: 11, held_by: [] });
  });
});

describe('no offset is stored', () => {
  const beyond = { status: 400, code: 'invalid_request', next: 10 };

  test('C4: past the end of the stream', async ({ api }) => {
    await retained(api, 0, 10);
    expect(await store(api, 'c', 10)).toMatchObject({ status: 200, lag: { messages: 0, ms: 0 } });

    expect(await store(api, 'c', 11)).toMatchObject({ ...beyond, field: 'next' });
    expect(await store(api, 'c', 1_795_946_400_000)).toMatchObject({ ...beyond, field: 'next' });
    expect(await store(api, 'c', { processed: 10 })).toMatchObject({
      ...beyond,
      field: 'processed',
    });
    expect(await ack(api, 'c', 10)).toMatchObject({ ...beyond, field: 'through' });
    expect(await store(api, 'd', 11)).toMatchObject(beyond);
    expect([await storedOf(api, 'c'), await storedOf(api, 'd')]).toEqual([10, 'no_stored_offset']);
    expect(await ack(api, 'c', 9)).toMatchObject({ status: 200, next: 10 });
  });

  test.for([
    [{ next: -1 }, 'next'],
    [{ next: 3.5 }, 'next'],
    [{ next: '3' }, 'next'],
    [{ next: null }, 'next'],
    [{ next: Number.MAX_SAFE_INTEGER + 1 }, 'next'],
    [{ processed: -1 }, 'processed'],
    [{ processed: Number.MAX_SAFE_INTEGER }, 'processed'],
    [{ next: 3, processed: 2 }, 'processed'],
    [{}, 'next'],
    [{ through: 3 }, 'through'],
  ] as const)('C4: for the invalid body %j', async ([body, field], { api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 5);

    expect(await store(api, 'c', body)).toMatchObject({
      status: 400,
      code: 'invalid_request',
      side_effects: 'none',
      field,
    });
    expect(await storedOf(api, 'c')).toBe(5);
  });

  test.for([-1, 3.5, Number.MAX_SAFE_INTEGER])(
    'C4: for an acknowledgement of %s',
    async (through, { api }) => {
      await retained(api, 0, 10);

      expect(await ack(api, 'c', through)).toMatchObject({ status: 400, field: 'through' });
      expect(await storedOf(api, 'c')).toBe('no_stored_offset');
    },
  );

  test('C4: by a read', async ({ api }) => {
    await retained(api, 0, 10);
    await readPage(api, { consumer: 'c', from: 'first' });
    await readPage(api, { consumer: 'c' });

    expect([await storedOf(api, 'c'), await listed(api)]).toEqual(['no_stored_offset', []]);
  });

  test('C5: for an amq.ctag- name', async ({ api }) => {
    await retained(api, 0, 10);
    const rejected = { status: 400, code: 'invalid_name', field: 'consumer', side_effects: 'none' };

    expect(await store(api, 'amq.ctag-x', 3)).toMatchObject(rejected);
    expect(await ack(api, 'amq.ctag-x', 3)).toMatchObject(rejected);
    expect(await storedOf(api, 'amq.ctag-x')).toBe('no_stored_offset');
    expect(told(await api.call(`DELETE ${consumerPath('amq.ctag-x')}`))).toMatchObject({
      status: 404,
      code: 'consumer_not_found',
    });
    expect(await listed(api)).toEqual([]);
  });
});

describe('consumer names', () => {
  const long = '語'.repeat(85);

  test.for(['x'.repeat(255), long, '...', '.a', 'a.', 'a/..', 'ack', 'amqx', 'amq'])(
    'C7 P9: %s is valid',
    async (name, { api }) => {
      await retained(api, 0, 10);

      expect(await store(api, name, 3)).toMatchObject({ status: 200, consumer: name });
      expect(await ack(api, name, 4)).toMatchObject({ status: 200, next: 5 });
      expect(await storedOf(api, name)).toBe(5);
      expect(await listed(api)).toEqual([name]);
    },
  );

  test.for(['x'.repeat(256), `${long}x`, 'amq.x', 'amq.ctag', 'varve.x', 'a\nb', 'amq.ctag-\n'])(
    'C7 P9: %j is invalid',
    async (name, { api }) => {
      await retained(api, 0, 10);
      const rejected = { status: 400, code: 'invalid_name', field: 'consumer' };

      expect(await store(api, name, 3)).toMatchObject(rejected);
      expect(await show(api, name)).toMatchObject(rejected);
      expect(told(await api.call(`DELETE ${consumerPath(name)}`))).toMatchObject(rejected);
      const query = `consumer=${encodeURIComponent(name)}`;
      expect(told(await api.call(`GET ${STREAM}/messages?${query}`))).toMatchObject(rejected);
      expect(await listed(api)).toEqual([]);
    },
  );

  test.for(['.', '..'])('C7 P9: %s is invalid as a query parameter', async (name, { api }) => {
    await retained(api, 0, 10);

    expect(told(await api.call(`GET ${STREAM}/messages?consumer=${name}`))).toMatchObject({
      status: 400,
      code: 'invalid_name',
    });
  });

  test('C7: that differ in a byte are different consumers', async ({ api }) => {
    await retained(api, 0, 10);
    const names = ['a/b', 'a%2Fb', 'ä'.normalize('NFC'), 'ä'.normalize('NFD')];
    for (const [index, name] of names.entries()) await store(api, name, index);

    expect(await Promise.all(names.map((name) => storedOf(api, name)))).toEqual([0, 1, 2, 3]);
    expect((await listed(api)).toSorted()).toEqual(names.toSorted());
  });
});

describe('a consumer', () => {
  test('C2: reports its lag in retained messages', async ({ api }) => {
    await retained(api, 0, 30);
    await store(api, 'c', 10);
    await trim(api, 20);

    expect(await show(api, 'c')).toMatchObject({ next: 10, lag: { messages: 10 } });
    expect((await api.call(`GET ${STREAM}/consumers`)).json()).toEqual({
      items: [
        {
          name: 'c',
          consumer: 'c',
          next: 10,
          processed: 9,
          updated_at: api.timeNow(),
          lag: { messages: 10 },
          generation: expect.any(Number),
        },
      ],
      has_more: false,
    });
  });

  test('consumers are listed in pages by name', async ({ api }) => {
    await retained(api, 0, 10);
    for (const name of ['b', 'ab', 'a', 'aa']) await store(api, name, 1);
    const page = async (query: string) =>
      (await api.call(`GET ${STREAM}/consumers?${query}`)).json();

    expect(await page('limit=2')).toMatchObject({
      items: [{ name: 'a' }, { name: 'aa' }],
      has_more: true,
    });
    expect(await listed(api, '&start_after=aa')).toEqual(['ab', 'b']);
    expect(await listed(api, '&prefix=a')).toEqual(['a', 'aa', 'ab']);
    expect(await listed(api, '&prefix=a&start_after=aa')).toEqual(['ab']);
  });

  test('C3: starts at the default after it is deleted', async ({ api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 7);
    await store(api, 'd', 8);
    const remove = (query = '') => api.call(`DELETE ${consumerPath('c')}${query}`);

    expect((await remove()).status).toBe(204);
    expect(await storedOf(api, 'c')).toBe('no_stored_offset');
    expect(told(await remove())).toMatchObject({
      status: 404,
      code: 'consumer_not_found',
      consumer: 'c',
    });
    expect((await remove('?if_exists=true')).status).toBe(204);
    expect(offsetsOf(await readPage(api, { consumer: 'c', limit: 1 }))).toEqual([0]);
    expect(await storedOf(api, 'd')).toBe(8);
  });

  test('T13: does not carry over to a recreated stream', async ({ api }) => {
    await retained(api, 0, 10);
    await store(api, 'c', 7);
    await api.call(`DELETE ${STREAM}`);

    expect(await show(api, 'c')).toMatchObject({ status: 404, code: 'stream_not_found' });
    expect(await store(api, 'c', 0)).toMatchObject({ status: 404, code: 'stream_not_found' });
    await createStream(api);
    expect([await storedOf(api, 'c'), await listed(api)]).toEqual(['no_stored_offset', []]);
    expect(await store(api, 'c', 1)).toMatchObject({ status: 400, next: 0 });
  });

  test.for(['PUT', 'GET', 'DELETE'])(
    'P11: %s reports a missing stream before an invalid name',
    async (method, { api }) => {
      const response = await api.call(`${method} ${consumerPath('amq.x')}`);

      expect(told(response)).toMatchObject({ status: 404, code: 'stream_not_found' });
    },
  );
});
