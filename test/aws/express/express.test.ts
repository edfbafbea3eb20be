/** Express storage on a table and a bucket in memory. The simulation covers races and crashes. */
import { randomBytes } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import { streamSettingsOf } from '../../../lib/core/queues/queue-settings.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { decodeChunkObject } from '../../../lib/stores/format/chunk-object.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf, idOf } from '../../support/batches.ts';

const streamId = idOf(1);
const { signal } = new AbortController();
let store = null;

beforeEach(async () => {
  store = openMemoryAws();
  await store.catalog.create({
    name: 's',
    streamId,
    settings: { storage_class: 'express' },
    createdMs: store.clock.nowMs(),
  });
});

const numbers = (count) => Array.from({ length: count }, (_, n) => `${n}`);
const items = () => store.table.items().filter(({ k }) => k.S.startsWith('Z'));
const keyOf = ({ k, s }) => ({ k: k.S, s: s.S });
const range = (end, from = 0) => ({ streamId, from, end, bytesMax: 1 << 20 });
const recordsOf = (chunks) => chunks.map(({ records }) => Buffer.from(records).toString('hex'));
const encoded = (bodies) => recordsOf(bodies.map((body) => batchOf(body)));
const read = async (end) => recordsOf(await store.another().log.readChunks(range(end)));

async function publish(...bodies) {
  for (const body of bodies)
    await store.log.commit([{ stream: 's', batch: batchOf(body), timeMs: store.clock.nowMs() }]);
}

async function flush() {
  await store.clock.advance(91_000);
  return await store.maintenance.run(signal);
}

async function audit() {
  const kinds = [];
  const { table, objects, clock } = store;
  const context = createAwsContext({ table, objects, clock, meter: createPrometheusMeter() });
  await createAwsAudit(context).run(
    { found: ({ kind }) => kinds.push(kind), progress() {} },
    signal,
  );
  return kinds;
}

test('T18: a quiet stream moves from the table to S3, and leaves no task', async () => {
  await publish(...numbers(40));
  expect([items().length, store.objects.names().length]).toEqual([40, 0]);
  expect(new Set(items().map(({ k }) => k.S)).size).toBeGreaterThan(4);
  expect(await read(40)).toEqual(encoded(numbers(40)));
  await flush();
  expect([items().length, store.objects.names().length]).toEqual([0, 2]);
  expect(await read(40)).toEqual(encoded(numbers(40)));
  expect(store.objects.calls.get).toBe(2);
  expect(store.table.items().filter(({ k }) => k.S.startsWith('D'))).toEqual([]);
});

test('T18: large publishes go to S3, even if they compress well', async () => {
  await publish(randomBytes(4_000), 'x'.repeat(20_000));
  expect([items().length, store.objects.names().length]).toEqual([0, 2]);
});

test.each([
  ['express', 2],
  ['standard', 1],
])('T18: a stale instance follows a change to %s', async (storage_class, count) => {
  const { queue: _, ...settings } = streamSettingsOf({ declared: { storage_class } });
  await store.log.tail('s');
  await store.another().catalog.saveSettings(streamId, { settings, expected: 1 });
  await publish('a', 'b');
  expect(items()).toHaveLength(count);
  await flush();
  expect(items()).toEqual([]);
  expect(await read(2)).toEqual(encoded(['a', 'b']));
});

test('T18: a read plan has an object for every message before the flush', async () => {
  const bodies = ['a', 'b', randomBytes(5_000), ...numbers(31)];
  await publish(...bodies);
  const plan = await store.directReads.plan(range(34, 1), 60);
  expect(plan.map(({ start, end }) => [start, end])).toEqual([
    [0, 2],
    [2, 3],
    [3, 32],
    [32, 34],
  ]);
  const objects = await Promise.all(
    plan.map(({ url }) => store.objects.get(decodeURIComponent(new URL(url).pathname.slice(1)))),
  );
  expect(recordsOf(objects.flatMap((bytes) => decodeChunkObject(bytes, 'object')))).toEqual(
    encoded(bodies),
  );
});

test.each([[[]], [['new']]])(
  'a restored table does not reuse bundles with other content (then %j)',
  async (later) => {
    await publish('a', 'b');
    const backup = store.table.items();
    await publish('lost');
    await flush();
    await store.table.deleteMany(store.table.items().map(keyOf));
    for (const item of backup) await store.table.put({ item }, 'repair');
    store = store.another();
    expect(await audit()).toEqual([]);
    await publish(...later);
    expect(await flush()).toMatchObject({ failed: 0 });
    expect(items()).toEqual([]);
    expect(await read(2 + later.length)).toEqual(encoded(['a', 'b', ...later]));
  },
);

test.each([
  ['Z', 'dangling', 31],
  ['I', 'hole', 32],
])('a flush keeps the other chunks if an item of %s is lost', async (prefix, finding, kept) => {
  await publish(...numbers(32));
  await store.table.deleteMany([
    keyOf(store.table.items().find(({ k }) => k.S.startsWith(prefix))),
  ]);
  expect(await flush()).toMatchObject({ failed: 1 });
  expect(items()).toHaveLength(kept);
  expect(await audit()).toEqual([finding]);
  await store.log.trim(streamId, 'next');
  expect(await flush()).toMatchObject({ failed: 0 });
  expect(items()).toEqual([]);
});

test('the audit reports an orphaned item, and the next flush deletes it', async () => {
  await publish('a');
  const [item] = items();
  await flush();
  await store.table.put({ item: { ...item, s: { S: '0'.repeat(26) } } }, 'repair');
  await store.clock.advance(5 * 3_600_000);
  expect(await audit()).toEqual(['orphan']);
  await publish('b');
  await flush();
  expect(await audit()).toEqual([]);
});
