/** When a standard queue or stream uses the table. Unless a test says otherwise, a new instance serves each publish. */
import { randomBytes } from 'node:crypto';
import { beforeEach, expect, test, vi } from 'vitest';
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { changeQueue, declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { deployedFunction } from '../../bench/simulated-aws/deployment.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf, idOf } from '../../support/batches.ts';

const streamId = idOf(1);
const { signal } = new AbortController();
let store = null;

async function open(settings) {
  store = openMemoryAws();
  await store.catalog.create({ name: 'q', streamId, settings, createdMs: store.clock.nowMs() });
}

beforeEach(() => open({ queue: { declared: {} } }));

const items = () => store.table.items().filter(({ k }) => k.S.startsWith('Z')).length;

/** Returns how many went to the table. */
async function publish(count, { gapMs = 100, sizes = [256], ...layers } = {}) {
  const before = items();
  for (let at = 0; at < count; at++) {
    await store.clock.advance(gapMs);
    const batch = batchOf(randomBytes(sizes[at % sizes.length]));
    const append = { stream: 'q', ifStreamId: streamId, batch, timeMs: store.clock.nowMs() };
    expect(await store.another(layers).log.commit([append])).toMatchObject([{ kind: 'stored' }]);
  }
  return items() - before;
}

function commitBy({ log }) {
  return log.commit([
    { stream: 'q', batch: batchOf('m'), ifStreamId: streamId, timeMs: store.clock.nowMs() },
  ]);
}

test('T19: a queue uses the table from its 49th message, until it pauses for ten minutes', async () => {
  expect([await publish(48), await publish(40)]).toEqual([0, 40]);
  await maintainAfter(601_000);
  expect([await publish(3), await publish(1)]).toEqual([0, 1]);
});

test('T19: on a provisioned table, a queue needs 48 commits within a minute, and no pause', async () => {
  const mayBeProvisioned = true;
  expect(await publish(60, { mayBeProvisioned, gapMs: 4_000 })).toBe(0);
  expect(await publish(25, { mayBeProvisioned })).toBe(0);
  await publish(23, { mayBeProvisioned });
  expect(await publish(10, { mayBeProvisioned })).toBe(10);
  expect(await publish(1, { mayBeProvisioned, gapMs: 6_000 })).toBe(0);
});

test.each(['api', 'assist', 'deliver', 'push'])(
  'T19: %s is told of a provisioned table',
  (name) => {
    expect(deployedFunction(name).environment).toHaveProperty('VARVE_TABLE_WRITE_UNITS');
  },
);

async function maintainAfter(ms: number) {
  await store.clock.advance(ms);
  await store.maintenance.run(signal);
}

/** The next flush of a quiet queue is then more than nine minutes away. */
async function startQuietWindow() {
  await publish(48);
  expect(await publish(1, { gapMs: 30_000 })).toBe(1);
  for (let waited = 0; waited < 21 && items() > 0; waited++) await maintainAfter(30_000);
  expect(items()).toBe(0);
  await publish(3, { autoExpress: false });
}

test('T19: one flush takes ten minutes of a quiet queue', async () => {
  await startQuietWindow();
  for (let minute = 0; minute < 8; minute++) {
    await publish(1);
    await maintainAfter(60_000);
  }
  expect(items()).toBe(8);
  await maintainAfter(120_000);
  expect(items()).toBe(0);
});

test('T19: a quiet queue that becomes busy is flushed within its minute', async () => {
  await startQuietWindow();
  expect(await publish(17)).toBe(17);
  await maintainAfter(91_000);
  expect(items()).toBe(0);
});

test("T19: a read asks S3 for a quiet queue's bundle only once it is due", async () => {
  await startQuietWindow();
  await publish(50, { gapMs: 6_000 });
  const countGets = async () => {
    const before = store.objects.calls.get;
    await store.another().log.readChunks({ streamId, from: 52, end: 90, bytesMax: 1 << 20 });
    return store.objects.calls.get - before;
  };
  expect(await countGets()).toBe(0);
  await maintainAfter(300_000);
  expect(await countGets()).toBe(2);
});

test.each([
  ['rare publishes', { gapMs: 201_000 }],
  ['large publishes', { sizes: [3_100] }],
  ['small publishes between large ones', { sizes: [256, 256, 5_000] }],
  ['auto_express off', { autoExpress: false }],
  ['a throttled table', { throttledMs: () => 0 }],
])('T19: a queue stays on S3 with %s', async (_, options) => {
  expect(await publish(66, options)).toBe(0);
});

test('T19: an instance uses the table although others have published much since it read the tail', async () => {
  await publish(48);
  const instance = store.another();
  await instance.log.tail('q');
  const stored = await publish(140, { gapMs: 1 });

  await commitBy(instance);
  expect(items()).toBe(stored + 1);
});

test('T19: a commit counts once if it is both in the index and in a cached tail', async () => {
  await publish(62, { autoExpress: false });
  await store.clock.advance(601_000);
  await publish(1);
  const instance = store.another();
  await instance.log.tail('q');
  // Spills the 15 cached refs.
  await publish(1);

  await commitBy(instance);
  expect(items()).toBe(0);
});

test.for([
  [9_000, 0],
  [11_000, 1],
])('T19: an instance keeps its decision for 10 s: after %i ms', async ([pauseMs, lookups]) => {
  await publish(48);
  const query = vi.fn((request) => store.table.query(request));
  const instance = store.another({ table: (inner) => ({ ...inner, query }) });
  await commitBy(instance);
  await store.clock.advance(pauseMs);
  query.mockClear();

  await commitBy(instance);
  expect(query.mock.calls.filter(([{ k }]) => k.startsWith('D'))).toHaveLength(lookups);
});

test('T19: a busy stream stays on S3 by default', async () => {
  await open({});
  expect(await publish(60)).toBe(0);
});

test.each([
  ['stream', {}],
  ['queue', { queue: { declared: {} } }],
])('T19: with auto_express: all, a %s uses the table while it is in use', async (_, settings) => {
  await open(settings);
  const all = { autoExpress: 'all' };
  expect([await publish(48, all), await publish(10, all)]).toEqual([0, 10]);
  expect(await publish(1, { ...all, sizes: [3_100] })).toBe(0);
  expect(await publish(1, { ...all, gapMs: 601_000 })).toBe(0);
});

test('T19: an instance without auto_express: all flushes a busy stream', async () => {
  await open({});
  expect(await publish(58, { autoExpress: 'all' })).toBe(10);
  await store.clock.advance(91_000);
  await store.maintenance.run(signal);
  expect(items()).toBe(0);
  const range = { streamId, from: 48, end: 58, bytesMax: 1 << 20 };
  expect(await store.another().log.readChunks(range)).toHaveLength(10);
});

test('T19: the audit reports an orphaned item of a busy stream', async () => {
  await open({});
  await publish(49, { autoExpress: 'all' });
  const { table, objects, clock } = store;
  const item = table.items().find(({ k }) => k.S.startsWith('Z'));
  await table.put({ item: { ...item, s: { S: '0'.repeat(26) } } }, 'repair');
  const context = createAwsContext({ table, objects, clock, meter: createPrometheusMeter() });
  const found = vi.fn();
  await createAwsAudit(context).run({ found, progress() {} }, signal);
  expect(found.mock.calls).toMatchObject([[{ kind: 'orphan' }]]);
});

test('T19: a queue returns to S3 while flushes are late', async () => {
  await publish(50);
  await store.clock.advance(240_000);
  expect(await publish(60)).toBe(0);
  await store.maintenance.run(signal);
  expect(await publish(5)).toBe(5);
});

test('T19: a publish that the table refuses goes to S3', async () => {
  await publish(48);
  const refusal = new StoreError('throttled', { kind: 'unavailable', sideEffects: 'none' });
  const table = (inner) => ({ ...inner, put: () => Promise.reject(refusal) });
  expect(await publish(1, { table })).toBe(0);
  expect(await store.log.readChunks({ streamId, from: 48, end: 49, bytesMax: 1 })).toHaveLength(1);
});

test('T19: a flush copies only bundles with unsettled messages', async () => {
  await publish(48 + 64);
  await store.log.trim(streamId, 111);
  await store.clock.advance(91_000);
  await store.maintenance.run(signal);
  expect([items(), store.objects.names().length]).toEqual([0, 48 + 1]);
  const range = { streamId, from: 111, end: 112, bytesMax: 1 };
  expect(await store.another().log.readChunks(range)).toHaveLength(1);
});

test('Q5: a busy instance publishes without a read, and still obeys a new limit', async () => {
  const { setUp, instance, run, takeUsage } = createFleet(1);
  const api = instance();
  const send = () => run(publishToQueue(api, { queue: 'q', principal, batch: batchOf('m') }));
  await declareQueue(setUp, 'q', { principal, settings: undefined });
  await send();
  takeUsage();
  await send();
  expect(takeUsage().read).toBe(0);
  const change = () => ({ max_length: 2, overflow: 'reject-publish' });
  await run(changeQueue(setUp, 'q', { principal, change }));
  await expect(send()).rejects.toMatchObject({ code: 'queue_full' });
});

test('T19: a metric counts only the commits that go to the table', async () => {
  for (let count = 0; count < 50; count++) await commitBy(store);

  expect(items()).toBe(2);
  expect(store.metrics()).toContain('varve_aws_express_writes_total 2\n');
});
