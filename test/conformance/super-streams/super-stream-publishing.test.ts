/** Publishing to super streams: partitioning, whole-request rejections and retries. */
import { describe, expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { messagesIn } from '../../support/exchanges/routing-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';
import {
  declareSuper,
  keyed,
  outcomesIn,
  sendSuper,
  superStreamPath,
  textsIn,
} from '../../support/super-streams/super-stream-steps.ts';

const HELLOS = Array.from({ length: 20 }, (_, index) => `hello${index + 1}`);
const PARTITIONS = [1, 0, 1, 2, 0, 2, 0, 1, 0, 2, 0, 0, 0, 1, 1, 1, 0, 0, 1, 0];
const hellosOf = (partition: number) =>
  HELLOS.filter((_, index) => PARTITIONS[index] === partition);

describe('partitioning by key', () => {
  test('SS2 P1: each message goes to its partition, in the order of the request', async ({
    api,
  }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const response = await sendSuper(api, 'o', keyed(...HELLOS));
    expect(told(response)).toMatchObject({ status: 200, stored: 20, duplicates: 0, held: [] });
    expect(response.json()).not.toHaveProperty('repeat');
    expect(outcomesIn(response)).toEqual(
      [0, 1, 2].map((number) => [number, 'stored', hellosOf(number).length, 0]),
    );
    for (const number of [0, 1, 2]) {
      expect(await textsIn(api, `o-${number}`)).toEqual(hellosOf(number));
    }
  });

  test('SS5: the response lists only the partitions that got a message', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    await sendSuper(api, 'o', keyed('hello1'));
    expect((await sendSuper(api, 'o', keyed('hello1', 'hello3'))).json()).toEqual({
      stored: 2,
      duplicates: 0,
      partitions: [
        {
          partition: 1,
          stream: 'o-1',
          indexes: [0, 1],
          outcome: 'stored',
          start: 1,
          end: 3,
          tail: 3,
          stored: 2,
          duplicates: 0,
          timestamp: api.timeNow(),
          stream_id: expect.stringMatching(/^[0-9a-f]{32}$/),
        },
      ],
      held: [],
    });
  });

  test('SS2: a message without a key is rejected with its field path, and nothing is stored', async ({
    api,
  }) => {
    await declareSuper(api, 'o', { partitions: 2 });
    const messages = [...keyed('a', 'b', ''), { text: 'x', routing_key: 'a' }];
    expect(told(await sendSuper(api, 'o', messages))).toMatchObject({
      status: 400,
      code: 'key_required',
      field: 'messages[3].key',
      side_effects: 'none',
    });
    expect([await textsIn(api, 'o-0'), await textsIn(api, 'o-1')]).toEqual([[], []]);
  });

  test.for([
    ['text/plain', '?key=hello', 'one'],
    ['application/vnd.varve.messages+ndjson', '', '{"text":"one","key":"hello"}\n'],
    [undefined, '?key=hello&raw=true', 'one'],
  ] as const)(
    'SS2: a body of %s is accepted as for a stream',
    async ([type, query, body], { api }) => {
      await declareSuper(api, 'o', { partitions: 3 });
      const headers = type === undefined ? {} : { 'content-type': type };
      const line = `POST ${superStreamPath('o')}/messages${query}`;
      expect(told(await api.call(line, { headers, body }))).toMatchObject({
        status: 200,
        stored: 1,
      });
      expect(await textsIn(api, 'o-0')).toEqual(['one']);
    },
  );

  test.for([
    [{ expected_offset: 0 }, 'invalid_request', 'expected_offset'],
    [{ fencing_token: 't' }, 'invalid_request', 'fencing_token'],
    [{ publishing_id: 1 }, 'invalid_request', 'publishing_id'],
    [{ create: true }, 'invalid_request', 'create'],
  ] as const)(
    'SS5: the single-stream option %j is rejected',
    async ([options, code, field], { api }) => {
      await declareSuper(api, 'o', { partitions: 2 });
      const sent = { messages: keyed('a'), ...options };
      expect(told(await sendSuper(api, 'o', sent))).toMatchObject({ status: 400, code, field });
    },
  );

  test('SS2 L2: a delayed message waits for release to its partition', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const response = await sendSuper(api, 'o', [
      ...keyed('hello1', 'hello2'),
      { text: 'later', key: 'hello3', delay_ms: 60_000 },
      { text: 'later', key: 'hello4', delay_ms: 60_000 },
    ]);
    expect(outcomesIn(response)).toEqual([
      [0, 'stored', 1, 0],
      [1, 'stored', 1, 0],
      [2, 'held', 0, 0],
    ]);
    const { held }: { held?: readonly { readonly index: number }[] } = response.json();
    expect(held?.map(({ index }) => index)).toEqual([2, 3]);
    const { items }: { items?: readonly { readonly stream: string }[] } = (
      await api.call('GET /v1/delayed?stream=o-2')
    ).json();
    expect(items?.map(({ stream }) => stream)).toEqual(['o-2']);
  });
});

describe('partitioning by binding key', () => {
  test('SS3: each message goes to the partition of its routing key', async ({ api }) => {
    const keys = ['apac', 'emea', 'amer'];
    expect(await declareSuper(api, 'orders', { binding_keys: keys })).toMatchObject({
      binding_keys: keys,
      partitions: keys.map((key, partition) => ({ partition, stream: `orders-${partition}`, key })),
    });
    expect((await api.call('GET /v1/streams/orders-emea')).status).toBe(404);
    expect((await api.call('GET /v1/exchanges/orders')).status).toBe(404);
    const sent = { text: 'm', key: 'apac', routing_key: 'emea' };
    expect(outcomesIn(await sendSuper(api, 'orders', [sent]))).toEqual([[1, 'stored', 1, 0]]);
    expect(await messagesIn(api, 'orders-1')).toMatchObject([{ key: 'apac', routing_key: 'emea' }]);
  });

  test('SS3: a message without a matching partition is rejected with its field path, and nothing is stored', async ({
    api,
  }) => {
    await declareSuper(api, 'orders', { binding_keys: ['apac', 'emea'] });
    const messages = [
      { text: 'm', routing_key: 'apac' },
      { text: 'm', routing_key: 'mars' },
      { text: 'm', routing_key: 'emea' },
    ];
    expect(told(await sendSuper(api, 'orders', messages))).toMatchObject({
      status: 404,
      code: 'no_route',
      field: 'messages[1].routing_key',
      routing_key: 'mars',
      side_effects: 'none',
    });
    expect(told(await sendSuper(api, 'orders', keyed('apac')))).toMatchObject({
      status: 404,
      code: 'no_route',
    });
    expect([await textsIn(api, 'orders-0'), await textsIn(api, 'orders-1')]).toEqual([[], []]);
  });
});

describe('a named publisher', () => {
  const named = (firstId: number, ...keys: readonly string[]) => {
    return { messages: keyed(...keys), publisher: 'p', publishing_id: firstId };
  };

  test('SS5 D2: a retry is a duplicate at every partition', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const request = named(1, 'hello1', 'hello2', 'hello3', 'hello4');
    const first = await sendSuper(api, 'o', request);
    expect(told(first)).toMatchObject({ status: 200, stored: 4, duplicates: 0 });
    const repeat = await sendSuper(api, 'o', request);
    expect(told(repeat)).toMatchObject({ status: 200, stored: 0, duplicates: 4 });
    expect(outcomesIn(repeat)).toEqual([
      [0, 'duplicate', 0, 1],
      [1, 'duplicate', 0, 2],
      [2, 'duplicate', 0, 1],
    ]);
    expect(await textsIn(api, 'o-1')).toEqual(['hello1', 'hello3']);
  });

  test('SS5 D4: a retry stores only the messages that a partition lacks', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    // Simulate a publish that reached only partition 1.
    const body = {
      messages: [
        { text: 'hello1', key: 'hello1', publishing_id: 1 },
        { text: 'hello3', key: 'hello3', publishing_id: 3 },
      ],
      publisher: 'p',
    };
    await api.call('POST /v1/streams/o-1/messages', { body });
    const request = named(1, 'hello1', 'hello2', 'hello3', 'hello4', 'hello8', 'hello5');
    expect(outcomesIn(await sendSuper(api, 'o', request))).toEqual([
      [0, 'stored', 2, 0],
      [1, 'stored', 1, 2],
      [2, 'stored', 1, 0],
    ]);
    expect(await textsIn(api, 'o-0')).toEqual(['hello2', 'hello5']);
    expect(await textsIn(api, 'o-1')).toEqual(['hello1', 'hello3', 'hello8']);
  });

  test('SS5 D11: a rejection by one partition fails the request, and the others store their part', async ({
    api,
  }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const body = { messages: [{ text: 'x' }], publisher: 'p', publishing_id: 0, epoch: 7 };
    await api.call('POST /v1/streams/o-1/messages', { body });
    const request = { ...named(1, 'hello1', 'hello2'), epoch: 6 };
    const response = await sendSuper(api, 'o', request);
    expect(told(response)).toMatchObject({
      code: 'publisher_fenced',
      side_effects: 'possible',
      partitions: [
        { partition: 0, outcome: 'stored' },
        { partition: 1, outcome: 'rejected', code: 'publisher_fenced', side_effects: 'none' },
      ],
    });
    const one = { ...named(5, 'hello3'), epoch: 6 };
    expect(told(await sendSuper(api, 'o', one))).toMatchObject({
      status: 409,
      code: 'publisher_fenced',
    });
  });

  test('D8: is reported per partition, with the maximum id', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    const shown = async (publisher: string) =>
      told(await api.call(`GET ${superStreamPath('o')}/publishers/${publisher}`));
    await sendSuper(api, 'o', named(7, 'hello1', 'hello2', 'hello3'));
    expect(await shown('p')).toEqual({
      status: 200,
      publisher: 'p',
      partitions: [8, 9, null],
      max: 9,
    });
    expect(await shown('q')).toMatchObject({ status: 404, code: 'publisher_not_found' });
  });
});
