/** A restored table can lack part of a transaction for good. Maintenance must lose nothing, and a repair completes it. */
import { expect, test } from 'vitest';
import { parseTarget } from '../../../lib/core/push/parse-target.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { segmentKey } from '../../../lib/stores/aws/segments/segment-item.ts';
import {
  controlKey,
  indexPartition,
  offsetSortKey,
  settingsKey,
  tailKey,
  wakeKey,
} from '../../../lib/stores/aws/shared/table-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { holding } from '../../contract/delayed/timer-steps.ts';
import { createGroupSteps } from '../../contract/groups/group-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { idOf } from '../../support/batches.ts';
import { rowOf } from '../../support/groups/stored-groups.ts';
import {
  collectAll,
  objectsOf,
  packAll,
  publishSegments,
  walk,
} from '../segments/segment-steps.ts';

const offsets = (from, end) => Array.from({ length: end - from }, (_, at) => from + at);
const auditOf = (store) =>
  createAwsAudit(
    createAwsContext({
      ...store,
      random: createSystemRandom(),
      meter: createPrometheusMeter(),
      telemetry: { error() {} },
    }),
  );
const repair = (store) => Array.fromAsync(auditOf(store).repair());

async function withSegments(messages) {
  const store = openMemoryAws();
  await publishSegments(store, messages, { inSegment: 4 });
  return store;
}

test.each([
  ['the only sealed segment', 5, 0],
  ['the oldest of several', 13, 0],
  ['one between packed segments', 13, 4],
])('maintenance keeps the messages of a missing segment item: %s', async (_, messages, missing) => {
  const store = await withSegments(messages);
  await store.table.deleteMany([segmentKey(STREAM_ID, missing)]);
  await store.log.trim(STREAM_ID, 1);

  await packAll(store);
  await collectAll(store);

  expect(await walk(store.another(), 1_000)).toEqual(offsets(1, messages));
});

test('collection deletes nothing while retained messages have no metadata', async () => {
  const store = await withSegments(9);
  await store.table.deleteMany([{ k: indexPartition(STREAM_ID), s: offsetSortKey(4) }]);
  await store.log.trim(STREAM_ID, 1);

  await collectAll(store);

  expect(objectsOf(store, 'chunks')).toHaveLength(9);
  expect(store.told).toContain('collection_skipped');
});

test.each([
  ['segment item', (table) => table.deleteMany([segmentKey(STREAM_ID, 4)])],
  [
    'control update',
    (table) =>
      table.update({
        key: controlKey(STREAM_ID),
        update: 'SET #se = :e, #sy = :y',
        values: { ':e': { N: '4' }, ':y': { N: '400' } },
      }),
  ],
])('repair completes a seal that lost its %s', async (_, damage) => {
  const store = await withSegments(9);
  const intact = store.table.items();
  await damage(store.table);

  expect(await repair(store)).toEqual([expect.stringContaining('segment [4, 8)')]);

  expect(store.table.items()).toMatchObject(intact);
  expect(await repair(store)).toEqual([]);
});

test('repair keeps a stream whose deletion was restored without its tail', async () => {
  const store = await withSegments(2);
  const item = await store.table.get(tailKey(STREAM));
  await store.catalog.remove(STREAM, STREAM_ID);
  await store.table.put({ item });

  await repair(store);
  await collectAll(store);

  expect(await store.catalog.load(STREAM)).toMatchObject({ streamId: STREAM_ID });
  expect(await walk(store.another(), 1_000)).toEqual([0, 1]);
  expect(store.told).toEqual([]);
});

test('repair frees a name that has only a registry entry', async () => {
  const store = await withSegments(0);
  await store.table.deleteMany([tailKey(STREAM)]);

  await repair(store);

  expect(
    await store.catalog.create({ name: STREAM, streamId: idOf(9), settings: {}, createdMs: 0 }),
  ).toBe(true);
});

test('repair completes a stream that lacks its settings', async () => {
  const store = await withSegments(1);
  await store.table.deleteMany([settingsKey(STREAM_ID)]);

  await repair(store);

  expect(await walk(store.another(), 1_000)).toEqual([0]);
});

test("repair rebuilds the index of a group's rows", async () => {
  const store = openMemoryAws();
  await createStream(store);
  const steps = createGroupSteps({ ports: () => store });
  const group = await steps.create('g');
  const rows = [0, 1].map((at) => ({ after: { ...rowOf([at, at + 1]), isParked: true } }));
  await store.groups.change(group, { rows });
  const stored = async () => [
    (await store.another().groups.load(STREAM_ID, 'g')).state.totals,
    await store.groups.dueRows(group, 10),
  ];
  const whole = await stored();
  expect(await repair(store)).toEqual([]);
  const copy = store.table.items().find(({ k, s }) => k.S.startsWith('H') && s.S.startsWith('d'));
  await store.table.deleteMany([{ k: copy.k.S, s: copy.s.S }]);
  await store.table.put({ item: { ...copy, s: { S: `${copy.s.S}0` } } }, 'repair');

  expect(await repair(store)).toHaveLength(1);
  expect(await stored()).toEqual(whole);
  expect(whole[0]).toMatchObject({ parked: 2 });
  expect(await repair(store)).toEqual([]);
});

test.each([true, false])(
  'PU14: repair restores the wake item of a stream only if it has a target: %s',
  async (hasTarget) => {
    const store = openMemoryAws();
    await createStream(store);
    const group = await createGroupSteps({ ports: () => store }).create('g');
    const { target } = parseTarget({ function: 'f' });
    const change = {
      target,
      status: {},
      expected: (await store.groups.load(STREAM_ID, 'g')).entry.revision,
    };
    if (hasTarget) expect(await store.push.saveTarget(group, change)).toBe(true);
    await store.table.deleteMany([wakeKey(STREAM_ID)]);

    await repair(store);

    expect((await store.table.get(wakeKey(STREAM_ID))) !== undefined).toBe(hasTarget);
  },
);

test('the audit does not report the body of a delayed message as an orphan', async () => {
  const store = openMemoryAws();
  await createStream(store);
  const { batch, delays } = holding({ body: 'x'.repeat(5_000), dueMs: store.clock.nowMs() + 1e9 });
  await publish(store, append(batch, { delays }));
  await collectAll(store);
  const findings = [];

  await auditOf(store).run(
    { found: (one) => findings.push(one), progress() {} },
    new AbortController().signal,
  );

  expect(store.objects.names()).toHaveLength(1);
  expect(findings).toEqual([]);
});
