/** A publish over HTTP succeeds only if it is stored. */
import { describe, expect } from 'vitest';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { newQueue, ok, routeToQueues } from '../../support/queues/queue-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

async function publish({ call, headers }, target: string, keys: string[]) {
  const [exchange, query = ''] = target.split('?');
  const messages = keys.map((key) => ({ text: key, routing_key: key }));
  const line = `POST /v1/exchanges/${exchange}/messages?${query}`;
  const response = await call(line, { body: { messages }, headers });
  return { ...response.json(), status: response.status };
}

async function withTopic(api) {
  await ok(api, 'PUT /v1/exchanges/x', { type: 'topic' });
  const [queue] = [await newQueue(api, 'q'), await newQueue(api, 'other')];
  await routeToQueues(api, 'x', { q: 'order.*', other: 'invoice.#' });
  return queue;
}

describe.each(STORES)('%s', (store) => {
  const test = groupTest(store);

  test('X14: a message without a binding refuses its request, and names the nearest', async ({
    api,
  }) => {
    const queue = await withTopic(api);
    expect(await publish(api, 'x', ['order.paid', 'orders.paid'])).toMatchObject({
      status: 404,
      code: 'no_route',
      field: 'messages[1].routing_key',
      side_effects: 'none',
      message: expect.stringMatching(/"orders\.paid" .*nearest is "order\.\*"/),
    });
    expect(await queue.texts()).toEqual([]);

    const allowed = await publish(api, 'x?mandatory=false', ['order.paid', 'orders.paid']);
    expect([allowed.unrouted, await queue.texts()]).toEqual([1, ['order.paid']]);
  });

  test('X14 A5: the error names no binding that the caller could not list', async ({ api }) => {
    await withTopic(api);
    await requireTokens(api);
    const messageFor = async (scope) =>
      (await publish({ ...api, headers: await bearer(scope) }, 'x', ['orders.paid'])).message;
    expect(await messageFor('write:*/x read:*/q')).not.toContain('nearest');
    expect(await messageFor('write:*/x read:*/x read:*/other')).toContain('"invoice.#"');
  });

  test('X14: a binding to a deleted queue is no route', async ({ api }) => {
    await withTopic(api);
    await ok(api, 'DELETE /v1/queues/q');
    expect((await publish(api, 'x', ['order.paid', 'invoice.paid'])).code).toBe('no_route');
    expect(await publish(api, 'x', ['order.paid'])).toMatchObject({ side_effects: 'none' });
  });

  test.for([
    ['is missing', {}],
    ['has no binding', { rest: { type: 'fanout' } }],
    [
      'leads to another',
      { rest: { type: 'direct', alternate_exchange: 'last' }, last: { type: 'fanout' } },
    ],
  ])('X14: an alternate exchange that %s is no route', async ([, exchanges], { api }) => {
    await ok(api, 'PUT /v1/exchanges/x', { type: 'direct', alternate_exchange: 'rest' });
    for (const [name, settings] of Object.entries(exchanges))
      await ok(api, `PUT /v1/exchanges/${name}`, settings);

    expect((await publish(api, 'x', ['a'])).code).toBe('no_route');
    expect(await publish(api, 'x?mandatory=false', ['a'])).toMatchObject({
      status: 200,
      unrouted: 1,
    });
  });

  test('X14: an alternate exchange is a route only for its keys, and while its queue exists', async ({
    api,
  }) => {
    await ok(api, 'PUT /v1/exchanges/x', { type: 'topic', alternate_exchange: 'rest' });
    await newQueue(api, 'q');
    await routeToQueues(api, 'rest', { q: 'a' });

    expect(await publish(api, 'x', ['a'])).toMatchObject({ status: 200, routed: true });
    expect((await publish(api, 'x', ['b'])).code).toBe('no_route');
    await ok(api, 'DELETE /v1/queues/q');
    expect((await publish(api, 'x', ['a'])).code).toBe('no_route');
  });

  test.for([
    ['mqtt.default', 'a', 200],
    ['amq.default', 'amq.gen-gone', 200],
    ['amq.default', 'missing', 404],
  ])('X14: through %s, the key %s gets %i', async ([exchange, key, status], { api }) => {
    await ok(api, 'PUT /v1/exchanges/mqtt.default', { type: 'topic' });
    expect((await publish(api, exchange, [key])).status).toBe(status);
  });

  test('X8: a full queue beside another fails the request for good', async ({ api }) => {
    const open = await newQueue(api, 'open');
    await newQueue(api, 'full', { max_length: 0, overflow: 'reject-publish' });
    await routeToQueues(api, 'x', { open: 'a', full: 'a' });
    const problem = await publish(api, 'x', ['a']);
    expect(problem).toMatchObject({
      status: 409,
      code: 'queue_full',
      retryable: false,
      side_effects: 'possible',
    });
    expect(problem.destinations.map(({ outcome }) => outcome).sort()).toEqual([
      'rejected',
      'stored',
    ]);
    expect(await open.texts()).toEqual(['a']);
  });

  test('SS14: a partition takes only its own keys, directly or by a binding', async ({ api }) => {
    await ok(api, 'PUT /v1/super-streams/p', { partitions: 2 });
    await ok(api, 'PUT /v1/streams/p-2');
    const { partition } = await ok(api, 'GET /v1/super-streams/p/route?key=k');
    const [own, other] = [`p-${partition}`, `p-${1 - partition}`];
    await ok(api, 'POST /v1/exchanges/amq.fanout/bindings', {
      destination_type: 'stream',
      destination: other,
    });
    const send = (path) => api.call(`POST /v1/${path}/messages?key=k`, { body: 'a' });

    for (const path of [`streams/${other}`, 'exchanges/amq.fanout'])
      expect((await send(path)).json()).toMatchObject({
        status: 400,
        field: 'messages[0].key',
        message: expect.stringContaining(`belongs to "${own}"`),
      });
    expect((await ok(api, `GET /v1/streams/${other}`)).next).toBe(0);
    for (const name of [own, 'p-2']) expect((await send(`streams/${name}`)).status).toBe(200);
    expect((await api.call(`POST /v1/streams/${other}/messages`, { body: 'a' })).status).toBe(200);
  });
});
