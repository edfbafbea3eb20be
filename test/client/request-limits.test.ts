/** A limit on a request never fails a message that the client batched, and a retry never adds a dead letter. */
import { describe, expect } from 'vitest';
import { test } from '../support/api-test.ts';
import { all, clientOf, fetchOf } from '../support/client/client-api.ts';
import { range } from '../support/read/read-steps.ts';

const LARGE_CACHE = { deduplication: { header: 'order', cacheSize: 10_000 } };
const order = (number, more?) => ({ json: number, headers: { order: `${number}` }, ...more });

/** Records the status of each publish. `via` can answer in place of the service. */
function watched(api, via = (pass, _init, _url) => pass(), options = {}) {
  const pass = fetchOf(api);
  const statuses = [];
  const client = clientOf(api, {
    ...options,
    async fetch(url, init) {
      if (init.method !== 'POST' || !url.includes('/messages')) return await pass(url, init);
      const response = await via(() => pass(url, init), init, url);
      statuses.push(response.status);
      return response;
    },
  });
  const stored = async () => (await all(client.read({ stream: 's' }))).map((one) => one.json());
  return { client, statuses, stored };
}

describe('a publisher', () => {
  test.for([{}, { name: 'import' }])(
    'P14: divides its batches for a large cache, keeps the order and remembers the limit: %j',
    async (options, { api }) => {
      const { client, statuses, stored } = watched(api);
      await client.stream('s').declare(LARGE_CACHE);
      const publisher = client.publisher({ stream: 's', ...options });

      for (const numbers of [range(0, 250), range(250, 500)]) {
        const results = await Promise.all(numbers.map((one) => publisher.publish(order(one))));
        expect(results.map(({ offset }) => offset)).toEqual(numbers);
      }

      expect(await stored()).toEqual(range(0, 500));
      expect(statuses).toEqual([413, 200, 200, 200, 200, 200, 200]);
    },
  );

  test('P14: finds the limit where a delayed message with a value counts twice', async ({
    api,
  }) => {
    const { client, statuses } = watched(api);
    await client.stream('s').declare(LARGE_CACHE);
    const publisher = client.publisher({ stream: 's' });

    await Promise.all(range(0, 90).map((one) => publisher.publish(order(one, { delay: '1h' }))));

    expect(await client.delayed.count()).toBe(90);
    expect(statuses).toEqual([413, 200, 200]);
  });

  test('P14: fits the limit of a proxy, and fails only a message that exceeds it alone', async ({
    api,
  }) => {
    const proxy = (pass, { body }) =>
      body.length > 2_000 ? new Response('too large', { status: 413 }) : pass();
    const { client, stored } = watched(api, proxy);
    await client.stream('s').declare();
    const publisher = client.publisher({ stream: 's' });
    const padding = (number) => 'x'.repeat(number === 7 ? 3_000 : 200);

    const results = await Promise.allSettled(
      range(0, 40).map((json) => publisher.publish({ json, key: padding(json) })),
    );

    expect(results[7].reason).toMatchObject({ status: 413 });
    expect(await stored()).toEqual(range(0, 40).toSpliced(7, 1));
  });

  test('P14: with a name, also divides after a lost response', async ({ api }) => {
    let requests = 0;
    const losing = (pass) => (requests++ === 0 ? Promise.reject(new Error('reset')) : pass());
    const { client, stored } = watched(api, losing);
    await client.stream('s').declare(LARGE_CACHE);
    const publisher = client.publisher({ stream: 's', name: 'import' });

    await Promise.all(range(0, 120).map((one) => publisher.publish(order(one))));

    expect(await stored()).toEqual(range(0, 120));
  });

  test('P14 P7: without a name, resends nothing that may have been stored', async ({ api }) => {
    const refusal = { code: 'request_too_large', side_effects: 'possible' };
    const storing = async (pass) => {
      await pass();
      return Response.json(refusal, { status: 413 });
    };
    const { client, stored } = watched(api, storing);
    await client.stream('s').declare();
    const publisher = client.publisher({ stream: 's' });

    const results = await Promise.allSettled([0, 1].map((json) => publisher.publish({ json })));

    expect(await stored()).toEqual([0, 1]);
    expect(results[0].reason).toMatchObject({ sideEffects: 'possible' });
  });

  test('P14 D7: with a name, the parts of a batch that may be stored may be too', async ({
    api,
  }) => {
    const responses = [
      (pass) => pass().then(() => Promise.reject(new Error('reset'))),
      () => new Response('too large', { status: 413 }),
    ];
    const denied = () =>
      Response.json({ code: 'forbidden', side_effects: 'none' }, { status: 403 });
    const { client, stored } = watched(api, (pass) => (responses.shift() ?? denied)(pass));
    await client.stream('s').declare();
    const publisher = client.publisher({ stream: 's', name: 'import' });

    const results = await Promise.allSettled([0, 1].map((json) => publisher.publish({ json })));

    expect(await stored()).toEqual([0, 1]);
    expect(results[0].reason).toMatchObject({ code: 'forbidden', sideEffects: 'possible' });
  });

  test('P14 D12: with a name, sends no part after one with an unknown outcome', async ({ api }) => {
    let requests = 0;
    const losing = (pass) => (requests++ === 2 ? Promise.reject(new Error('reset')) : pass());
    const { client, stored } = watched(api, losing, { retry: { attempts: 1 } });
    await client.stream('s').declare(LARGE_CACHE);
    const publisher = client.publisher({ stream: 's', name: 'import' });

    const results = await Promise.allSettled(
      range(0, 250).map((one) => publisher.publish(order(one))),
    );

    expect(await stored()).toEqual(range(0, 99));
    expect(results[99].reason).toMatchObject({ sideEffects: 'possible' });
    expect(results[249].reason).toMatchObject({ code: 'publisher_failed' });
  });
});

describe('a full queue that dead-letters refused messages', () => {
  async function fullQueue(client) {
    const dead = client.queue('dead');
    const queue = client.queue('q');
    await dead.declare();
    await queue.declare({
      maxLength: 1,
      overflow: 'reject-publish-dlx',
      deadLetterExchange: '',
      deadLetterRoutingKey: 'dead',
    });
    await queue.publish({ text: 'first' });
    return { queue, deadLetters: async () => (await dead.describe()).depth };
  }

  test.for([1, 2, 10])('P15: gets one dead letter from %i attempts', async (attempts, { api }) => {
    const { client, statuses } = watched(api, undefined, { retry: { attempts } });
    const { queue, deadLetters } = await fullQueue(client);

    await expect(queue.publish({ text: 'a' })).rejects.toMatchObject({ code: 'queue_full' });

    expect(statuses).toHaveLength(1 + attempts);
    expect(await deadLetters()).toBe(1);
  });

  test('P15: gets none from a call that is aborted before its last attempt', async ({ api }) => {
    const { deadLetters } = await fullQueue(clientOf(api));
    const abort = new AbortController();
    const client = clientOf(api, { onRetry: () => abort.abort(new Error('gave up')) });

    const call = client.queue('q').publish({ text: 'a' }, { signal: abort.signal });

    await expect(call).rejects.toThrow('gave up');
    expect(await deadLetters()).toBe(0);
  });

  test('P15: gets none if a retry finds room', async ({ api }) => {
    const { queue, deadLetters } = await fullQueue(clientOf(api));
    const { client, statuses } = watched(api, async (pass) => {
      if (statuses.length === 2) await queue.purge();
      return await pass();
    });

    expect(await client.queue('q').publish({ text: 'a' })).toMatchObject({ stored: 1 });

    expect(await deadLetters()).toBe(0);
  });

  test.for([{}, { publisher: 'p', firstId: 1 }])(
    'P15: gets one through an exchange: %j',
    async (options, { api }) => {
      const client = clientOf(api);
      const { deadLetters } = await fullQueue(client);
      const exchange = client.exchange('x');
      await exchange.declare({ type: 'fanout' });
      await exchange.bind({ destination: 'q', destinationType: 'queue' });

      await expect(exchange.publish({ text: 'a' }, options)).rejects.toMatchObject({
        code: 'queue_full',
      });

      expect(await deadLetters()).toBe(1);
    },
  );
});
