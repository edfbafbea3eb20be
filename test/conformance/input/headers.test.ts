import { expect } from 'vitest';
import { encodeFrameHeader } from '../../../lib/wire/frame.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';
import { inProcess, test } from '../../support/api-test.ts';
import { filter, JSON_TYPE, NDJSON, S, steps, warned } from '../../support/input-steps.ts';

const clockTest = inProcess('its hand on the clock');
const EVENT = { specversion: '1.0', id: '1', source: '/s', type: 't' };
const records = encodeRecords(
  [1, 2].map((n) => ({ body: Buffer.from(`${n}`), contentType: 'application/json' })),
);
const VALUE = 'x-deduplication-header';

test.for([
  ['application/x-ndjson', '1\n2'],
  ['application/json', '[1,2]'],
  ['application/json', '{"messages":[{"json":1},{"json":2,"headers":{\n"x-death":1}}]}'],
  ['application/vnd.varve.messages+ndjson', '{"json":1}\n{"json":2}'],
  ['application/cloudevents-batch+json', JSON.stringify([EVENT, EVENT])],
  [
    'application/vnd.varve.messages',
    Buffer.concat([encodeFrameHeader({ count: 2, records }), records]),
  ],
])('IN1 IN2: HTTP headers reach every message of %s', async ([type, body], { api }) => {
  const { publish, read } = steps(api);
  const response = await publish(body, {
    'content-type': type,
    'varve-header-Region': 'eu',
    'X-Stream-Filter-Value': 'north',
  });

  expect(response).not.toHaveProperty('warnings');
  expect(await read(filter(['north', { REGION: 'eu' }]))).toHaveLength(2);
  expect((await api.call(`GET ${S}/messages`)).text).toContain('"region":"eu"');
});

test('IN1 IN2: own headers win and stay case-sensitive', async ({ api }) => {
  const { publish, read } = steps(api);
  await publish('{"messages":[{"text":"a","headers":{"region":"us"}},{"text":"b"}]}', {
    ...JSON_TYPE,
    'varve-header-region': 'eu',
  });
  await publish('{"messages":[{"text":"c","headers":{"region"\t:"us"}}]}', JSON_TYPE);

  expect((await read()).map(({ headers }) => headers.region)).toEqual(['us', 'eu', 'us']);
  expect(await read(filter({ Region: 'us' }))).toEqual([]);
  expect(await read(filter({ Region: 'eu' }))).toMatchObject([{ text: 'b' }]);
});

clockTest.for(['x-delay', 'varve-header-x-delay'])(
  'IN1 IN2: %s delays every line, which is then routed in any case',
  async (name, { api }) => {
    const { call, read, exchange } = steps(api);
    await call(`PUT ${S}`, { deduplication: {} });
    const route = await exchange(
      { type: 'headers', delayed: true },
      { arguments: { Region: 'eu' } },
    );
    const headers = { ...NDJSON, [name]: '60000', 'varve-header-Region': 'eu' };
    expect(await route('1\n2', { ...headers, [VALUE]: 'v' })).toMatchObject({ field: VALUE });
    await route('1\n2', headers);
    expect(await read()).toEqual([]);
    await api.clock.advance(60_000);
    await api.release();

    expect(await read()).toMatchObject([{ json: 1 }, { json: 2 }]);
  },
);

test.for([VALUE, 'Order-Id'])(
  'IN1 IN2: %s deduplicates a retry, but never its own batch',
  async (header, { api }) => {
    const { call, publish } = steps(api);
    await call(`PUT ${S}`, { deduplication: { header, cache_size: 1000 } });
    const send = async (count, value) =>
      (await publish('1\n'.repeat(count), { ...NDJSON, [`varve-header-${header}`]: value })).stored;

    expect([await send(1, 'a'), await send(1, 'a')]).toEqual([1, 0]);
    expect([await send(3, 'b'), await send(3, 'b'), await send(4, 'b')]).toEqual([3, 0, 4]);
    expect(await send(100, 'c')).toBe(header === VALUE ? undefined : 100);
    expect((await publish({ messages: [{ text: 'x', headers: { [header]: 'a' } }] })).stored).toBe(
      0,
    );
  },
);

test('IN1: an exchange deduplicates a batch as a whole', async ({ api }) => {
  const { read, exchange } = steps(api);
  const route = await exchange({ type: 'fanout', deduplication: {} });
  await route('1\n2', { ...NDJSON, [VALUE]: 'v' });
  await route('1\n2', { ...NDJSON, [VALUE]: 'v' });

  expect(await read()).toMatchObject([{ json: 1 }, { json: 2 }]);
});

test('IN1 P6: the request limit includes the added headers', async ({ api }) => {
  const { publish } = steps(api);
  expect(
    await publish('1\n'.repeat(5000), { ...NDJSON, 'varve-header-a': 'x'.repeat(1000) }),
  ).toMatchObject({ status: 413, code: 'request_too_large' });
});

test('IN1: an x-delay that would delay nothing is refused', async ({ api }) => {
  const { call, publish, exchange } = steps(api);
  const route = await exchange({ type: 'fanout' });
  await call('PUT /v1/queues/q');
  for (const response of [
    await call('POST /v1/queues/q/messages', 'a', { 'x-delay': '5' }),
    await publish('a', { 'x-delay': '5' }),
    await route('a', { 'x-delay': '5' }),
  ])
    expect(response).toMatchObject({ status: 400, field: 'x-delay' });
  expect(await call(`GET ${S}`)).toMatchObject({ next: 0 });
});

test('IN31: a header in the wrong case, or a CC that cannot route, is refused', async ({ api }) => {
  const { publish, exchange } = steps(api);
  const route = await exchange({ type: 'fanout' });
  const messages = [{ text: 'a' }, { text: 'b', headers: { 'X-Delay': 5 } }];

  expect(await publish({ messages })).toMatchObject({ field: 'messages[1].headers.X-Delay' });
  expect(await route('a', { 'varve-header-cc': 'b' })).toMatchObject({ field: 'varve-header-cc' });
  expect(await publish('a', { 'varve-header-cc': 'b' })).toMatchObject({ start: 0 });
});

test.for(['-5.0E-4', '+0.1', '.1', '0.'])('IN3: %s is a coordinate', async (lon, { api }) => {
  const { publish, read } = steps(api);
  expect(warned(await publish('x', { 'x-geo-lat': '51.48', 'x-geo-lon': lon }))).toEqual([]);
  expect(
    await read(filter({ 'geo-within-radius': { lat: 51.48, lon: 0, radius_km: 50 } })),
  ).toHaveLength(1);
});

test.for([
  [{ 'x-geo-lat': '51,48', 'x-geo-lon': 0 }, 'invalid_coordinate x-geo-lat'],
  [{ 'x-geo-lat': 1 }, 'invalid_coordinate x-geo-lon'],
  [{ [VALUE]: '' }, `deduplication_ignored ${VALUE}`],
])('IN3 IN5 IN20: %j is stored with one warning', async ([headers, warning], { api }) => {
  const { call, publish } = steps(api);
  await call(`PUT ${S}`, { deduplication: {} });
  const response = await publish({
    messages: [
      { text: 'a', headers },
      { text: 'b', headers },
    ],
  });

  expect([response.stored, ...warned(response)]).toEqual([2, warning]);
});

test('IN3: a filter value with spaces around it is refused, except in a raw request or a copy', async ({
  api,
}) => {
  const { call, publish, read } = steps(api);
  const headers = { 'x-stream-filter-value': 'north, south' };
  const message = { text: 'a', headers };
  const refusal = { code: 'invalid_request', message: expect.stringContaining('north,south') };
  await call(`PUT ${S}`);

  expect(await publish({ messages: [{ text: 'a' }, message] })).toMatchObject({
    ...refusal,
    field: 'messages[1].headers.x-stream-filter-value',
  });
  expect(await publish('a', headers)).toMatchObject(refusal);
  expect(await call('PUT /v1/schedules/job', { stream: 's', every: '1h', message })).toMatchObject(
    refusal,
  );
  expect(await read()).toEqual([]);
  for (const response of [
    await publish('a', headers, 'raw=true'),
    await publish({ messages: [message] }, {}, 'copied=true&publisher=p&publishing_id=1'),
    await publish('a', { 'x-stream-filter-value': 'north east,south' }),
  ])
    expect([response.stored, ...warned(response)]).toEqual([1]);
});

test('IN3: a filter part that cannot match is refused', async ({ api }) => {
  const { call, get, publish } = steps(api);
  await publish('x');
  const typo = { geo_bbox: {} };
  for (const response of [
    await get(filter(typo)),
    await call(`POST ${S}/read`, { filter: typo }),
    await call(`PUT ${S}/groups/g`, { filter: typo }),
  ])
    expect(response).toMatchObject({ code: 'invalid_filter', field: 'filter.geo_bbox' });
});

test.for([
  ['application/x-ndjson', '1\n2', 2],
  ['application/json', '[1,2]', 2],
  ['application/cloudevents+json', JSON.stringify(EVENT), 1],
])('IN11: query parameters apply to every message of %s', async ([type, body, count], { api }) => {
  const { publish, read } = steps(api);
  await publish(body, { 'content-type': type }, 'key=k&routing_key=r');

  expect((await publish(body, { 'content-type': type }, 'delay_ms=600000')).held).toHaveLength(
    count,
  );
  expect(await read()).toMatchObject(Array(count).fill({ key: 'k', routing_key: 'r' }));
});

test.for([
  ['Varve-Key', 'key'],
  ['Varve-Routing-Key', 'routing_key'],
])('IN23: %s in a publish without %s is refused', async ([header, parameter], { api }) => {
  const { call, publish, exchange } = steps(api);
  const route = await exchange({ type: 'fanout' });
  await call('PUT /v1/queues/q');
  const headers = { [header]: 'ada' };

  for (const response of [
    await call('POST /v1/queues/q/messages', 'a', headers),
    await publish('a', headers),
    await route('a', headers),
  ])
    expect(response).toMatchObject({ status: 400, field: header });
  const withParameter = await call(`POST /v1/queues/q/messages?${parameter}=ada`, 'a', headers);
  expect(withParameter).toMatchObject({ stored: 1 });
});
