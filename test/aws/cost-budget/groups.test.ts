/** The cost of receiving and settling. Neither touches S3, and only changes to a group touch its stream's tail. */
import { describe, expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import type { Claim } from '../../../lib/core/groups/group-state.ts';
import { runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { hotKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createGroupSteps } from '../../contract/groups/group-steps.ts';
import { itemBytes } from '../../simulation/expressions/item-size.ts';
import { at } from '../../support/batches.ts';
import {
  claimOf,
  claimOfRuns,
  groupSettings,
  hashOf,
  memberName,
  memberOf,
  rowOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';
import { openStream, STREAM_ID } from './counted-store.ts';

const units = OPERATION_UNITS;
const START = 1_795_946_400_000;

async function openGroup() {
  const store = await openStream();
  const steps = createGroupSteps({ ports: () => store as never });
  const key = await steps.create('g');
  await store.groups.load(STREAM_ID, key.name);
  return { store, steps, key, groups: store.groups };
}

/** A partly settled claim with eight runs of a hundred messages. */
function claimOf8(n: number): Claim {
  const base = 100_000 + n * 10_000;
  const offsets = Array.from({ length: 8 }, (_, run) =>
    Array.from({ length: 100 }, (_unused, one) => base + run * 150 + one),
  );
  const rest = { request: hashOf(n), last: hashOf(n), revision: 1, deadlineMs: START + 30_000 };
  return claimOfRuns(n, runsOf(offsets.flat()), { ...rest, order: 1 + (n % 8) });
}

/** Opens a group with eight members and a full ring of settlement hashes. */
async function openBusy(claims: number) {
  const opened = await openGroup();
  const { steps, key } = opened;
  for (let n = 1; n <= 32; n++) {
    const structure = structureOf(await steps.state(key), { usedMs: START });
    await steps.change(key, { structure, settled: [{ n, hash: hashOf(n) }] });
  }
  const members = Array.from({ length: 8 }, (_, order) => memberOf(order + 1, START + 60_000));
  const made = Array.from({ length: claims }, (_, index) => ({ after: claimOf8(33 + index) }));
  const structure = structureOf(await steps.state(key), {
    nextVersion: 33 + claims,
    claimed: at(1_000_000_000),
    leaseDueMs: START,
  });
  await steps.change(key, { structure, members, claims: made });
  return opened;
}

describe('a group', () => {
  test('S1: is created, changed and deleted by one transaction over four items each', async () => {
    const { store, steps, key, groups } = await openGroup();
    const other = steps.newGroup('h');
    expect(await store.costOf(() => groups.create(other))).toEqual(units.createGroup);
    const saved = { settings: groupSettings({ max_attempts: 9 }), expected: 1 };
    const change = () => groups.saveSettings(key, saved);
    expect(await store.costOf(change)).toEqual(units.changeGroupSettings);
    expect(await store.costOf(() => groups.remove(key))).toEqual(units.deleteGroup);
  });

  test('S12: seeks with one transaction on the tail, and one for each class of rows that it cuts', async () => {
    const { store, steps, key, groups } = await openGroup();
    const seek = async (epoch: number) =>
      await groups.seek(key, { epoch, target: at(5), first: at(0) });
    const { readUnits, ...writes } = units.seekGroup;
    expect(await store.costOf(() => seek(1))).toMatchObject(writes);
    await steps.putRows(key, [rowOf([7, 9]), rowOf([2, 8]), rowOf([9, 10], { state: 'dead' })]);
    const cost = await store.costOf(() => seek(2));
    expect(cost.writeUnits).toBe(writes.writeUnits + 3 * 2 + 2 * 3);
    expect(cost.readUnits).toBeLessThanOrEqual(readUnits + 1);
  });
});

describe('a receive', () => {
  test.each([0, 7])(
    'S4: reads the group and its rows and writes once, with %i open claims',
    async (open) => {
      const { store, key, groups, steps } = await openBusy(open);
      const readState = async () => {
        await groups.load(STREAM_ID, key.name);
        await groups.rows(key, { kind: 'open', from: 0, limit: 100 });
      };
      expect(await store.costOf(readState)).toEqual(units.pollGroup);
      const state = await steps.state(key);
      const claim = claimOf8(state.version + 1);
      const structure = structureOf(state, { claimed: claim.end, usedMs: START + 10_000 });
      const members = [memberOf(claim.order, START + 90_000)];
      const receive = () => groups.change(key, { structure, members, claims: [{ after: claim }] });
      expect(await store.costOf(receive)).toEqual(units.claim);
    },
  );

  test('S3 S4: with a settlement is also one write', async () => {
    const { store, key, groups, steps } = await openBusy(7);
    const state = await steps.state(key);
    const [before] = [...state.claims.values()];
    const claim = claimOf8(state.version + 1);
    const structure = structureOf(state, { claimed: claim.end });
    const claims = [{ ...(before && { before }) }, { after: claim }];
    const settled = [{ n: before?.n ?? 0, hash: hashOf(1) }];
    const both = () => groups.change(key, { structure, claims, settled });
    expect(await store.costOf(both)).toEqual(units.claim);
  });

  test('S5: of a single message also schedules a lease check', async () => {
    const { store, key, groups } = await openGroup();
    const claim = claimOf(1, [0, 1], { isSingle: true });
    const structure = structureOf({ epoch: 1, version: 0 }, { leaseDueMs: claim.deadlineMs });
    const receive = () => groups.change(key, { structure, claims: [{ after: claim }] });
    const { writeUnits } = await store.costOf(receive);
    expect(writeUnits).toBe(units.claim.writeUnits + units.noteLease.writeUnits);
  });

  test('S4: takes four units with 64 claims of 8 runs', async () => {
    const { store, key } = await openBusy(64);
    const hot = await store.table.get(hotKey(key.groupId));
    expect(Math.ceil(itemBytes(hot ?? {}) / 1_024)).toBe(4);
  });
});

describe('a settlement', () => {
  test('S3: reads once and writes once, for a claim of any size', async () => {
    const { store, key, groups, steps } = await openBusy(8);
    const [before] = [...(await steps.state(key)).claims.values()];
    if (before === undefined) throw new Error('no claim');
    const settle = async () => {
      await groups.load(STREAM_ID, key.name);
      const settled = [{ n: before.n, hash: hashOf(1) }];
      return await groups.change(key, { claims: [{ before }], settled });
    };
    expect(await store.costOf(settle)).toEqual(units.settle);
  });

  test('S6: with rows is a transaction, whatever a row covers', async () => {
    const { store, key, groups, steps } = await openGroup();
    const settle = async (n: number, rows: number) => {
      const before = await steps.claim(key, claimOf(n, [0, 100]));
      const failed = Array.from({ length: rows }, (_, row) => ({
        after: rowOf([n * 1_000 + row * 10, n * 1_000 + row * 10 + 9], { reason: 'rejected' }),
      }));
      const change = { claims: [{ before }], settled: [{ n, hash: hashOf(n) }], rows: failed };
      return await store.costOf(() => groups.change(key, change));
    };
    expect(await settle(1, 1)).toEqual(units.settleWithRow);
    expect((await settle(2, 3)).writeUnits).toBe(units.settleWithRow.writeUnits + 4);
    const scattered = runsOf(Array.from({ length: 5_000 }, (_, one) => 50_000 + 2 * one));
    const before = await steps.claim(key, claimOf(3, [0, 100]));
    const rows = [{ after: { ...rowOf([0, 1]), runs: scattered } }];
    const large = await store.costOf(() => groups.change(key, { claims: [{ before }], rows }));
    expect(large.writeUnits).toBe(7);
  });

  test("S16: a member's name is written once, and names are looked up in one request", async () => {
    const { store, key, groups } = await openGroup();
    const save = () => groups.saveMemberName(key, hashOf(1), memberName('m'));
    expect((await store.costOf(save)).writeUnits).toBe(1);
    const names = () => groups.memberNames(key, [hashOf(1), hashOf(2)]);
    expect((await store.costOf(names)).readUnits).toBe(2);
  });
});
