/** Data written by earlier builds (see write-fixture.ts) reads back unchanged and stays usable. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { withPolicyKeys } from '../../lib/core/policies/policy-keys.ts';
import { createAwsStore } from '../../lib/stores/aws/aws-store.ts';
import { createAwsContext } from '../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../lib/stores/aws/maintenance/audit-store.ts';
import { createAdmission } from '../../lib/stores/aws/restore/admit-process.ts';
import { loadStanding } from '../../lib/stores/aws/restore/table-standing.ts';
import {
  guardLayout,
  UPGRADE_WAIT_MS,
  upgradeLayout,
} from '../../lib/stores/aws/shared/table-layout.ts';
import { openFolder } from '../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../lib/stores/embedded/maintenance/audit-folder.ts';
import { openDatabase } from '../../lib/stores/embedded/sqlite/database.ts';
import { FORMAT_VERSION } from '../../lib/stores/embedded/sqlite/schema.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { startServer } from '../mqtt/broker.ts';
import { startListener } from '../stream/client.ts';
import { createApi } from '../support/api.ts';
import { fixturePath, loadAws, readFixture, unpackFolder } from './fixture-file.ts';
import {
  entityAt,
  fromPublisher,
  HOUR_MS,
  LARGE_RETAINED,
  LARGE_TEXT,
  texts,
  toStream,
  withKeys,
  withValues,
} from './workload.ts';

const FIXTURES = readdirSync(new URL('fixtures', import.meta.url))
  .map((file) => file.replace('.json.gz', ''))
  .map((name) => ({ name, ...readFixture(fixturePath(name)) }));

/** Descriptions no longer have `retain_retries`, or a policy's keys with underscores. */
function withoutRetired(response) {
  const text = JSON.stringify(response, (key, value) => {
    if (key === 'definition') return withPolicyKeys(value);
    return key === 'retain_retries' ? undefined : value;
  });
  return JSON.parse(text);
}

function apiOn(openStore) {
  return createApi({
    openStore: (_kind, parts) => ({ waker: createLocalWaker(), ...openStore(parts) }),
  });
}

async function openAwsFixture(fixture) {
  const aws = await loadAws(fixture);
  await upgradeLayout(aws.table, { nowMs: () => fixture.nowMs - UPGRADE_WAIT_MS });
  let audit = null;
  const api = apiOn((parts) => {
    audit = createAwsAudit(createAwsContext({ ...aws, ...parts, meter: createPrometheusMeter() }));
    const { table } = guardLayout(aws.table, parts.clock, { address: { table: 't', region: 'r' } });
    return { ...createAwsStore({ ...aws, table, ...parts }), lanes: 'stream', close() {} };
  });
  return { ...api, ...aws, openAudit: () => ({ audit, close() {} }) };
}

async function openFolderFixture(fixture) {
  const folder = unpackFolder(fixture);
  let parts = null;
  const store = await openFolder({
    folder: folder.path,
    writer: 'inline',
    clock: {
      nowMs: () => parts?.clock.nowMs() ?? fixture.nowMs,
      elapsedMs: () => parts?.clock.elapsedMs() ?? 0,
    },
    telemetry: { error: (...report) => parts.telemetry.error(...report) },
  });
  const api = apiOn((given) => {
    parts = given;
    return { ...store, close: () => store.close().finally(folder[Symbol.dispose]) };
  });
  return { ...api, openAudit: () => openFolderAudit(folder.path, api.clock) };
}

for (const fixture of FIXTURES) {
  describe(fixture.name, () => testFixture(fixture));
}

function testFixture(fixture) {
  const { format, claims, responses } = fixture;
  let api = null;
  beforeEach(async () => {
    api = await (fixture.store === 'aws' ? openAwsFixture : openFolderFixture)(fixture);
    api.clock.set(fixture.nowMs);
  });
  afterEach(async () => {
    await api.close();
    expect(api.errors).toEqual([]);
  });

  async function call(request, body) {
    const response = await api.call(request.replace(' ', ' /v1/'), { body });
    if (response.status >= 300) throw new Error(`${request}: ${response.text}`);
    return response.text && response.json();
  }
  /** The checks of two queues can conflict, and a retry waits on the clock. */
  function expire() {
    const timer = setInterval(() => api.clock.advance(2), 2);
    return api.expire().finally(() => clearInterval(timer));
  }
  const read = async (stream, query = 'from=first') =>
    (await call(`GET streams/${stream}/messages?${query}`)).messages.map(({ text }) => text);

  test('returns what the build that wrote it returned', async () => {
    expect(await read('history')).toHaveLength(38);
    for (const [path, response] of Object.entries(responses)) {
      expect(await call(`GET ${path}`), path).toMatchObject(withoutRetired(response));
    }
  });

  test('recognises publishers and the fencing token', async () => {
    for (const id of [7, 8]) {
      await call('POST streams/orders/messages', fromPublisher('p0', id));
      await call('POST streams/orders/messages', fromPublisher('p39', id));
    }
    expect(await read('orders', 'from=42')).toEqual(['p0 8', 'p39 8']);
    const publish = (token) =>
      call(`POST streams/fenced/messages?fencing_token=${token}`, texts(token));
    await expect(publish('other')).rejects.toThrow('fenc');
    await publish('leader');
    expect(await read('fenced')).toEqual(['leader']);
  });

  test('finishes scheduled work without losing a retained message', async () => {
    const before = [await read('history'), await read('orders')];
    for (const hours of [0, 3, 48, 3, 8 * 24]) {
      await api.clock.advance(hours * HOUR_MS);
      await api.maintain();
    }
    expect([await read('history'), await read('orders')]).toEqual(before);
    if ('streams/express' in responses) expect(await read('express')).toHaveLength(21);
    if (format >= 2) expect((await read('aging')).length).toBeLessThan(2);
    if (fixture.store === 'aws') {
      const tombstones = (items) => items.filter(({ k }) => k.S === 'X');
      expect(tombstones(fixture.items).length).toBeGreaterThanOrEqual(3);
      expect(tombstones(api.table.items())).toEqual([]);
    }
    const { audit, close } = api.openAudit();
    const found = vi.fn();
    await audit.run({ found, progress() {} }, new AbortController().signal).finally(close);
    expect(found.mock.calls).toEqual([]);
  });

  if (format < 3) return;

  test('resumes a consumer', async () => {
    expect((await read('orders', 'consumer=billing'))[0]).toBe('p39 7');
    await call('POST streams/orders/consumers/billing/ack', { through: 41 });
    expect(await read('orders', 'consumer=billing')).toEqual([]);
  });

  test.each(['small-cache', 'large-cache'])('deduplicates with the %s', async (stream) => {
    await call(`POST streams/${stream}/messages`, withValues('b', 'c', 'a'));
    expect(await read(stream)).toEqual(['a', 'b', 'c']);
  });

  if (format < 4) return;

  const route = (text) =>
    call('POST exchanges/events/messages', { messages: [{ text, routing_key: 'eu' }] });
  const bind = () => call('POST exchanges/events/bindings', toStream('empty', 'eu'));
  function unbind() {
    const { items } = responses['exchanges/events/bindings'];
    const key = items.find(({ destination }) => destination === 'europe').properties_key;
    return call(`DELETE exchanges/events/bindings/stream/europe/${encodeURIComponent(key)}`);
  }

  test('routes and deduplicates through exchanges', async () => {
    await route('new');
    await call('POST exchanges/unique/messages', withValues('a', 'b'));
    expect(await read('europe')).toEqual(['old', 'new']);
    expect(await read('all')).toEqual(['old', 'new']);
    expect(await read('once')).toEqual(['a', 'b']);
  });

  test.each([
    ['binds, then unbinds', [bind, unbind], { europe: ['old', '0'], empty: ['0', '1'] }],
    ['unbinds, then binds', [unbind, bind], { europe: ['old'], empty: ['1'] }],
  ])('%s', async (_name, changes, expected) => {
    for (const [n, change] of changes.entries()) {
      await change();
      await route(String(n));
    }
    expect({ europe: await read('europe'), empty: await read('empty') }).toEqual(expected);
    expect(await read('all')).toEqual(['old', '0', '1']);
  });

  test.each([0, 2])('cancels %i delayed messages and releases the rest', async (count) => {
    const { items } = responses['delayed?count=true'];
    for (const { id } of items.slice(0, count)) await call(`DELETE delayed/${id}`);
    await api.release();
    expect(await read('reminders')).toEqual([]);
    for (let round = 0; round < 2; round++) {
      await api.clock.advance(1.5 * HOUR_MS);
      await api.release();
    }
    const all = ['cancel me', `cancel me ${LARGE_TEXT}`, 'small', LARGE_TEXT, 'routed'];
    expect(await read('reminders')).toEqual(all.slice(count));
    expect((await call('GET delayed')).items).toEqual([]);
  });

  if (format < 5) return;

  const group = 'streams/jobs/groups/workers';
  /** Receives and acknowledges until nothing is available. */
  async function drain(path = group) {
    const { claim, messages } = await call(`POST ${path}/receive`, { member: 'working', max: 9 });
    if (messages.length === 0) return [];
    await call(`POST ${path}/ack`, { claim });
    return [...messages.map(({ text }) => text), ...(await drain(path))];
  }

  test('settles open claims, retries in key order and expires leases', async () => {
    await call(`POST ${group}/ack`, { claim: claims.working });
    expect(await drain()).toEqual(['job 7']);
    await api.clock.advance(HOUR_MS / 4);
    expect(await drain()).toEqual(['job 1', 'job 6']);
    await api.clock.advance(HOUR_MS / 4);
    expect(await drain()).toEqual(['job 3']);
    await api.clock.advance(HOUR_MS);
    await expire();
    await api.clock.advance(HOUR_MS);
    expect(await drain()).toEqual(['job 5']);
    await expect(call(`POST ${group}/ack`, { claim: claims.crashed })).rejects.toThrow(
      'claim_lost',
    );
  });

  test('accepts a nack of an open claim', async () => {
    await call(`POST ${group}/nack`, { claim: claims.working });
    await api.clock.advance(HOUR_MS / 4);
    expect((await drain()).sort()).toEqual(['job 1', 'job 4', 'job 6', 'job 7']);
  });

  test('recognises a repeated settlement', async () => {
    const nack = { claim: claims.settled, offsets: [3], delay: '20m' };
    expect(await call(`POST ${group}/nack`, nack)).toMatchObject({ already_settled: true });
  });

  test('redrives a dead message', async () => {
    await call(`POST ${group}/redrive`, { reason: 'broken' });
    expect(await drain()).toEqual(['job 2', 'job 7']);
  });

  test('seeks a group', async () => {
    await call(`POST ${group}/seek`, { from: 'first' });
    expect(await drain()).toHaveLength(8);
  });

  test('continues a super stream and its group', async () => {
    const sessions = 'super-streams/clicks/groups/sessions';
    await call(`POST ${sessions}/ack`, { claim: claims.sessions });
    await call('POST super-streams/clicks/messages', { messages: [{ key: 'v', text: 'new' }] });
    expect(await drain(sessions)).toEqual(['new']);
  });

  if (claims.tasks === undefined) return;

  test('continues a queue and its dead letters', async () => {
    await call('POST queues/tasks/ack', { claim: claims.tasks });
    await call('PATCH queues/failed', { max_length: null });
    await api.clock.advance(HOUR_MS);
    await expire();
    expect((await call('POST queues/failed/get', { max: 9 })).messages).toMatchObject([
      { text: 'earlier' },
      { text: 'rejected', headers: { 'x-first-death-exchange': 'tasks' } },
      { text: 'expiring' },
    ]);
    expect((await call('POST queues/tasks/receive')).messages).toMatchObject([
      { text: 'requeued', headers: { 'x-delivery-count': 1 } },
      { text: 'plain' },
    ]);
  });

  if (format < 8) return;

  test('reports a stored gap, and keeps a retry and the attempt of a released message', async () => {
    expect(await call('PATCH streams/retried', { max_length: 1 })).toMatchObject({ first: 1 });
    const { gap, messages } = await call('POST streams/retried/groups/workers/receive');
    expect(gap).toMatchObject({ requested: 0, missing: 1 });
    expect(messages.map(({ text, attempt }) => [text, attempt])).toEqual([['released', undefined]]);
  });

  if (format < 9) return;

  test('keeps a push target with its secrets', async () => {
    const { queue_id } = await call('GET queues/pushed');
    const { targets } = await api.components.push.survey(queue_id);

    expect(targets.map(({ entry }) => entry.push)).toMatchObject([
      { secrets: [`whsec_${'A'.repeat(32)}`], authorization: 'Bearer fixture', paused: true },
    ]);
  });

  if (format < 10) return;

  test('forwards a stalled dead letter once there is room', async () => {
    await call('POST queues/full/purge');
    await api.clock.advance(HOUR_MS);
    await expire();
    expect((await call('POST queues/full/get')).messages).toMatchObject([{ text: 'stalled' }]);
  });

  test.each([4, 5])(
    'resumes an MQTT session at level %i, and keeps a retained message',
    async (level) => {
      const server = await startServer(api, { ownsStore: true });
      const device = await (level === 5 ? server.connect5 : server.resume)('device');
      expect(await device.take(1)).toMatchObject([{ topic: 'commands/v1.2', retain: false }]);
      await device.publish('commands/new', 'x');
      expect(await device.text(1)).toBe('x');
      await device.subscribe('+/+');
      expect(await device.take(1)).toMatchObject([{ text: 'queued', retain: true }]);
      await device.leave();
      await server.close();
    },
  );

  if (format < 11) return;

  test('continues a claim and rows of many runs', async () => {
    await call('POST queues/scattered/nack', { claim: claims.scattered });
    const { messages } = await call('POST queues/scattered/receive', { max: 60 });
    const ofPriority = (first) => Array.from({ length: 20 }, (_, n) => `${first + 3 * n}`);
    expect(messages.map(({ text }) => text)).toEqual([2, 1, 0].flatMap(ofPriority));
  });

  if (format < 12) return;

  test('resumes an MQTT 5 session, and keeps a large retained message', async () => {
    if (api.table)
      expect(api.table.items().map(({ k }) => k.S)).toContain('mqtt.retained.0.1.large');
    const server = await startServer(api, { ownsStore: true });
    const hub = await server.connect5('hub');
    await hub.subscribe('large');
    await hub.publish('hub/x/399', 'x', { retain: true });
    const [{ payload, properties }, live] = await hub.take(2);
    expect([payload.equals(LARGE_RETAINED), properties]).toEqual([
      true,
      { userProperties: { a: 'b' } },
    ]);
    expect(live).toMatchObject({ retain: true, properties: { subscriptionIdentifier: 7 } });
    await server.close();
  });

  test('finishes a fan-out', async () => {
    await call('PATCH queues/narrow', { max_length: null });
    await api.clock.advance(HOUR_MS);
    await expire();
    expect((await call('POST queues/narrow/get')).messages).toMatchObject([{ text: 'wide' }]);
    expect(await call('GET queues/fanned')).toMatchObject({ dead_lettering: 0, dropped: 0 });
  });

  if (format < 13) return;

  test.each(['streams/keyed', 'queues/keyed-jobs'])(
    'remembers the idempotency keys of %s for their window',
    async (path) => {
      const publish = () => call(`POST ${path}/messages`, withKeys('k0', 'k39'));
      const whole = () => call(`POST ${path}/messages?idempotency_key=whole`, texts('a', 'b'));
      await api.clock.advance(6 * 24 * HOUR_MS);
      await api.maintain();
      expect([await publish(), await whole()]).toMatchObject(Array(2).fill({ duplicates: 2 }));
      await api.clock.advance(25 * HOUR_MS);
      expect([await publish(), await whole()]).toMatchObject(Array(2).fill({ stored: 2 }));
    },
  );

  test('M16: refuses another message only for a key that was stored with a digest', async () => {
    const body = { messages: [{ text: 'other', idempotency_key: 'k0' }] };
    const response = await api.call('POST /v1/streams/keyed/messages', { body });

    expect(response.json()).toMatchObject(
      format < 19 ? { duplicates: 1 } : { code: 'idempotency_key_reused' },
    );
  });

  test.each([100, 1_000])(
    'remembers the oldest and newest value of a cache of %i',
    async (size) => {
      const path = `POST streams/spilled-${size}/messages`;
      expect(await call(path, withValues('v0', 'v39', 'new'))).toMatchObject({ duplicates: 2 });
    },
  );

  test('delivers the lines of a fair queue within their limit', async () => {
    const receive = () => call('POST queues/tenants/receive', { max: 1_000 });
    const sizes = [];
    for (let last = await receive(); last.claim; last = await receive()) {
      sizes.push(last.messages.length);
      await call('POST queues/tenants/ack', { claim: last.claim });
    }
    expect(Math.max(...sizes)).toBe(40);
    expect(sizes.reduce((sum, size) => sum + size)).toBe(340);
  });

  test('resumes and ends a shared MQTT subscription', async () => {
    const server = await startServer(api, { ownsStore: true });
    expect(await (await server.resume('worker')).text(1)).toBe('shared');
    await server.connect('worker');
    await api.clock.advance(61_000);
    await server.close();
    expect((await call('GET queues?prefix=mqtt-share')).items).toEqual([]);
  });

  test('keeps the turnover of a cache', async () => {
    expect((await api.components.log.tail('turning')).turnover).toMatchObject({ number: 3 });
  });

  if (format < 14) return;

  const projections = 'streams/accounts/groups';

  test('selects by a list of header values', async () => {
    expect(await drain(`${projections}/listed`)).toEqual(['a0', 'a2']);
  });

  test('keeps stream order during a backoff', async () => {
    expect(await drain(`${projections}/ordered`)).toEqual([]);
    await api.clock.advance(HOUR_MS);
    expect(await drain(`${projections}/ordered`)).toEqual(['a0', 'b0', 'a1', 'b1', 'a2']);
  });

  test.each([
    ['held-stream', [], ['a0', 'b0', 'a1', 'b1', 'a2']],
    ['held-key', ['b1'], ['a0', 'a1', 'a2']],
  ])('continues %s behind its dead message only after a redrive', async (name, free, held) => {
    await api.clock.advance(HOUR_MS);
    expect(await drain(`${projections}/${name}`)).toEqual(free);
    await call(`POST ${projections}/${name}/redrive`, {});
    expect(await drain(`${projections}/${name}`)).toEqual(held);
  });

  if (format < 15) return;

  test('takes an event id from before its restore back to the point', async () => {
    const { stream_id: id } = await call('GET streams/history');
    await call('POST streams/history/messages', texts('new'));
    const { text } = await api.call('GET /v1/streams/history/messages?as=sse&limit=1', {
      headers: { 'last-event-id': `44,0,0,${id}` },
    });
    expect(text).toMatch(/event: restored\ndata: {"next":40,.*"text":"new"/s);
  });

  test.each([
    { stream: 'entities', count: 160, derived: 'a key index', folder: '/k/' },
    { stream: 'recent', count: 200, derived: 'a draft', folder: '/s/' },
  ])('reads one key of $stream, on AWS through $derived', async ({ stream, count, folder }) => {
    const getRange = api.objects && vi.spyOn(api.objects, 'getRange');
    const offsets = Array.from({ length: count }, (_, offset) => offset);

    const found = await read(stream, 'from=first&key=e3');

    expect(found.map((text) => Number.parseInt(text, 10))).toEqual(
      offsets.filter((offset) => entityAt(offset) === 'e3'),
    );
    if (getRange) expect(getRange.mock.calls.join()).toContain(folder);
  });

  test('returns the message of a stream client with its sections', async () => {
    const listener = await startListener(api);
    const client = await listener.open();
    await client.subscribe(0, 'native');
    expect(await client.text(1)).toMatch(/not a header.*application\/json.*region.*eu.*{"id":1}$/s);
    await listener.close();
  });

  if (format < 16) return;

  test('keeps the interval of one key and the pause of another', async () => {
    const keysAfter = async (hours) => {
      await api.clock.advance(hours * HOUR_MS + 100);
      const { claim, messages } = await call('POST queues/rated/receive', { max: 10 });
      if (claim) await call('POST queues/rated/ack', { claim });
      return messages.map(({ key }) => key).join('');
    };
    expect([await keysAfter(0), await keysAfter(2), await keysAfter(23)]).toEqual(['', 'b', 'a']);
  });

  if (format < 17) return;

  test.each(['queues/failing', 'streams/tenant-events/groups/fair'])(
    'serves the retries under the keys of %s when they are due',
    async (path) => {
      expect(await drain(path)).toEqual([]);
      await api.clock.advance(HOUR_MS / 2);
      expect(await drain(path)).toEqual(['a', 'a']);
      await api.clock.advance(HOUR_MS);
      expect(await drain(path)).toEqual(['b']);
    },
  );

  if (format < 18) return;

  test('sends a kept message back to its queue', async () => {
    expect((await call('POST queues/varve.dead.fragile/redrive', {})).redriven).toBe(1);
    expect(await drain('queues/fragile')).toEqual(['given up']);
  });
}

test('FD22: a clone keeps its original and its bucket, and refuses that of the original', async () => {
  const fixture = FIXTURES.find(({ name }) => name === 'aws-layout-12-clone');
  const aws = await loadAws(fixture);
  const standing = await loadStanding(aws.table);
  const clock = { nowMs: () => fixture.nowMs };
  const admit = (bucket) =>
    createAdmission({ ...aws, ...clock, clock, name: 'clone', bucket })(standing.item);
  const clone = { name: 'clone', bucket: 'clone' };

  expect(standing).toMatchObject({
    binding: clone,
    repaired: clone,
    moves: [clone, { name: 'fixture', bucket: 'fixture' }],
  });
  await admit('clone');
  await expect(admit('fixture')).rejects.toThrow('belongs to the bucket clone');
});

describe('the embedded schema', () => {
  const folders = FIXTURES.filter(({ store }) => store === 'embedded');
  function schemaOf(database) {
    const rows = database.prepare('SELECT sql FROM sqlite_schema ORDER BY name').all();
    database.close();
    return rows.map(({ sql }) => sql?.replace(/\s+/g, ' ').replace(/ ?([(),]) ?/g, '$1'));
  }

  test('changes only with a new format number', () => {
    const advice = 'increment FORMAT_VERSION, add a migration, and run write-fixture.ts';
    const current = folders.find(({ format }) => format === FORMAT_VERSION);
    expect(current, advice).toBeDefined();
    using folder = unpackFolder(current);
    const stored = new DatabaseSync(join(folder.path, 'varve.db'));
    expect(schemaOf(openDatabase(':memory:')), advice).toEqual(schemaOf(stored));
  });

  test.each(folders)('is what $name migrates to', (fixture) => {
    using folder = unpackFolder(fixture);
    const migrated = openDatabase(join(folder.path, 'varve.db'));
    expect(schemaOf(migrated)).toEqual(schemaOf(openDatabase(':memory:')));
  });
});
