/** Groups blocking retention, with another process acting between any two of its steps (PROTOCOL R15, T8). */
import { describe, expect, test } from 'vitest';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { append, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { createGroupSteps } from '../../contract/groups/group-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at, batchOfSize } from '../../support/batches.ts';
import { fullTest } from '../../support/full-test.ts';
import { groupSettings, rowOf, structureOf } from '../../support/groups/stored-groups.ts';
import { maintain, publishSegments, SOON_MS } from '../segments/segment-steps.ts';

const MINUTE_MS = 60_000;

/** Two segments of ten messages. The first is dropped unless a group blocks it. */
async function openWithGroup() {
  const store = openMemoryAws();
  await publishSegments(store, 21, { inSegment: 10 });
  const settings = { max_length: 1, segment_max_bytes: 1_000 };
  const { revision } = (await store.catalog.load(STREAM)) ?? { revision: 0 };
  await store.catalog.saveSettings(STREAM_ID, { settings, expected: revision });
  return { store, steps: createGroupSteps({ ports: () => store as never }) };
}

const firstOf = async ({ log }: MemoryAws) => (await log.tail(STREAM))?.first;

/** Runs retention in another process, with `work` running once just before it drops messages. */
async function retainAfter(store: MemoryAws, work: () => Promise<unknown>) {
  let isDone = false;
  const other = store.another({
    table: (table): Table => ({
      ...table,
      async update(request, repeat) {
        if (!isDone && request.update.startsWith('SET #t =')) {
          isDone = true;
          await work();
        }
        return await table.update(request, repeat);
      },
    }),
  });
  await other.log.retain(STREAM_ID, store.clock.nowMs());
  expect(isDone).toBe(true);
}

describe('retention', () => {
  test('T8: respects a group created after it found none', async () => {
    const { store, steps } = await openWithGroup();
    await retainAfter(store, () => steps.create('g'));
    expect(await firstOf(store)).toBe(0);
  });

  test('T8: respects a group created after it read the others', async () => {
    const { store, steps } = await openWithGroup();
    await steps.create('f', { claimed: 21 });
    await retainAfter(store, () => steps.create('g', { claimed: 5 }));
    expect(await firstOf(store)).toBe(0);
  });

  test('T8: respects a concurrent backward seek, even an unfinished one', async () => {
    const { store, steps } = await openWithGroup();
    const key = await steps.create('g', { claimed: 21 });
    await retainAfter(store, () => steps.seek(key, 10));
    expect(await firstOf(store)).toBe(10);
  });

  test('T8: respects a settings change that reactivates a group', async () => {
    const { store, steps } = await openWithGroup();
    const key = await steps.create('g', { settings: groupSettings({ inactive_after: '1s' }) });
    // Time before the first record is downtime.
    await store.uptime.record();
    await store.clock.advance(MINUTE_MS);
    const saved = { settings: groupSettings(), expected: 1 };
    await retainAfter(store, async () => {
      expect(await store.groups.saveSettings(key, saved)).toBe(true);
    });
    expect(await firstOf(store)).toBe(0);
  });

  test('T8 DL9: respects a dead letter that enters the outbox during its scan', async () => {
    const { store, steps } = await openWithGroup();
    const settings = groupSettings({ dead_letter_exchange: 'x' });
    const key = await steps.create('g', { claimed: 21, settings });
    const row = rowOf([3, 4], { state: 'dead' });
    await steps.change(key, { rows: [{ after: row }] });
    const copies = [{ name: STREAM, id: STREAM_ID, runs: row.runs }];
    const outbox = { sent: 0, dropped: 0, plan: { reason: 'rejected', atMs: 0, copies } };
    const planning = {
      structure: structureOf(await steps.state(key), { outbox }),
      rows: [{ before: row }],
    };
    const other = store.another({
      table: (table): Table => ({
        ...table,
        async query(request) {
          if (request.k.startsWith('H')) await steps.change(key, planning);
          return await table.query(request);
        },
      }),
    });

    await other.log.retain(STREAM_ID, store.clock.nowMs());

    expect((await steps.state(key)).outbox?.plan).toBeDefined();
    expect(await firstOf(store)).toBe(0);
  });

  test('T8: drops messages when the stream has no group', async () => {
    const { store } = await openWithGroup();
    await retainAfter(store, async () => {});
    expect(await firstOf(store)).toBe(20);
  });

  test('T5 T8: is retried each minute while a group blocks it', async () => {
    const { store, steps } = await openWithGroup();
    const key = await steps.create('g');
    await store.clock.advance(SOON_MS);
    await maintain(store);
    expect(await firstOf(store)).toBe(0);
    const structure = structureOf(await steps.state(key), { claimed: at(15) });
    expect((await steps.change(key, { structure })).kind).toBe('done');
    await store.clock.advance(MINUTE_MS - 1);
    await maintain(store);
    expect(await firstOf(store)).toBe(0);
    await store.clock.advance(1);
    await maintain(store);
    expect(await firstOf(store)).toBe(10);
    await (await steps.groups()).remove(key);
    await store.clock.advance(MINUTE_MS);
    await maintain(store);
    expect(await firstOf(store)).toBe(20);
    expect(store.told).toEqual([]);
  });

  test('T5 T8: is also blocked when a segment opens', async () => {
    const { store, steps } = await openWithGroup();
    await steps.create('g', { claimed: 12 });
    const publishing = Array.from({ length: 10 }, () => append(batchOfSize(1, 100)));
    await publish(store, ...publishing);
    expect(await firstOf(store)).toBe(10);
  });
});

fullTest(
  'S1 T8: respects all 10 000 groups of a stream, which are listed in pages',
  {
    timeout: 60_000,
  },
  async () => {
    const { store, steps } = await openWithGroup();
    const nameOf = (n: number) => `g${`${n}`.padStart(5, '0')}`;
    for (let n = 0; n < 10_000; n++)
      await steps.create(nameOf(n), { claimed: n === 7_777 ? 4 : 21 });
    const names: string[] = [];
    for (let startAfter = ''; names.length < 10_000; startAfter = names.at(-1) ?? '') {
      const query = { prefix: '', startAfter, limit: 999 };
      const page = await store.groups.list(STREAM_ID, query);
      if (page.length === 0) break;
      names.push(...page.map(({ entry }) => entry.name));
    }
    expect(names).toEqual(Array.from({ length: 10_000 }, (_, n) => nameOf(n)));
    const holders = await store.groups.holders(STREAM_ID);
    expect(holders.filter(({ committed }) => committed < 21)).toEqual([
      { group: 'g07777', committed: 4 },
    ]);
    expect(holders).toHaveLength(10_000);
    await store.log.retain(STREAM_ID, store.clock.nowMs());
    expect(await firstOf(store)).toBe(0);
  },
);
