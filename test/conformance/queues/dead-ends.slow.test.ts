/** Warnings about dead-letter settings that can reach no destination. */
import { describe, expect, vi } from 'vitest';
import { inProcess, test } from '../../support/api-test.ts';
import { deadTo, newQueue, ok } from '../../support/queues/queue-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

const local = inProcess('a look behind the API');
const via = (exchange, key?) => ({ dead_letter_exchange: exchange, dead_letter_routing_key: key });
const warningsOf = async (api, line, body) => (await ok(api, line, body)).warnings ?? [];
const apply = (api, document, query = '') =>
  warningsOf(api, `POST /v1/definitions${query}`, document);
const warning = (field, pattern) => ({
  code: 'dead_letters_unroutable',
  field,
  message: expect.stringMatching(pattern),
});
const bind = (source, destination, routing_key = '') => ({
  source,
  destination,
  destination_type: destination.startsWith('x-') ? 'exchange' : 'queue',
  routing_key,
});

const RESOURCES = {
  streams: [{ name: 'log' }],
  super_streams: [{ name: 'parts', partitions: 2 }],
  queues: [{ name: 'failed' }, { name: 'mail' }],
  exchanges: [
    { name: 'x-empty', type: 'fanout' },
    { name: 'x-direct', type: 'direct' },
    { name: 'x-topic', type: 'topic' },
    { name: 'x-headers', type: 'headers' },
    { name: 'x-hash', type: 'x-consistent-hash' },
    { name: 'x-fallback', type: 'direct', alternate_exchange: 'x-topic' },
    { name: 'x-no-fallback', type: 'direct', alternate_exchange: 'x-absent' },
    { name: 'x-chain', type: 'fanout' },
    { name: 'x-ring', type: 'fanout' },
    { name: 'x-self', type: 'direct', alternate_exchange: 'x-direct' },
    { name: 'x-only-self', type: 'fanout' },
  ],
  bindings: [
    bind('x-direct', 'failed', 'dead'),
    bind('x-topic', 'failed', 'dead.#'),
    { ...bind('x-headers', 'failed'), arguments: { kind: 'mail' } },
    bind('x-hash', 'failed', '1'),
    bind('x-chain', 'x-direct'),
    bind('x-ring', 'x-ring'),
    bind('x-ring', 'x-empty'),
    bind('x-self', 'mail', 'again'),
    bind('x-only-self', 'mail'),
  ],
};

const EXCHANGE = 'dead_letter_exchange';
const KEY = 'dead_letter_routing_key';
/** Each is a setting of the queue `mail`, which also has a delivery limit. */
const DEAD_ENDS = [
  [via('failed'), EXCHANGE, /names a queue.* set dead_letter_queue to "failed" instead$/],
  [via('log'), EXCHANGE, /names a stream, not an exchange/],
  [via('absent'), EXCHANGE, /"absent" names no exchange, so dead messages are dropped; declare/],
  [via(''), KEY, /dead_letter_routing_key is not set/],
  [via('', 'faild'), KEY, /"faild" names no queue or stream/],
  [via('amq.default', 'faild'), KEY, /"faild" names no queue or stream/],
  [via('', 'x-direct'), KEY, /names an exchange.*set dead_letter_exchange to "x-direct"/],
  [via('x-empty'), EXCHANGE, /has no binding/],
  [via('amq.fanout'), EXCHANGE, /has no binding/],
  [via('x-ring'), EXCHANGE, /has no binding/],
  [via('x-no-fallback'), EXCHANGE, /has no binding/],
  [via('x-direct', 'daed'), EXCHANGE, /routes the key "daed" to no queue/],
  [via('x-topic', 'mail.dead'), EXCHANGE, /routes the key/],
  [via('x-chain', 'daed'), EXCHANGE, /routes the key/],
  [via('x-fallback', 'daed'), EXCHANGE, /routes the key/],
  [via('', 'mail'), KEY, /only back to the queue itself/],
  [via('x-self', 'again'), EXCHANGE, /only back to the queue itself/],
  [via('x-only-self'), EXCHANGE, /only back to the queue itself/],
];
const ROUTES = [
  via('', 'failed'),
  via('', 'log'),
  via('', 'parts-1'),
  via('x-direct', 'dead'),
  via('x-topic', 'dead.mail'),
  via('x-hash', 'any'),
  via('x-chain', 'dead'),
  via('x-fallback', 'dead.mail'),
  via('x-self', 'dead'),
  // These depend on the message.
  via('x-hash'),
  via('x-headers', 'any'),
];

function withMail(settings) {
  return { ...RESOURCES, queues: [{ name: 'failed' }, { name: 'mail', ...settings }] };
}

/** The warnings of a dry run on an empty store, of an update, a declaration, and a dry run on the full store. */
async function everyWay(api, target) {
  const settings = { delivery_limit: 0, ...target };
  const planned = await apply(api, withMail(settings), '?dry_run=true');
  await apply(api, RESOURCES);
  const queues = [{ name: 'other' }, { name: 'mail', ...settings }];
  return {
    imported: [planned, await apply(api, { queues }, '?dry_run=true')],
    declared: [
      await warningsOf(api, 'PATCH /v1/queues/mail', settings),
      await warningsOf(api, 'PUT /v1/queues/mail', settings),
    ],
  };
}

const JOB = { text: 'a', routing_key: 'dead', headers: { kind: 'mail' } };

async function dropsJob(api, message = JOB) {
  const path = '/v1/queues/mail';
  await ok(api, `POST ${path}/messages`, { messages: [message] });
  const { claim } = await ok(api, `POST ${path}/receive`, {});
  await ok(api, `POST ${path}/nack`, { claim });
  return (await ok(api, `GET ${path}`)).dropped === 1;
}

for (const [target, field, pattern] of DEAD_ENDS)
  test(`DL2: ${JSON.stringify(target)} is accepted with a warning, and drops a job`, async ({
    api,
  }) => {
    const { imported, declared } = await everyWay(api, target);

    for (const warnings of declared) expect(warnings).toEqual([warning(field, pattern)]);
    for (const warnings of imported)
      expect(warnings).toEqual([warning(`queues[1].${field}`, pattern)]);
    expect(await dropsJob(api)).toBe(true);
  });

for (const target of ROUTES)
  test(`DL2: ${JSON.stringify(target)} has no warning, and keeps a job`, async ({ api }) => {
    expect(await everyWay(api, target)).toEqual({ imported: [[], []], declared: [[], []] });
    expect(await dropsJob(api)).toBe(false);
  });

describe('without a dead-letter routing key', () => {
  const OWN_KEY =
    /routes the key "mail" to no queue.*published directly.* are dropped; set dead_letter_routing_key/;

  for (const exchange of ['x-direct', 'x-topic', 'x-chain', 'x-fallback'])
    test(`DL2 DL1: ${exchange} has no route for a direct publish`, async ({ api }) => {
      const { imported, declared } = await everyWay(api, via(exchange));

      for (const warnings of declared) expect(warnings).toEqual([warning(KEY, OWN_KEY)]);
      for (const warnings of imported)
        expect(warnings).toEqual([warning(`queues[1].${KEY}`, OWN_KEY)]);
      expect(await dropsJob(api, { text: 'a' })).toBe(true);
      await ok(api, 'POST /v1/exchanges/x-direct/bindings', {
        destination_type: 'queue',
        destination: 'failed',
        routing_key: 'mail',
      });
      expect(await warningsOf(api, 'PATCH /v1/queues/mail', via('x-direct'))).toEqual([]);
    });

  for (const [source, key, count] of [
    ['amq.direct', 'dead', 0],
    ['x-topic', '*', 0],
    ['amq.direct', 'other', 1],
  ])
    test(`DL2: a binding from ${source} with ${key} leaves ${count} warnings`, async ({ api }) => {
      const bindings = [...RESOURCES.bindings, bind(source, 'mail', key)];
      const queues = [{ name: 'mail', ...via('x-direct') }];

      expect(await apply(api, { ...withMail(via('x-direct')), bindings })).toHaveLength(count);
      expect(await apply(api, { queues }, '?dry_run=true')).toHaveLength(count);
      expect(await warningsOf(api, 'PUT /v1/queues/mail', via('x-direct'))).toHaveLength(count);
    });
});

test('DL2 DL5: a queue may send rejected messages back to itself', async ({ api }) => {
  const change = (body) => warningsOf(api, 'PATCH /v1/queues/q', body);

  expect(await warningsOf(api, 'PUT /v1/queues/q', deadTo('q'))).toEqual([]);
  expect(await change({ max_length: 5, overflow: 'reject-publish' })).toEqual([]);
  expect(await change({ overflow: null })).toEqual([warning(KEY, /only back/)]);
  expect(await change({ max_length: null, message_ttl: '1min' })).toHaveLength(1);
});

test('DL2: a binding to a deleted queue leads nowhere', async ({ api }) => {
  await apply(api, RESOURCES);
  await ok(api, 'DELETE /v1/queues/failed');

  expect(await warningsOf(api, 'PUT /v1/queues/q', via('x-direct'))).toHaveLength(1);
});

test('DL2 DL9: groups warn that their dead messages stay', async ({ api }) => {
  await apply(api, RESOURCES);
  for (const path of ['/v1/streams/log/groups/g', '/v1/super-streams/parts/groups/g']) {
    expect(await warningsOf(api, `PUT ${path}`, via('failed'))).toEqual([
      warning(EXCHANGE, /names a queue.*stay in the group/),
    ]);
    expect(await warningsOf(api, `PATCH ${path}`, deadTo('faild'))).toEqual([
      warning(KEY, /faild/),
    ]);
    expect(await warningsOf(api, `PATCH ${path}`, deadTo('failed'))).toEqual([]);
  }
  expect(await warningsOf(api, 'PUT /v1/streams/log/groups/loop', deadTo('log'))).toEqual([
    warning(KEY, /own stream/),
  ]);
  expect(await apply(api, { groups: [{ stream: 'log', name: 'h', ...via('failed') }] })).toEqual([
    warning(`groups[0].${EXCHANGE}`, /^groups\[0\] \("h"\): .*names a queue/),
  ]);
});

describe('policies', () => {
  const CASES = [
    [{ 'dead-letter-exchange': 'failed' }, /dead-letter-exchange "failed" names a queue/],
    [{ dead_letter_exchange: '' }, /dead-letter-routing-key is not set/],
    [{ 'dead-letter-routing-key': 'failed' }, /no effect without dead-letter-exchange/],
    [{ ...deadTo('mail'), 'message-ttl': 1_000 }, /for the queue "mail": .*only back/],
    [deadTo('failed'), undefined],
  ];
  for (const [definition, pattern] of CASES)
    test(`DL2: ${JSON.stringify(definition)} is checked when it is set or imported`, async ({
      api,
    }) => {
      const policy = { pattern: '^mail', definition };
      const policies = [{ name: 'p', ...policy }];
      const expected = (path) => (pattern ? [warning(expect.stringMatching(path), pattern)] : []);
      const imported = expected(/^policies\.p\.definition\.dead-letter-/);

      expect(await apply(api, { ...RESOURCES, policies }, '?dry_run=true')).toEqual(imported);
      await apply(api, RESOURCES);
      expect(await apply(api, { policies }, '?dry_run=true')).toEqual(imported);
      expect(await warningsOf(api, 'PUT /v1/policies/p', policy)).toEqual(
        expected(/^definition\.dead-letter-/),
      );
    });

  test('DL2 POL3: a queue is checked with the values of its policy', async ({ api }) => {
    await newQueue(api, 'failed');
    const set = (definition) =>
      warningsOf(api, 'PUT /v1/policies/p', { pattern: '^q', definition });
    await newQueue(api, 'q1', via(''));

    expect(await set({ 'dead-letter-routing-key': 'failed' })).toEqual([]);
    expect(await warningsOf(api, 'PUT /v1/queues/q2', via(''))).toEqual([]);
    await set(via('absent'));
    expect(await warningsOf(api, 'PUT /v1/queues/q3', {})).toEqual([
      warning(EXCHANGE, /^with the policy "p": .*"absent"/),
    ]);
  });

  test('DL2: an import counts an alternate exchange that its policy sets', async ({ api }) => {
    const definition = { 'alternate-exchange': 'x-direct' };
    const policies = [{ name: 'p', pattern: '^x-empty', definition }];

    expect(await apply(api, { ...withMail(via('x-empty', 'dead')), policies })).toEqual([]);
  });
});

test("DL2: a broker's export is checked without the bindings that are left out", async ({
  api,
}) => {
  const document = {
    rabbit_version: '3.13.0',
    queues: [
      { name: 'q', vhost: '/', durable: true, arguments: { 'x-dead-letter-exchange': 'x' } },
    ],
    exchanges: [{ name: 'x', vhost: '/', type: 'fanout', durable: true }],
    bindings: [{ ...bind('x', 'exclusive'), vhost: '/' }],
  };

  expect(await apply(api, document)).toEqual([warning(`queues[0].${EXCHANGE}`, /no binding/)]);
});

local('DL2 A5: a token learns nothing about a name outside its scopes', async ({ api }) => {
  await newQueue(api, 'failed');
  await newQueue(api, 'mail', via('failed'));
  await requireTokens(api);
  const warned = async (scope, line, body) => {
    const response = await api.call(line, { body, headers: await bearer(scope) });
    expect(response.status, response.text).toBeLessThan(300);
    return response.json().warnings?.length ?? 0;
  };
  const change = ['PATCH /v1/queues/mail', { max_length: 9 }];
  const set = (definition) => ['PUT /v1/policies/p', { pattern: '.*', definition }];
  const loop = { ...deadTo('failed'), 'delivery-limit': 1 };

  expect(await warned('configure:*/mail', ...change)).toBe(0);
  expect(await warned('configure:*/mail write:*/failed', ...change)).toBe(1);
  expect(await warned('tag:policymaker', ...set(via('absent')))).toBe(0);
  expect(await warned('tag:policymaker', ...set(via('')))).toBe(1);
  expect(await warned('tag:administrator', ...set(via('absent')))).toBe(1);
  expect(await warned('tag:policymaker write:*/failed', ...set(loop))).toBe(0);
  expect(await warned('tag:policymaker read:*/*', ...set(loop))).toBe(1);
});

local('DL2: a check that fails does not fail the declaration', async ({ api }) => {
  await apply(api, RESOURCES);
  const bindings = vi.spyOn(api.components.exchanges, 'bindings');
  bindings.mockRejectedValue(new Error('unavailable'));
  const policy = { pattern: '^p', definition: via('x-empty') };

  expect(await warningsOf(api, 'PUT /v1/queues/q', via('x-empty'))).toEqual([]);
  expect(await warningsOf(api, 'PUT /v1/policies/p', policy)).toEqual([]);
  expect(await apply(api, { queues: [{ name: 'r', ...via('x-empty') }] })).toEqual([]);
  expect(bindings).toHaveBeenCalledTimes(3);
});

describe('cost', () => {
  const range = (length) => Array.from({ length }, (_, at) => at);
  function countReads({ components: { exchanges, log } }) {
    const spies = [vi.spyOn(exchanges, 'load'), vi.spyOn(exchanges, 'bindings')];
    const tail = vi.spyOn(log, 'tail');
    return () => ({
      exchanges: spies.flatMap(({ mock }) => mock.calls).length,
      names: tail.mock.calls.length,
    });
  }

  local('DL2: a declaration without a dead-letter setting reads no exchange', async ({ api }) => {
    await apply(api, RESOURCES);
    const reads = countReads(api);
    await newQueue(api, 'plain', { delivery_limit: 1 });
    await ok(api, 'PUT /v1/streams/log/groups/g', {});
    await newQueue(api, 'direct', deadTo('failed'));

    expect(reads().exchanges).toBe(0);
  });

  local('DL2: a long chain of exchanges is taken to lead somewhere', async ({ api }) => {
    const exchanges = range(40).map((at) => ({
      name: `x-${at}`,
      type: 'direct',
      alternate_exchange: `x-${at + 1}`,
    }));
    await apply(api, { exchanges });
    const reads = countReads(api);

    expect(await warningsOf(api, 'PUT /v1/queues/q', via('x-0'))).toEqual([]);
    expect(reads().exchanges).toBe(2 * 32);
  });

  local(
    'DL2: an import of thousands reads each exchange once',

    async ({ api }) => {
      await apply(api, RESOURCES);
      const queues = range(5_000).map((at) => ({
        name: `q${at}`,
        ...(at % 2 === 0 ? via('x-topic', `dead.${at}`) : via('x-new', `key${at}`)),
      }));
      const bindings = range(4_999).map((at) => bind('x-new', 'failed', `key${at}`));
      const exchanges = [{ name: 'x-new', type: 'direct' }];
      const reads = countReads(api);

      expect(await apply(api, { queues, exchanges, bindings }, '?dry_run=true')).toEqual([
        warning(`queues[4999].${EXCHANGE}`, /key4999/),
      ]);
      expect(reads()).toEqual({ exchanges: 1, names: 0 });
    },
  );
});
