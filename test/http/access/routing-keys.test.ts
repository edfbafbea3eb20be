/** The routing-key part of a scope. */
import { expect, test } from 'vitest';
import { ALL_SCOPES, securedApi } from '../../support/http/secured-api.ts';

async function setUp(store) {
  const secured = await securedApi(store);
  for (const [name, type] of [
    ['events', 'topic'],
    ['direct', 'direct'],
  ])
    await secured.status(ALL_SCOPES, `PUT /v1/exchanges/${name}`, { type });
  await secured.status(ALL_SCOPES, 'PUT /v1/streams/all');
  await secured.status(ALL_SCOPES, 'PUT /v1/queues/q');
  await secured.status(ALL_SCOPES, 'POST /v1/exchanges/events/bindings', binding('#'));
  return secured;
}

const binding = (key) => ({ destination_type: 'stream', destination: 'all', routing_key: key });
const messages = (...all) => ({ messages: all.map((one) => ({ text: 'x', ...one })) });

test.for(['embedded', 'aws'])(
  'A3: a keyed write scope allows only matching keys, in every message and copy (%s)',
  async (store) => {
    const { json, status } = await setUp(store);
    const scope = 'write:*/events/eu.* write:*/events/audit';
    const publish = (...all) => json(scope, 'POST /v1/exchanges/events/messages', messages(...all));
    const own = { routing_key: 'eu.1' };

    for (const other of [
      { routing_key: 'us.1' },
      {},
      { ...own, headers: { CC: ['us.1'] } },
      { ...own, headers: { BCC: ['eu.2', 'us.1'] } },
    ])
      expect(await publish(own, other)).toMatchObject({ status: 403, code: 'forbidden' });
    expect((await publish({ routing_key: 'us.1' })).detail).toBe(
      'the token lacks a write scope for the routing key "us.1" on "events"',
    );
    expect(await json(ALL_SCOPES, 'GET /v1/streams/all')).toMatchObject({ next: 0 });

    expect(await publish(own, { routing_key: 'audit' })).toMatchObject({ routed: true });
    for (const whole of ['write:*/events/*', 'write:*/events/', `${scope} write:*/events`])
      expect(await status(whole, 'POST /v1/exchanges/events/messages', messages({}))).toBe(200);
  },
);

test('A3: a keyed read scope allows only bindings with a matching key', async () => {
  const { status } = await setUp();
  const scope = 'read:*/events/eu.* write:*/all';
  const bind = (key) => status(scope, 'POST /v1/exchanges/events/bindings', binding(key));
  const unbind = (key) => status(scope, `DELETE /v1/exchanges/events/bindings/stream/all/${key}`);

  expect([await bind('eu.#'), await bind('#'), await bind('*.1')]).toEqual([201, 403, 403]);
  expect([await unbind('%23'), await unbind('~'), await unbind('eu.%23')]).toEqual([403, 403, 204]);
  expect(
    await status('read:*/events/eu.*', 'POST /v1/exchanges/events/bindings', binding('eu.1')),
  ).toBe(403);
});

test('A3: a keyed scope grants nothing where keys cannot be enforced', async () => {
  const { json, status } = await setUp();
  const keyed = 'configure:*/*/eu.* write:*/*/eu.* read:*/*/eu.*';
  const own = messages({ routing_key: 'eu.1' });
  const toExchange = { ...binding('eu.1'), destination_type: 'exchange', destination: 'events' };

  for (const [scope, line, body] of [
    [keyed, 'POST /v1/exchanges/direct/messages', own],
    [keyed, 'POST /v1/exchanges/amq.default/messages', own],
    [keyed, 'POST /v1/streams/all/messages', own],
    [keyed, 'POST /v1/queues/q/messages', own],
    [keyed, 'GET /v1/streams/all/messages'],
    [keyed, 'POST /v1/queues/q/receive'],
    [keyed, 'PUT /v1/streams/new'],
    [`${keyed} write:*/all`, 'POST /v1/exchanges/direct/bindings', binding('eu.1')],
    [`${keyed} read:*/direct`, 'POST /v1/exchanges/direct/bindings', toExchange],
    [`${keyed} configure:*/n read:*/n`, 'PUT /v1/queues/n', { dead_letter_exchange: 'events' }],
    [
      `${keyed} configure:*/n read:*/n`,
      'PUT /v1/exchanges/n',
      { type: 'fanout', alternate_exchange: 'events' },
    ],
  ])
    expect(await status(scope, line, body), line).toBe(403);
  expect((await json(keyed, 'POST /v1/streams/all/messages', own)).detail).toMatch(
    /without a routing-key part$/,
  );
  expect(await json(keyed, 'GET /v1/streams')).toMatchObject({ items: [] });
});

test('A3: whoami explains each keyed scope, and omits one that can grant nothing', async () => {
  const { json } = await setUp();
  expect(
    await json('configure:*/a/k write:*/events/eu.* read:*/a/*', 'GET /v1/whoami'),
  ).toMatchObject({
    permissions: ['write', 'read'],
    scopes: ['write:*/events/eu.*', 'read:*/a/*'],
    scope_notes: [
      { scope: 'configure:*/a/k', note: expect.stringMatching(/^grants nothing, because/) },
      { scope: 'write:*/events/eu.*', note: expect.stringMatching(/only publishing .* topic/) },
    ],
  });
  expect(await json('read:*/a', 'GET /v1/whoami')).not.toHaveProperty('scope_notes');
});
