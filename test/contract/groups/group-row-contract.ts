/** The contract for delivery rows, seeks and scheduled group work. */
import { expect, test } from 'vitest';
import { changedState } from '../../../lib/core/groups/apply-change.ts';
import type { DeliveryRow } from '../../../lib/core/groups/delivery-row.ts';
import { ROW_CHANGES_MAX, rowChanges } from '../../../lib/core/groups/group-change.ts';
import { newLaneState } from '../../../lib/core/groups/group-state.ts';
import { runOf, runsOf } from '../../../lib/core/groups/offset-runs.ts';
import {
  claimOf,
  hashOf,
  memberOf,
  rowOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';
import { createStream, type Subject } from '../contract-steps.ts';
import { createGroupSteps } from './group-steps.ts';

const REFUSED = { kind: 'conflict' };

export function describeRows({ ports, restart }: Subject): void {
  const { create, change, putRows, rows, groups, state, seek } = createGroupSteps({ ports });
  const firsts = (found: readonly DeliveryRow[]) => found.map(({ runs }) => runs[0]?.first);

  test('S6: rows are listed by lowest offset, and dead rows separately', async () => {
    await createStream(ports());
    const key = await create('g');
    const open = [9, 1, 100, 20].map((from) => rowOf([from, from + 1]));
    const dead = [10, 2].map((from) => rowOf([from, from + 1], { state: 'dead' }));
    const deferred = rowOf([5, 6], { state: 'deferred' });
    await putRows(key, [...open, ...dead, deferred]);
    await restart();
    expect(firsts(await rows(key))).toEqual([1, 5, 9, 20, 100]);
    expect(firsts(await rows(key, 'open', { from: 5, limit: 2 }))).toEqual([5, 9]);
    expect(firsts(await rows(key, 'open', { from: 21 }))).toEqual([100]);
    expect(firsts(await rows(key, 'dead'))).toEqual([2, 10]);
  });

  test('S7 S10: parked rows are indexed by due time and counted', async () => {
    await createStream(ports());
    const key = await create('g');
    const parked = [9_000, 2_000, 3_000].map((dueMs, at) =>
      rowOf([2 * at, 2 * at + 2], { dueMs, isParked: true }),
    );
    await putRows(key, [...parked, rowOf([10, 2_010], { state: 'dead' })]);
    await change(key, { rows: [{ before: parked[2] }] });
    await restart();

    expect(await (await groups()).dueRows(key, 5)).toEqual([parked[1], parked[0]]);
    expect((await state(key)).totals).toEqual({
      openRows: 0,
      open: 0,
      parked: 4,
      dead: 2_000,
      wideRows: 1,
      inLines: 0,
      underKeys: 0,
      retrying: 0,
    });
    const totals = {
      openRows: 1,
      open: 5,
      parked: 2,
      retrying: 1,
      dead: 3,
      wideRows: 4,
      inLines: 0,
      underKeys: 0,
    };
    expect(await change(key, { recount: { epoch: 1, rowsVersion: 1, totals } })).toEqual(REFUSED);
    expect(await change(key, { recount: { epoch: 1, rowsVersion: 2, totals } })).toMatchObject({
      state: { totals },
    });
  });

  test('S17: a lane changes atomically with the root and blocks a seek', async () => {
    await createStream(ports());
    const key = await create('g');
    const initial = newLaneState(7);
    const claim = claimOf(initial.version + 1, [0, 1], {
      ofRows: true,
      last: 'a'.repeat(16),
      earlier: ['b'.repeat(16)],
    });
    const row = rowOf([0, 1], {
      lane: 7,
      merged: [{ runs: claim.runs, reason: 'é', history: [] }],
    });
    const entries = [{ index: 7, floor: 1, reviewMs: 5, granted: 2 }];
    const lanes = new Map([
      [
        7,
        {
          structure: structureOf(initial, { reserved: runsOf([1, 2]) }),
          claims: [{ after: claim }],
        },
      ],
    ]);
    await change(key, {
      structure: structureOf(await state(key), { claimed: 3, lanes: entries }),
      lanes,
      rows: [{ after: row }],
    });
    await restart();

    expect(
      await change(key, { structure: structureOf(await state(key), { claimed: 9 }), lanes }),
    ).toEqual(REFUSED);
    expect(await state(key)).toMatchObject({ claimed: 3, lanes: entries });
    expect([...(await (await groups()).lanes(key, [7, 8])).values()]).toEqual([
      { state: changedState(initial, lanes.get(7)), rows: [row] },
      { state: newLaneState(8), rows: [] },
    ]);
    expect(await seek(key, 0)).toBe('conflict');
    const ack = { lanes: new Map([[7, { claims: [{ before: claim }] }]]) };
    expect([(await change(key, ack)).kind, (await change(key, ack)).kind]).toEqual([
      'done',
      'conflict',
    ]);
  });

  test('S6: a row is returned unchanged', async () => {
    await createStream(ports());
    const key = await create('g');
    const history = Array.from({ length: 8 }, (_, atMs) => ({ atMs, reason: `é${atMs}` }));
    const scattered = runsOf(Array.from({ length: 5_000 }, (_, index) => index * 2));
    const row = { ...rowOf([0, 1]), runs: scattered, failures: 3, delays: 2, expiries: 1, history };
    await putRows(key, [row]);
    await restart();
    expect(await rows(key)).toEqual([row]);
  });

  test('S6: row changes are conditional and atomic', async () => {
    await createStream(ports());
    const key = await create('g');
    const [one, two] = [rowOf([1, 3], { state: 'dead' }), rowOf([4, 6], { state: 'dead' })];
    await putRows(key, [one, two]);
    const redriven = rowOf([1, 3], { dueMs: 5_000 });
    expect((await change(key, { rows: rowChanges([one], [redriven]) })).kind).toBe('done');
    const both = rowChanges([one, two], []);
    expect(await change(key, { rows: both })).toEqual(REFUSED);
    expect(await rows(key, 'dead')).toEqual([two]);
    expect(await change(key, { rows: [{ after: two }] })).toEqual(REFUSED);
    expect(await change(key, { rows: [{ before: one }] })).toEqual(REFUSED);
    const less = { ...two, runs: runOf(4, 5) };
    expect((await change(key, { rows: [{ before: two, after: less }] })).kind).toBe('done');
    expect(await change(key, { rows: [{ before: two }] })).toEqual(REFUSED);
    expect((await change(key, { rows: [{ before: less }] })).kind).toBe('done');
    expect([await rows(key), await rows(key, 'dead')]).toEqual([[redriven], []]);
  });

  test('S6: accepts the maximum number of rows in one change', async () => {
    await createStream(ports());
    const key = await create('g');
    const many = Array.from({ length: ROW_CHANGES_MAX }, (_, at) => rowOf([2 * at, 2 * at + 1]));
    await putRows(key, many);
    expect(await rows(key)).toEqual(many);
    const gone = many.map((before) => ({ before }));
    expect((await change(key, { rows: gone })).kind).toBe('done');
    expect(await rows(key)).toEqual([]);
  });
}

export function describeSeeks({ ports, restart }: Subject): void {
  const { create, state, change, claim, putRows, rows, seek } = createGroupSteps({ ports });

  test('S12: a seek ends claims and cuts rows, but keeps members', async () => {
    await createStream(ports());
    const key = await create('g');
    const before = await claim(key, claimOf(1, [0, 20]));
    await change(key, { claims: [{ before }], settled: [{ n: 1, hash: hashOf(1) }] });
    const open = await claim(key, claimOf(2, [20, 30]));
    await putRows(key, [
      rowOf([2, 4]),
      rowOf([9, 12]),
      rowOf([15, 16]),
      rowOf([5, 6], { state: 'dead' }),
      rowOf([11, 12], { state: 'dead' }),
    ]);
    expect(await seek(key, 10)).toBe('done');
    await restart();
    expect(await state(key)).toEqual({
      epoch: 2,
      version: 3,
      rowsVersion: 1,
      totals: {
        openRows: 2,
        open: 3,
        parked: 0,
        retrying: 0,
        dead: 1,
        wideRows: 0,
        inLines: 0,
        underKeys: 0,
      },
      claimed: 10,
      members: [memberOf(1)],
      claims: new Map(),
      settled: new Map(),
      usedMs: 1_000,
    });
    expect(await rows(key)).toEqual([rowOf([2, 4]), rowOf([9, 10])]);
    expect(await rows(key, 'dead')).toEqual([rowOf([5, 6], { state: 'dead' })]);
    expect(await change(key, { claims: [{ before: open }] })).toEqual(REFUSED);
    const late = structureOf({ epoch: 1, version: 2 });
    expect(await change(key, { structure: late })).toEqual(REFUSED);
  });

  test('S12: only one of two seeks from the same epoch takes effect', async () => {
    await createStream(ports());
    const key = await create('g');
    expect(await seek(key, 10, { epoch: 1 })).toBe('done');
    expect(await seek(key, 20, { epoch: 1 })).toBe('conflict');
    expect(await state(key)).toMatchObject({ epoch: 2, claimed: 10 });
    expect(await seek(key, 5)).toBe('done');
    expect(await state(key)).toMatchObject({ epoch: 3, claimed: 5 });
  });

  test('T8: a seek to concurrently dropped messages fails', async () => {
    await createStream(ports());
    const key = await create('g');
    expect(await seek(key, 0, { first: 3 })).toBe('moved');
    expect(await state(key)).toMatchObject({ epoch: 1, version: 0 });
  });
}

export function describeLeases({ ports, restart }: Subject): void {
  const { groups, create, state, change, seek } = createGroupSteps({ ports });
  const due = async (beforeMs: number, limit = 100) =>
    (await (await groups()).dueLeases(beforeMs, limit)).map(({ name, dueMs }) => [name, dueMs]);

  test('S5: groups with scheduled work are found by due time', async () => {
    await createStream(ports());
    for (const [name, leaseDueMs] of [
      ['a', 3_000],
      ['b', 1_000],
      ['c', 2_000],
    ] as const) {
      const key = await create(name);
      const structure = structureOf(await state(key), { leaseDueMs });
      expect((await change(key, { structure })).kind).toBe('done');
      expect((await state(key)).leaseDueMs).toBe(leaseDueMs);
    }
    await create('d');
    await restart();
    expect(await due(3_000)).toEqual([
      ['b', 1_000],
      ['c', 2_000],
    ]);
    expect(await due(10_000, 1)).toEqual([['b', 1_000]]);
  });

  test('S5: the schedule entry is removed after the change that leaves no work', async () => {
    await createStream(ports());
    const key = await create('g');
    await change(key, { structure: structureOf(await state(key), { leaseDueMs: 1_000 }) });
    const [found] = await (await groups()).dueLeases(5_000, 10);
    expect(found).toMatchObject({ ...key, stream: 's', dueMs: 1_000 });
    await change(key, { structure: structureOf(await state(key), { leaseDueMs: null }) });
    expect((await state(key)).leaseDueMs).toBeUndefined();
    if (found !== undefined) await (await groups()).endDueLease(found);
    expect(await due(5_000)).toEqual([]);
  });

  test('S5: a schedule entry that was rewritten after being read is kept', async () => {
    await createStream(ports());
    const key = await create('g');
    const note = async () =>
      await change(key, { structure: structureOf(await state(key), { leaseDueMs: 1_000 }) });
    await note();
    const [found] = await (await groups()).dueLeases(5_000, 10);
    await note();
    if (found !== undefined) await (await groups()).endDueLease(found);
    expect(await due(5_000)).toEqual([['g', 1_000]]);
  });

  test('S20: postponing a check changes neither the state nor a newer check', async () => {
    await createStream(ports());
    const key = await create('g');
    await change(key, { structure: structureOf(await state(key), { leaseDueMs: 1_000 }) });
    const [first] = await (await groups()).dueLeases(5_000, 10);
    await (await groups()).postponeDueLease(first, 2_000);
    expect(await due(5_000)).toEqual([['g', 2_000]]);
    expect((await state(key)).leaseDueMs).toBe(1_000);

    const [second] = await (await groups()).dueLeases(5_000, 10);
    await change(key, { structure: structureOf(await state(key), { leaseDueMs: 3_000 }) });
    await (await groups()).postponeDueLease(second, 9_000);
    expect(await due(5_000)).toEqual([['g', 3_000]]);
  });

  test('S5 S12: a seek leaves no work', async () => {
    await createStream(ports());
    const key = await create('g');
    await change(key, { structure: structureOf(await state(key), { leaseDueMs: 1_000 }) });
    await seek(key, 0);
    expect((await state(key)).leaseDueMs).toBeUndefined();
  });
}
