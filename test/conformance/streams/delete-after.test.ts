import { describe, expect, onTestFinished, test } from 'vitest';
import { runSchedules } from '../../../lib/services/schedules/run-schedules.ts';
import { EXCHANGES, timerPartition, timerShard } from '../../../lib/stores/aws/shared/table-key.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { interceptTable } from '../../simulation/scenarios/intercept.ts';
import { createApi } from '../../support/api.ts';
import { S, steps, warned } from '../../support/input-steps.ts';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const G = `${S}/groups/g`;
const POLICY = { pattern: '.*', definition: { 'delete-after': '1D' } };

async function openWith(options: object, settings: object = { delete_after: '1D' }) {
  const api = createApi(options);
  options.created?.(api);
  onTestFinished(async () => {
    await api.close();
    expect(api.errors).toEqual([]);
  });
  const { call, ...more } = steps(api);
  await call(`PUT ${S}`, settings);
  /** Runs maintenance each hour, and returns what the deletion then waits for. */
  async function afterHours(hours: number): Promise<string> {
    for (let hour = 0; hour < hours; hour++) {
      await api.clock.advance(HOUR);
      await api.maintain();
    }
    const { status, deletion } = await call(`GET ${S}`);
    return status === 404 ? 'deleted' : (deletion?.waits_for ?? 'never');
  }
  return { ...more, api, call, afterHours };
}

describe.each(['embedded', 'aws'])('%s', (store) => {
  const open = (settings?: object) => openWith({ store }, settings);

  test('T21: a stream is deleted a period after its last publish, and its name is free', async () => {
    const { api, call, publish, afterHours } = await open();
    await afterHours(10);
    await publish('a');
    expect((await call(`GET ${S}`)).deletion.at).toBe(api.clock.nowMs() + DAY);
    expect(await afterHours(24)).toBe('time');
    expect(await afterHours(3)).toBe('deleted');

    expect((await call('GET /v1/streams')).items).toEqual([]);
    expect((await api.call('GET /metrics')).text).toContain('varve_expired_streams_total 1');
    expect((await call(`PUT ${S}`)).status).toBe(201);
    expect(await afterHours(30)).toBe('never');
  });

  test('T21: a stream that never had a message is deleted', async () => {
    expect(await (await open()).afterHours(27)).toBe('deleted');
  });

  test('T21: removing the setting keeps the stream, whatever its max_age', async () => {
    const { call, afterHours } = await open();
    await afterHours(20);
    await call(`PATCH ${S}`, { delete_after: null, max_age: '1h' });
    expect(await afterHours(30)).toBe('never');
  });

  test('T21: a policy applies to a stream that a publish creates, but to no partition or queue', async () => {
    const { call, publish, afterHours } = await open();
    await call(`DELETE ${S}`);
    await call('PUT /v1/super-streams/old', { partitions: 1 });
    expect(warned(await call('PUT /v1/policies/p', POLICY))).toEqual([]);
    await call('PUT /v1/super-streams/new', { partitions: 1 });
    await call('PUT /v1/queues/q');
    await publish('a');

    expect(await afterHours(28)).toBe('deleted');
    for (const path of ['streams/old-0', 'streams/new-0', 'queues/q'])
      expect((await call(`GET /v1/${path}`)).status).toBe(200);
    for (const refused of [
      await call('PUT /v1/super-streams/x', { partitions: 1, delete_after: '1D' }),
      await call('PUT /v1/queues/x', { delete_after: '1D' }),
    ])
      expect(refused).toMatchObject({ status: 400, field: 'delete_after' });
  });

  test('T22: it waits for unreceived, leased, retrying and dead messages of any group', async () => {
    const { call, publish, afterHours } = await open({
      delete_after: '10m',
      allow_drop_past_committed: true,
    });
    await call(`PUT ${G}`, { start: 'first', max_attempts: 2, inactive_after: '1m', lease: '6h' });
    await publish('a');
    const receive = async () => (await call(`POST ${G}/receive`, { member: 'm' })).claim;
    expect(await afterHours(4)).toBe('group');
    for (const _state of ['retrying', 'dead']) {
      const claim = await receive();
      expect(await afterHours(1)).toBe('group');
      await call(`POST ${G}/nack`, { claim });
      expect(await afterHours(1)).toBe('group');
    }
    expect((await call(`GET ${G}`)).dead).toBe(1);
    expect((await call(`GET ${S}`)).deletion.why).toContain('group "g"');

    await call(`POST ${G}/seek`, { from: 'first' });
    await call(`POST ${G}/ack`, { claim: await receive() });
    expect(await afterHours(1)).toBe('deleted');
  });

  test.each([1, 200])(
    'T22: it waits for %i delayed messages, and a period after their release',
    async (count) => {
      const { api, publish, afterHours } = await open();
      const line = `${JSON.stringify({ text: 'a', delay_ms: 30 * HOUR })}\n`;
      const { held } = await publish(line.repeat(count), {
        'content-type': 'application/vnd.varve.messages+ndjson',
      });
      expect(held).toHaveLength(count);
      expect(await afterHours(31)).toBe('delayed_messages');
      await api.release();
      expect(await afterHours(24)).toBe('time');
      expect(await afterHours(3)).toBe('deleted');
    },
  );

  test('T22: it spares a stream while that has a binding', async () => {
    const { call, exchange, afterHours } = await open();
    await exchange({ type: 'fanout' });
    expect(await afterHours(30)).toBe('binding');
    await call('DELETE /v1/exchanges/e');
    expect(await afterHours(1)).toBe('deleted');
  });

  test('T23: a policy warns of existing streams, and gives a quiet one a whole period', async () => {
    const { api, call, publish, afterHours } = await open({});
    await publish('a');
    await api.clock.advance(100 * DAY);
    expect(warned(await call('PUT /v1/policies/p', POLICY))).toEqual([
      'policy_deletes_streams pattern',
    ]);
    expect(await afterHours(24)).toBe('time');
    expect(await afterHours(4)).toBe('deleted');
  });

  test.each([10 * HOUR, 100 * DAY])(
    'T23: a publish on a clock that is %i ms behind gets a whole period',
    async (ms) => {
      const { api, publish, afterHours } = await open();
      await publish('a');
      await afterHours(20);
      api.clock.set(api.clock.nowMs() - ms);
      await publish('b');
      if (ms > DAY) await afterHours(2);
      api.clock.set(api.clock.nowMs() + ms);
      expect(await afterHours(22)).toBe('time');
      expect(await afterHours(5)).toBe('deleted');
    },
  );

  test('T23: a countdown that ends long before its check starts again, once', async () => {
    const { api, afterHours } = await open();
    await afterHours(2);
    for (const expected of ['time', 'deleted']) {
      await api.clock.advance(100 * DAY);
      expect(await afterHours(2)).toBe(expected);
    }
  });
});

test("T23: a forward step of a folder's clock does not count", async () => {
  const { api, afterHours } = await openWith({ store: 'embedded' });
  await afterHours(2);
  api.clock.set(api.clock.nowMs() + 20 * HOUR);
  expect(await afterHours(22)).toBe('time');
  expect(await afterHours(3)).toBe('deleted');
});

function withTableClock(skewMs: () => number) {
  let clock = null;
  return {
    store: 'aws',
    aws: { tableTimeMs: () => clock.nowMs() + skewMs() },
    created: (api) => {
      clock = api.clock;
    },
  };
}

test("T23: no countdown starts before the table's own time", async () => {
  let behindMs = 20 * HOUR;
  const { api, publish, afterHours } = await openWith(withTableClock(() => behindMs));
  await publish('a');
  await afterHours(2);
  api.clock.set(api.clock.nowMs() + behindMs);
  behindMs = 0;
  expect(await afterHours(22)).toBe('time');
  expect(await afterHours(5)).toBe('deleted');
});

test("T23: no countdown ends before the table's own time", async () => {
  let aheadMs = 0;
  const { api, publish, afterHours } = await openWith(withTableClock(() => -aheadMs));
  await publish('a');
  await afterHours(2);
  aheadMs = 20 * HOUR;
  api.clock.set(api.clock.nowMs() + aheadMs);
  expect(await afterHours(22)).toBe('time');
  expect(await afterHours(5)).toBe('deleted');
});

test('T23: a deleting policy warns separately of the one that it uncovers', async () => {
  const { call } = await openWith({}, {});
  const setLonger = async (pattern: string, period: string) => {
    const policy = { pattern, priority: 1, definition: { 'delete-after': period } };
    return warned(await call('PUT /v1/policies/longer', policy));
  };
  await call('PUT /v1/policies/p', POLICY);
  await setLonger('^s', '90D');
  expect(await setLonger('^s', '30D')).toEqual(['policy_deletes_streams pattern']);
  expect(await setLonger('^x', '30D')).toContain('policy_deletes_streams policy');
});

test.each(['PUT', 'DELETE'])('T23: a %s that uncovers a deleting policy warns', async (method) => {
  const { call } = await openWith({}, {});
  const keep = { pattern: '^s', definition: { 'max-age': '9D', 'delete-after': null } };
  await call('PUT /v1/policies/high', { ...keep, priority: 2 });
  await call('PUT /v1/policies/low', { ...keep, priority: 1 });
  await call('PUT /v1/policies/p', POLICY);
  const body = method === 'PUT' ? { ...keep, pattern: '^x', priority: 1 } : undefined;
  expect(warned(await call(`${method} /v1/policies/high`, body))).toEqual([]);
  expect(warned(await call(`${method} /v1/policies/low`, body))).toEqual([
    'policy_deletes_streams policy',
  ]);
});

test('T23: a time within the idempotency window gets a warning', async () => {
  const { call } = await openWith({});
  expect(await call(`PATCH ${S}`, { delete_after: 30 })).toMatchObject({
    status: 400,
    field: 'delete_after',
  });
  expect(warned(await call(`PATCH ${S}`, { delete_after: '1h' }))).toEqual([
    'deleted_within_idempotency_window delete_after',
  ]);
  const policy = { pattern: '^x', definition: { 'delete-after': '1h' } };
  expect(warned(await call('PUT /v1/policies/p', policy))).toEqual([
    'deleted_within_idempotency_window definition.delete-after',
  ]);
});

test('T21: on AWS, an idle stream costs no request until it is due', async () => {
  const requests: string[] = [];
  const table = interceptTable(createMemoryTable(), ({ args }, send) => {
    requests.push(JSON.stringify(args));
    return send();
  });
  const { api, publish, afterHours } = await openWith({
    store: 'aws',
    aws: { table, objects: createMemoryObjects() },
  });
  await afterHours(10);
  const { stream_id } = await publish('a');
  await afterHours(2);
  requests.length = 0;
  await api.clock.advance(22 * HOUR);
  await api.maintain();

  expect(requests.length).toBeGreaterThan(0);
  expect(requests.filter((text) => text.includes(stream_id))).toEqual([]);
});

test('T22: on AWS, a stream that never had a binding or a delay reads none of the others', async () => {
  const found = [];
  const table = interceptTable(createMemoryTable(), async ({ method }, send) => {
    const result = await send();
    if (method === 'query') found.push(...result.items.map(({ k }) => k.S));
    return result;
  });
  const aws = { table, objects: createMemoryObjects() };
  const { api, call, afterHours } = await openWith({ store: 'aws', aws });
  await call('PUT /v1/exchanges/e', { type: 'fanout' });
  // Enough streams for every shard of delayed messages.
  for (let index = 0; index < 100; index++) {
    const messages = [{ text: 'reminder', delay_ms: 100 * DAY }];
    await call(`POST /v1/streams/other${index}/messages?create=true`, { messages });
  }
  const { stream_id } = await call(`GET ${S}`);
  const searched = () =>
    found.filter((k) => [EXCHANGES, timerPartition(timerShard(stream_id))].includes(k));
  await api.maintain();
  found.length = 0;

  expect(await afterHours(28)).toBe('deleted');
  expect(searched()).toEqual([]);
});

test.each(['embedded', 'aws'])(
  'T22: %s: it waits for a delay from before the setting',
  async (store) => {
    const { call, afterHours } = await openWith({ store }, {});
    await call(`POST ${S}/messages`, { messages: [{ text: 'a', delay_ms: 100 * DAY }] });
    await call(`PATCH ${S}`, { delete_after: '1D' });
    expect(await afterHours(28)).toBe('delayed_messages');
  },
);

test.each(['embedded', 'aws'])(
  'T22: %s: it waits for an occurrence that is not released yet',
  async (store) => {
    const { api, call, afterHours } = await openWith({ store });
    await call('PUT /v1/schedules/x', { every: '1h', stream: 's', message: { text: 'a' } });
    await afterHours(2);
    await runSchedules(api.components, api.clock.nowMs());
    expect(await afterHours(26)).toBe('delayed_messages');
  },
);

test('T23: an import and its dry run warn of the existing streams that a policy will delete', async () => {
  const { call } = await openWith({}, {});
  await call('PUT /v1/queues/q');
  await call('PUT /v1/super-streams/p', { partitions: 1 });
  const apply = (query = '') =>
    call(`POST /v1/definitions${query}`, { policies: [{ name: 'p', ...POLICY }] });

  for (const { warnings } of [await apply('?dry_run=true'), await apply()])
    expect(warnings).toMatchObject([
      { code: 'policy_deletes_streams', message: expect.stringContaining('(1, such as "s")') },
    ]);
  expect(warned(await apply())).toEqual([]);
});
