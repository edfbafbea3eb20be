/** Deduplication that cannot have its intended effect is reported. */
import { describe, expect } from 'vitest';
import { START_MS } from '../../support/api.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';

const clocked = inProcess('its hand on the clock');

const DAY_MS = 86_400_000;
const DEFAULT = 'x-deduplication-header';
const EARLY = 'deduplication_evicts_early deduplication.cache_size';

async function send(api, line, ...[body, headers = {}]) {
  const response = await api.call(line.replace(' ', ' /v1/'), { body, headers });
  expect(response.status, response.text).toBeLessThan(300);
  return response.json();
}
const causes = ({ warnings = [] }) => warnings.map(({ code, field }) => `${code} ${field}`);
const having = (...all) => ({
  messages: all.map((headers) => ({ text: 'a', key: 'k', headers })),
});
const orders = (first, count) =>
  having(...Array.from({ length: count }, (_, at) => ({ order: first + at })));

async function bind(api, destination) {
  await send(api, 'POST exchanges/x/bindings', { destination_type: 'stream', destination });
}

/** Each declares a destination with these settings, and returns its path. */
const DESTINATIONS = {
  'a stream': (api, settings) => send(api, 'PUT streams/s', settings).then(() => 'streams/s'),
  'a queue': (api, settings) => send(api, 'PUT queues/q', settings).then(() => 'queues/q'),
  'a super stream': async (api, settings) => {
    await send(api, 'PUT super-streams/u', { partitions: 2, ...settings });
    return 'super-streams/u';
  },
  'an exchange': async (api, settings) => {
    await send(api, 'PUT exchanges/x', { type: 'fanout', ...settings });
    await send(api, 'PUT streams/s');
    await bind(api, 's');
    return 'exchanges/x';
  },
  'one of the streams behind an exchange': async (api, settings) => {
    await send(api, 'PUT exchanges/x', { type: 'fanout' });
    await send(api, 'PUT streams/s', settings);
    await send(api, 'PUT streams/other');
    for (const name of ['s', 'other']) await bind(api, name);
    return 'exchanges/x';
  },
};

describe.each(Object.entries(DESTINATIONS))('on %s', (_, declare) => {
  test('M13: a header without the setting is reported', async ({ api }) => {
    const post = `POST ${await declare(api, {})}/messages`;
    const inJson = await send(api, post, having({ [DEFAULT]: 'a', 'x-cache-ttl': 5 }));

    expect(causes(inJson)).toEqual([
      `deduplication_ignored ${DEFAULT}`,
      'deduplication_ignored x-cache-ttl',
    ]);
    expect(inJson.warnings[0].message).toContain('idempotency_key');
    expect(causes(await send(api, post, having({ order: 'a' })))).toEqual([]);
  });

  test('M13: a header that gives no value is reported', async ({ api }) => {
    const post = `POST ${await declare(api, { deduplication: { header: 'Order' } })}/messages`;
    const causesOf = async (...content) => causes(await send(api, post, ...content));

    expect(await causesOf(having({ Order: 1 }, { order: 2 }))).toEqual([
      'deduplication_ignored Order',
    ]);
    for (const value of ['', null, { id: 1 }])
      expect(await causesOf(having({ Order: value }))).toEqual(['deduplication_ignored Order']);
    expect(await causesOf(having({ [DEFAULT]: 3 }))).toEqual([`deduplication_ignored ${DEFAULT}`]);
    expect(await causesOf(having({ Order: 4, [DEFAULT]: 4 }, { other: 5 }))).toEqual([]);
    expect(await causesOf(having({}), { 'Varve-Header-Order': '6' })).toEqual([]);
  });
});

describe.each(['streams/s', 'queues/q'])('an HTTP header to %s', (path) => {
  const publish = async (api, headers, { query = '', body = 'a' } = {}) =>
    (await api.call(`POST /v1/${path}/messages${query}`, { body, headers })).json();

  test.for([
    [{}, { [DEFAULT]: 'a' }, DEFAULT],
    [{}, { 'x-cache-ttl': '5' }, 'x-cache-ttl'],
    [{ deduplication: {} }, { [DEFAULT]: '' }, DEFAULT],
    [{ deduplication: { header: 'Order' } }, { [DEFAULT]: 'a' }, DEFAULT],
    [{ deduplication: { header: 'Order' } }, { 'Varve-Header-Order': '' }, 'Order'],
  ])(
    'M22: with %j, %j is refused unless the request is raw',
    async ([settings, headers, field], { api }) => {
      await send(api, `PUT ${path}`, settings);

      expect(await publish(api, headers)).toMatchObject({ status: 400, field });
      expect(await publish(api, headers, { query: '?raw=true' })).toMatchObject({ start: 0 });
    },
  );

  test('M22: it passes once it applies to some message', async ({ api }) => {
    await send(api, `PUT ${path}`);
    await publish(api, {});
    await send(api, `PATCH ${path}`, { deduplication: { header: 'Order' } });

    expect(
      await publish(api, { 'x-cache-ttl': '5' }, { body: having({ Order: 1 }, {}) }),
    ).toMatchObject({ stored: 2 });
  });

  test('M22: a missing destination is reported first', async ({ api }) => {
    expect(await publish(api, { [DEFAULT]: 'a' })).toMatchObject({ status: 404 });
  });
});

test('M22: an HTTP header does not create a stream that would ignore it', async ({ api }) => {
  const request = { body: 'a', headers: { [DEFAULT]: 'a' } };

  expect((await api.call('POST /v1/streams/s/messages?create=true', request)).status).toBe(400);
  expect((await api.call('GET /v1/streams/s')).status).toBe(404);
});

test.for(['a super stream', 'an exchange'])(
  'M13: an HTTP header to %s is only reported',
  async (kind, { api }) => {
    const post = `POST ${await DESTINATIONS[kind](api, {})}/messages`;

    expect(causes(await send(api, post, having({}), { [DEFAULT]: 'a' }))).toEqual([
      `deduplication_ignored ${DEFAULT}`,
    ]);
  },
);

test('M13: a delayed exchange does not guess the settings of later destinations', async ({
  api,
}) => {
  await send(api, 'PUT exchanges/x', { type: 'fanout', delayed: true });
  const body = having({ [DEFAULT]: 'a', 'x-delay': 60_000 });

  expect(causes(await send(api, 'POST exchanges/x/messages', body))).toEqual([]);
});

test.for([
  ['streams/s', {}],
  ['queues/q', {}],
  ['exchanges/x', { type: 'fanout' }],
  ['super-streams/u', { partitions: 2 }],
])('M13: %s warns of a cache_ttl with the default size', async ([path, others], { api }) => {
  const declare = (suffix, deduplication) =>
    send(api, `PUT ${path}${suffix}`, { ...others, deduplication });

  expect(causes(await declare(1, { cache_ttl: '24h' }))).toEqual([EARLY]);
  expect(causes(await declare(2, { cache_ttl: '24h', cache_size: 128 }))).toEqual([]);
  expect(causes(await declare(3, { cache_ttl: null }))).toEqual([]);
});

describe.each(['streams/s', 'queues/q'])('the cache of %s', (path) => {
  const post = `POST ${path}/messages`;
  const declare = (api, rest, method = 'PUT') =>
    send(api, `${method} ${path}`, { deduplication: { header: 'order', cache_size: 4, ...rest } });
  const reported = async (api) => (await send(api, `GET ${path}`)).early_eviction;

  clocked('M13: is reported for a day if it evicts before cache_ttl', async ({ api }) => {
    await declare(api, { cache_ttl: '1h' });
    expect(causes(await send(api, post, orders(0, 4)))).toEqual([]);
    await api.clock.advance(90_000);

    expect((await send(api, post, orders(4, 1))).warnings).toMatchObject([
      { message: expect.stringMatching(/only 90 s before 4 newer.*idempotency_key/) },
    ]);
    expect(causes(await send(api, post, orders(0, 1)))).toEqual([EARLY]);
    expect(await metricValue(api, 'varve_short_cached_publishes_total')).toBe(2);
    await api.clock.advance(DAY_MS - 1);
    expect(causes(await send(api, post, orders(9, 1)))).toEqual([]);
    expect(await reported(api)).toEqual({
      at: START_MS + 90_000,
      lasted_ms: 90_000,
      cache_size: 4,
    });
    await api.clock.advance(1);
    expect(await reported(api)).toBeUndefined();
  });

  clocked.for([
    [{}, 59_999, [EARLY]],
    [{}, 60_000, []],
    [{ cache_ttl: '1s' }, 1_000, []],
  ])('M13: with %j, an eviction after %i ms gives %j', async ([rest, ms, expected], { api }) => {
    await declare(api, rest);
    await send(api, post, orders(0, 4));
    await api.clock.advance(ms);

    expect(causes(await send(api, post, orders(4, 1)))).toEqual(expected);
  });

  clocked(
    'M13: is reported if a request evicts its own values, until it is enlarged',
    async ({ api }) => {
      await declare(api, {});
      await send(api, post, orders(0, 1));
      await api.clock.advance(DAY_MS);

      expect(causes(await send(api, post, orders(1, 5)))).toEqual([EARLY]);
      expect(await reported(api)).toMatchObject({ lasted_ms: 0 });
      await declare(api, { cache_size: 100 }, 'PATCH');
      expect(await reported(api)).toBeUndefined();
      expect(causes(await send(api, post, orders(6, 1)))).toEqual([]);
    },
  );
});
