/** Damages one stored record of each kind, beside a healthy one. A new kind of record needs an entry in `KINDS`. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, onTestFinished, test } from 'vitest';
import { newRecord } from '../../lib/core/mqtt/client-record.ts';
import { readRetained, saveRetained } from '../../lib/services/mqtt/messages.ts';
import { runSchedules } from '../../lib/services/schedules/run-schedules.ts';
import { KeyedMutex } from '../../lib/services/shared/keyed-mutex.ts';
import { createAwsStore } from '../../lib/stores/aws/aws-store.ts';
import { createAwsContext } from '../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../lib/stores/aws/maintenance/audit-store.ts';
import { openFolder } from '../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../lib/stores/embedded/maintenance/audit-folder.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi, START_MS } from '../support/api.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { bearer, requireTokens } from '../support/tokens.ts';

const clock = { nowMs: () => START_MS, elapsedMs: () => 0 };
const SCHEDULE = { stream: 'ticks', every: '1s', message: { text: 'tick' } };

/** `row` is a folder's table, column and condition. `item` matches a table's keys, and gives the path of an attribute. */
const KINDS = {
  schedule: {
    row: ['schedule', 'state'],
    item: [/^schedules bad$/, 'd'],
    remove: (api) => ok(api, 'DELETE /v1/schedules/bad'),
  },
  'scheduled message': {
    row: ['schedule', 'record'],
    item: [/^schedule=bad /, 'c'],
    remove: (api) => ok(api, 'PUT /v1/schedules/bad', SCHEDULE),
  },
  'push status': {
    row: ['consumer_group', 'push_status'],
    item: [/^U.* bad$/, 'u'],
    remove: (api) => ok(api, 'DELETE /v1/streams/good/groups/bad/push'),
  },
  'MQTT client': {
    row: ['mqtt_item', 'value', "key = 'bad' AND kind = 'client'"],
    item: [/^mqtt.client.* bad$/, 'd'],
    remove: (api) =>
      api.components.smallItems.swap({ kind: 'client', key: 'bad', expected: 'tag' }),
  },
  'retained message': {
    row: ['mqtt_item', 'value', "key = 'bad' AND kind = 'retained'"],
    item: [/^mqtt.retained.* bad$/, 'd'],
    remove: (api) => retain(api, 'bad', ''),
  },
  'group settings': {
    row: ['consumer_group', 'settings'],
    item: [/^U.* bad$/, 'd'],
    traced: 'unknown',
  },
  'group state': { row: ['consumer_group', 'state'], item: [/^Hbad h$/, 'o'], traced: 'unknown' },
  'push target': { row: ['consumer_group', 'push'], item: [/^U.* bad$/, 'p'], traced: 'unknown' },
  'delivery row': {
    row: ['delivery', 'content', 'true'],
    item: [/^Hbad o/, 'c'],
    traced: 'unknown',
  },
  stream: { row: ['stream', 'settings'], item: [/^T=bad /, 'n'] },
  exchange: { row: ['exchange', 'settings'], item: [/^E=bad /, 'd'] },
  'super stream': { row: ['super_stream', 'declaration', 'true'], item: [/^Ru /, 'd'] },
  policies: { row: ['policies', 'document', 'true'], item: [/^policies /, 'd'] },
};

/** `change` replaces a value, and returns a function that restores it. */
function inFolder() {
  const { path: folder, [Symbol.dispose]: dispose } = temporaryFolder();
  onTestFinished(dispose);
  const query = (sql, ...values) => {
    using database = new DatabaseSync(join(folder, 'varve.db'));
    return database.prepare(sql).get(...values);
  };
  return {
    async open() {
      const store = await openFolder({ folder, clock, writer: 'inline' });
      return createApi({
        openStore: () => ({ ...store, waker: createLocalWaker(), lanes: 'one' }),
      });
    },
    change({ row: [table, column, where = "name = 'bad'"] }, text) {
      const { value } = query(`SELECT ${column} AS value FROM ${table} WHERE ${where}`);
      const set = (next) => query(`UPDATE ${table} SET ${column} = ? WHERE ${where}`, next);
      set(typeof value === 'string' ? text : Buffer.from(text));
      return () => set(value);
    },
    audit: () => openFolderAudit(folder, clock),
  };
}

function inTable() {
  const table = createMemoryTable();
  const objects = createMemoryObjects();
  const openStore = (_, parts) => ({
    ...createAwsStore({ table, objects, ...parts }),
    waker: createLocalWaker(),
    lanes: 'stream',
    close() {},
  });
  return {
    table,
    open: () => createApi({ store: 'aws', openStore }),
    async change({ item: [pattern, name] }, text) {
      const group = table.items().find(({ k, s }) => k.S.startsWith('U') && s.S === 'bad');
      const groupId = Buffer.from(group.i.B).toString('hex');
      const item = table
        .items()
        .find(({ k, s }) => pattern.test(`${k.S.replace(groupId, 'bad')} ${s.S}`));
      await table.put({
        item: { ...item, [name]: item[name]?.B ? { B: Buffer.from(text) } : { S: text } },
      });
      return () => table.put({ item });
    },
    audit: () => ({
      audit: createAwsAudit(
        createAwsContext({ table, objects, clock, meter: createPrometheusMeter() }),
      ),
    }),
  };
}

function retain({ components }, topic, text) {
  const message = { topic, payload: Buffer.from(text), qos: 0, retain: true };
  return saveRetained(components, [message], new KeyedMutex());
}

async function failMessage(api) {
  await ok(api, 'POST /v1/streams/good/messages', { messages: [{ text: 'failed' }] });
  const { claim } = await ok(api, 'POST /v1/streams/good/groups/bad/receive', {});
  await ok(api, 'POST /v1/streams/good/groups/bad/nack', { claim });
}

/** Each of the two streams gets `count` delayed messages through each of the two exchanges. */
async function fill(api, { count, hasRow }) {
  for (const name of ['bad', 'good', 'ticks']) await ok(api, `PUT /v1/streams/${name}`, {});
  for (const name of ['bad', 'good']) {
    await ok(api, `PUT /v1/streams/good/groups/${name}`, {});
    if (name === 'bad' && hasRow) await failMessage(api);
    await ok(api, `PUT /v1/streams/good/groups/${name}/push`, { url: 'https://shop.example/hook' });
    await ok(api, `PUT /v1/schedules/${name}`, SCHEDULE);
    await ok(api, `PUT /v1/exchanges/${name}`, { type: 'fanout', delayed: true });
    for (const stream of ['bad', 'good'])
      await ok(api, `POST /v1/exchanges/${name}/bindings`, {
        destination_type: 'stream',
        destination: stream,
      });
    const messages = Array.from({ length: count }, (_, at) => ({
      text: `${name} ${at}`.padEnd(1_000),
      delay_ms: 500,
    }));
    await ok(api, `POST /v1/exchanges/${name}/messages`, { messages });
    await retain(api, name, 'on');
    const next = { tag: 'tag', value: Buffer.from(JSON.stringify(newRecord(false))) };
    await api.components.smallItems.swap({ kind: 'client', key: name, next });
  }
  await ok(api, 'PUT /v1/super-streams/wide', { partitions: 1 });
  await api.components.policies.save({ policies: [] }, 0);
}

async function damaged(storage, kind, { text = '{"cut', count = 1 } = {}) {
  const before = await storage.open();
  await fill(before, { count, hasRow: kind === 'delivery row' });
  await before.close();
  const restore = await storage.change(KINDS[kind], text);
  const api = await storage.open();
  onTestFinished(() => api.close());
  await api.clock.advance(1_000);
  return { api, restore };
}

async function findings(storage) {
  const found = [];
  const { audit, close } = storage.audit();
  await audit.run(
    { found: ({ kind }) => found.push(kind), progress() {} },
    new AbortController().signal,
  );
  close?.();
  return found;
}

async function textsOf(api, stream) {
  const { messages } = await ok(api, `GET /v1/streams/${stream}/messages?from=first&limit=1000`);
  return messages.map(({ text }) => text.trim());
}

async function expectContained(storage, kind, text) {
  const { remove, traced = 'waiting' } = KINDS[kind];
  const { api } = await damaged(storage, kind, { text });
  const { components } = api;
  expect(new Set(await findings(storage))).toEqual(new Set(['corrupt']));

  expect(await runSchedules(components, api.clock.nowMs())).toMatchObject({ failed: 0 });
  expect(await components.schedules.wakes(api.clock.nowMs(), 9)).toEqual([]);
  expect(await api.release()).toMatchObject({ failed: 0 });
  expect(await textsOf(api, 'ticks')).toContain('tick');
  expect(await textsOf(api, 'good')).toContain('good 0');
  await ok(api, 'GET /v1/streams/good');
  const trace = await ok(api, 'GET /v1/streams/good/trace?offsets=0');
  expect(trace.items.map(({ messages }) => messages[0].state)).toEqual([traced, 'waiting']);
  const { targets } = await components.push.survey((await components.log.tail('good')).streamId);
  expect(targets.map(({ entry }) => entry.name)).toContain('good');
  const retained = (await Array.fromAsync(readRetained(components, '#'))).flat();
  expect(retained).toHaveLength(kind === 'retained message' ? 1 : 2);
  const { items } = await ok(api, 'GET /v1/schedules');
  expect(items.map(({ state }) => state)).toEqual([
    kind.startsWith('schedule') ? 'failing' : 'active',
    'active',
  ]);
  if (!remove) return;

  await ok(api, 'GET /v1/streams/good/groups');
  await ok(api, 'GET /v1/streams/good/groups/bad/push');
  const { schedules, warnings = [] } = await ok(api, 'GET /v1/definitions');
  expect(schedules.at(-1).name).toBe('good');
  expect(warnings.map(({ code }) => code)).toEqual(
    kind.startsWith('schedule') ? ['schedules_omitted'] : [],
  );
  await remove(api);
  expect(await findings(storage)).toEqual([]);
}

describe.each([
  ['folder', inFolder],
  ['table', inTable],
])('in a %s', (_, createStorage) => {
  test.for(Object.keys(KINDS))(
    'FD6: damage to one record is audited and contained: %s',
    async (kind) => {
      for (const text of ['{"cut', 'null', '{"outage":1}'])
        await expectContained(createStorage(), kind, text);
    },
  );

  test('FD6: a damaged schedule cannot be paused, and can be set again', async () => {
    const { api } = await damaged(createStorage(), 'schedule');
    const paused = await api.call('PATCH /v1/schedules/bad', { body: { paused: true } });
    expect(paused.text).toContain('set it again or delete it');
    expect(await ok(api, 'PUT /v1/schedules/bad', SCHEDULE)).toMatchObject({ state: 'active' });
  });

  test('FD6: a damaged schedule needs permissions on everything', async () => {
    const { api } = await damaged(createStorage(), 'schedule');
    await requireTokens(api);
    const headers = await bearer('read:*/ticks write:*/ticks configure:*/ticks');
    const listed = await api.call('GET /v1/schedules', { headers });
    expect(listed.json().items.map(({ name }) => name)).toEqual(['good']);
    for (const [method, body] of [['GET'], ['PUT', SCHEDULE], ['DELETE']])
      expect((await api.call(`${method} /v1/schedules/bad`, { headers, body })).status).toBe(403);
    const shown = await api.call('GET /v1/schedules/bad', { headers: await bearer('read:*/*') });
    expect(shown.text).toContain('set it again or delete it');
    const deleted = await api.call('DELETE /v1/schedules/bad', {
      headers: await bearer('configure:*/*'),
    });
    expect(deleted.status).toBe(204);
  });

  test.for([
    ['stream', 2],
    ['stream', 120],
    ['exchange', 2],
    ['exchange', 120],
  ])('L15: a repaired %s gets its %i delayed messages once, in order', async ([kind, count]) => {
    const { api, restore } = await damaged(createStorage(), kind, { count });
    for (let round = 0; round < 2; round++) {
      await Promise.all([api.release(), api.release()]);
      await api.clock.advance(300_000);
    }
    expect(api.errors.at(-1)).toMatchObject({ event: 'release_failed', destination: 'bad' });
    await restore();
    await api.release();

    for (const stream of ['bad', 'good']) {
      const byExchange = Object.groupBy(await textsOf(api, stream), (text) => text.split(' ')[0]);
      for (const name of ['bad', 'good'])
        expect(byExchange[name]).toEqual(Array.from({ length: count }, (_, at) => `${name} ${at}`));
    }
  });
});

test('L15: a tail that is damaged after it was cached holds up no other message', async () => {
  const storage = inTable();
  const api = storage.open();
  onTestFinished(() => api.close());
  await fill(api, { count: 1 });
  await storage.change(KINDS.stream, 'damaged');
  const releaseLater = () => api.clock.advance(2_000).then(api.release);
  await releaseLater();
  expect(await releaseLater()).toMatchObject({ failed: 0 });
  expect((await textsOf(api, 'good')).sort()).toEqual(['bad 0', 'good 0']);
});

test.for(['stream', 'exchange'])(
  'L15: a release for a damaged %s can end after any write',
  async (kind) => {
    let hasCrashed = true;
    for (let last = 1; hasCrashed; last++) {
      const storage = inTable();
      const { api, restore } = await damaged(storage, kind);
      const real = { ...storage.table };
      let writes = 0;
      for (const method of ['update', 'transact'])
        storage.table[method] = async (...args) => {
          const position = ++writes;
          const result = position <= last && (await real[method](...args));
          if (position >= last) throw new Error('the process ended');
          return result;
        };
      await api.release();
      hasCrashed = writes >= last;
      Object.assign(storage.table, real);
      const releaseAfter = (ms) => api.clock.advance(ms).then(api.release);
      for (const ms of [0, 2_000]) await releaseAfter(ms);
      await restore();
      await releaseAfter(300_000);
      for (const stream of ['bad', 'good'])
        expect((await textsOf(api, stream)).sort()).toEqual(['bad 0', 'good 0']);
    }
  },
);
