import { describe, expect } from 'vitest';
import { inProcess, test } from '../../support/api-test.ts';
import { JSON_TYPE, NDJSON, S, steps, warned } from '../../support/input-steps.ts';

const clockTest = inProcess('its hand on the clock');
const G = `${S}/groups/g`;

test('IN6: a time as a group’s offset, or in microseconds, is refused', async ({ api }) => {
  const { call, get, publish } = steps(api);
  await publish('x');
  const from = 1_767_225_600_000;
  const groups = [{ stream: 'new', name: 'g', start: from }];

  expect(await call('POST /v1/definitions', { streams: [{ name: 'new' }], groups })).toMatchObject({
    field: 'groups[0].start',
  });
  expect(await call('GET /v1/streams/new')).toMatchObject({ status: 404 });
  for (const start of [from, `ts:${from}000`])
    expect(await call(`PUT ${G}`, { start })).toMatchObject({ status: 400, field: 'start' });
  await call(`PUT ${G}`);
  expect(await call(`PUT ${G}`, { start: from })).toMatchObject({ name: 'g' });
  for (const to of [from, `ts:${from}000`])
    expect(await call(`POST ${G}/seek`, { from: to })).toMatchObject({
      status: 400,
      field: 'from',
    });
  expect(await call(`GET ${G}`)).toMatchObject({ committed: 0 });
  expect(await get(`from=ts:${from}000`)).toMatchObject({ status: 400, field: 'from' });
  expect(await get(`until=${from}000`)).toMatchObject({ status: 400, field: 'until' });
  expect(warned(await get('from=99'))).toEqual(['offset_past_tail from']);
  expect(warned(await get('from=1'))).toEqual([]);
});

test.for([
  ['seconds', 1_767_225_600, 'ts: with milliseconds'],
  ['milliseconds', 1_767_225_600_000, 'ts:1767225600000'],
  ['microseconds', 1_767_225_600_000_000, 'ts: with milliseconds'],
])('O26: a time in %s is refused as an offset', async ([, from, fix], { api }) => {
  const { call, get, publish } = steps(api);
  await publish('x');
  const refusal = { status: 400, detail: expect.stringContaining(fix) };

  for (const query of ['from', 'newest=1&from', 'consumer=c&from', 'consumer=c&from_default'])
    expect(await get(`${query}=${from}`), query).toMatchObject(refusal);
  expect(await call(`PUT ${G}`, { start: from })).toMatchObject(refusal);
  await call(`PUT ${G}`);
  expect(await call(`POST ${G}/seek`, { from })).toMatchObject(refusal);
  expect(await get('from=1000000000')).toMatchObject({ clamped: true });
});

test('IN7 IN9: an event id resumes only in its own incarnation', async ({ api }) => {
  const { call, publish } = steps(api);
  await publish('old');
  const { text, headers } = await api.call(`GET ${S}/messages?as=sse&limit=1`);
  expect(headers.get('content-type')).toBe('text/event-stream; charset=utf-8');
  expect(text).toMatch(/\nretry: 86400000\ndata: \[DONE\]/);
  const id = /^id: (.*)/m.exec(text)[1];
  const resume = (last) =>
    api.call(`GET ${S}/messages?as=sse&limit=2`, { headers: { 'last-event-id': last } });
  await publish('second');
  for (const last of [id, '0,1,3'])
    expect((await resume(last)).text).toMatch(/"messages":\[\{"offset":1,/);
  await call(`DELETE ${S}`);
  expect((await resume(id)).status).toBe(404);
  await publish('1\n2', NDJSON);

  expect((await resume(id)).json().code).toBe('stream_recreated');
});

test.for([
  [`POST ${G}/receive`, '{"settle":{"claim":null},"member":null,"wait":null,"max":1.0}'],
  [`POST ${G}/receive`, '{"wait":"500ms","lease":"PT1M"}'],
  [`POST ${S}/read`, '{"filter":null,"from":null,"limit":1e2}'],
  [`GET ${S}/messages?consumer=a&commit=&wait=&track=FALSE&limit=5.0`],
  [`GET ${S}/messages?wait=5s&from=1.5h`],
  [`PUT ${S}/consumers/c`, '{"next":1.0,"processed":null}'],
  ['PUT /v1/super-streams/p', '{"partitions":1.0,"binding_keys":null}'],
  [
    'POST /v1/exchanges/e/bindings',
    '{"destination_type":"stream","destination":"s","routing_key":null,"arguments":null}',
  ],
])('IN13 IN18: %s accepts %s', async ([line, body], { api }) => {
  const { call, publish } = steps(api);
  await publish('x');
  await call(`PUT ${G}`);
  await call('PUT /v1/exchanges/e', { type: 'fanout', delayed: null });

  expect(await call(line, body)).toMatchObject({ status: expect.toBeOneOf([200, 201]) });
});

test.for([
  [`POST ${G}/ack`, '{"claim":"c","offsets":null}', /^offsets.*null/],
  [`POST ${G}/receive`, '{"settle":{"claim":"c","through":null}}', /through.*null/],
  [`POST ${G}/redrive`, '{"reason":null}', /^reason.*null/],
  [`POST ${S}/messages`, '{"messages":[{"text":"a"}],"fencing_token":null}', /^fencing_token/],
  [`POST ${S}/messages?expected_offset=`, '{}', /^expected_offset/],
  [`POST ${G}/receive`, '{"lease":30}', /at least 1s.*"30s", not 30 .*milliseconds/],
  [`PATCH ${G}`, '{"lease":30}', /at least 1s.*not 30 milliseconds/],
  [`PATCH ${S}`, '{"max_age":1.00000000000000000001}', /a fraction is not/],
  [`PATCH ${S}`, '{"max_age":"7D",}', /"}" at line 1, column 17/],
  [`PATCH ${S}`, '{"max_age":"7d"}', /write "7D"/],
  [`PATCH ${S}`, '{"max_age":"1h30M"}', /largest first/],
  [`GET ${S}/messages?wait=0.5`, undefined, /seconds.*500ms, not "0.5"/],
  [`GET ${S}/messages?filter=%7Ba%7D`, undefined, /"a" at line 1, column 2/],
  [`GET ${S}/messages?from=2026-11-29T10:00`, undefined, /time zone/],
  [`POST ${S}/messages?deliver_at=2030-01-05`, '{}', /time zone/],
])('IN13 IN17 IN18 IN19: %s rejects %s', async ([line, body, detail], { api }) => {
  const { call } = steps(api);
  await call(`PUT ${S}`);
  await call(`PUT ${G}`);

  expect(await call(line, body, JSON_TYPE)).toMatchObject({
    status: 400,
    detail: expect.stringMatching(detail),
  });
});

test('IN14: a long nack reason is cut at a character boundary', async ({ api }) => {
  const { call, publish } = steps(api);
  await publish('x');
  await call(`PUT ${G}`);
  const { claim } = await call(`POST ${G}/receive`);
  await call(`POST ${G}/nack`, { claim, reason: '🜁'.repeat(100), delay: null });

  expect((await call(`GET ${G}/deliveries`)).items).toMatchObject([{ reason: '🜁'.repeat(63) }]);
});

test.for(['text/plain;charset=UTF-8', 'application/merge-patch+json'])(
  'IN12 IN15: settings can be sent as %s',
  async (type, { api }) => {
    const { call } = steps(api);
    expect(
      (await call(`PUT ${S}`, '\ufeff{"max_age":"7D"}', { 'content-type': type })).settings,
    ).toEqual({ max_age: '7D' });
  },
);

clockTest.for([
  ['2026-11-29T11:00:00+01:00', 0],
  ['2026-11-29%2010:00:00.000000%2B00:00', 0],
  ['2026-11-29T10:00Z', 0],
  ['2026-11-29T05:00:00-0500', 0],
  ['2026-11-29T05:00:00.001-05', 1],
  ['2026-11-29', 0],
  ['2026-11-30', 2],
  ['2026-11-29T10:00:00.0009Z', 1],
])('IN17 O8: %s is offset %i', async ([time, offset], { api }) => {
  const { get, publish, read } = steps(api);
  await publish('a');
  await api.clock.advance(1);
  await publish('b');

  for (const prefix of ['', 'ts:']) {
    expect((await get(`from=${prefix}${time}`)).resolved.offset).toBe(offset);
    expect(await read(`until=${prefix}${time}`)).toHaveLength(offset);
  }
});

test.for(['168h0m0s', 'PT168H', 'P1W', 'P6DT23H59M60S', '1w', '6.5D12h'])(
  'IN18: %s is seven days',
  async (max_age, { api }) => {
    const { call } = steps(api);
    const response = await call(`PUT ${S}`, { max_age, segment_max_age: '6d24H' });

    expect(response.settings).toEqual({ max_age: '7D', segment_max_age: '7D' });
  },
);

describe.each(['embedded', 'aws'])('the %s store', (store) => {
  clockTest.override({ apiOptions: { store, maintainEveryMs: 1_000 } });

  clockTest('T5: rechecks a held segment at the maintenance interval', async ({ api }) => {
    const { call, publish } = steps(api);
    const firstAfter = async (ms) => {
      await api.clock.advance(ms);
      await api.maintain();
      return (await call(`GET ${S}`)).first;
    };
    await call(`PUT ${S}`, { max_length: 1, segment_max_bytes: 1 });
    await call(`PUT ${G}`);
    for (const text of 'abc') await publish(text);
    expect(await firstAfter(5_000)).toBe(0);
    await call(`DELETE ${G}`);

    expect(await firstAfter(1_000)).toBe(2);
  });
});
