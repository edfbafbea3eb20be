/** One process's cache of open rows, with another process on the same table (PROTOCOL R15). */
import { expect, test } from 'vitest';
import { PARKED_PAGE } from '../../../lib/core/groups/parked-page.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { OpenRows } from '../../../lib/services/groups/open-rows.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { createStream, STREAM } from '../../contract/contract-steps.ts';
import { createGroupSteps } from '../../contract/groups/group-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at } from '../../support/batches.ts';
import { claimOf, hashOf, rowOf } from '../../support/groups/stored-groups.ts';

const [LOW, HIGH] = [rowOf([1, 2]), rowOf([7, 9])];

async function open(faults: Partial<Table> = {}) {
  const store = openMemoryAws();
  await createStream(store);
  const other = createGroupSteps({ ports: () => store as never });
  const key = await other.create('g');
  const { log, groups } = store.another({ table: (table) => ({ ...table, ...faults }) });
  await log.tail(STREAM);
  let reads = 0;
  const openRows = new OpenRows({
    ...groups,
    rows: (...args) => {
      reads++;
      return groups.rows(...args);
    },
  });
  const look = async () => {
    const loaded = await groups.load(key.streamId, key.name);
    return { rows: loaded && (await openRows.of(loaded)), reads };
  };
  await look();
  return { store, other, key, openRows, look };
}

test("S6: rows are not reread after claims, or after this process's own changes", async () => {
  const { other, key, openRows, look } = await open();
  await other.claim(key, claimOf(1, [0, 10]));
  await openRows.change(key, { rows: [{ after: HIGH }] });
  await openRows.change(key, {
    rows: [{ after: LOW }, { after: rowOf([3, 4], { state: 'dead' }) }],
  });
  expect(await look()).toEqual({ rows: [LOW, HIGH], reads: 1 });
});

test('S6: rows are reread after another process changed them', async () => {
  const { other, key, openRows, look } = await open();
  await other.putRows(key, [LOW]);
  await openRows.change(key, { rows: [{ after: HIGH }] });
  expect(await look()).toEqual({ rows: [LOW, HIGH], reads: 2 });
});

test('S12: rows are reread after a seek', async () => {
  const { store, key, openRows, look } = await open();
  await openRows.change(key, { rows: [{ after: LOW }, { after: HIGH }] });
  await store.groups.seek(key, { epoch: 1, target: at(5), first: at(0) });
  expect(await look()).toEqual({ rows: [LOW], reads: 2 });
});

test("S3: rows are reread when a lost settlement may have been applied with another process's clock", async () => {
  const lost = new StoreError('the answer was lost', { kind: 'timeout', sideEffects: 'possible' });
  const { other, key, openRows, look } = await open({ transact: () => Promise.reject(lost) });
  const before = await other.claim(key, claimOf(1, [0, 10]));
  const nack = (dueMs: number) => ({
    claims: [{ before }],
    settled: [{ n: 1, hash: hashOf(3) }],
    rows: [{ after: rowOf([0, 10], { dueMs }) }],
  });
  await other.change(key, nack(6_000));
  expect(await openRows.change(key, nack(5_000))).toMatchObject({ kind: 'done' });
  expect(await look()).toEqual({ rows: [rowOf([0, 10], { dueMs: 6_000 })], reads: 2 });
});

test('S6: a change is not applied to cached rows that were read while it was in flight', async () => {
  const { store, other, key } = await open();
  const stale = (await store.groups.load(key.streamId, key.name)) ?? expect.unreachable();
  const rest = rowOf([8, 9]);
  const openRows: OpenRows = new OpenRows({
    ...store.groups,
    async change(...args) {
      const outcome = await store.groups.change(...args);
      await other.change(key, { rows: [{ before: HIGH }, { after: rest }] });
      await openRows.of(stale);
      return outcome;
    },
  });
  const outcome = await openRows.change(key, { rows: [{ after: HIGH }] });
  if (outcome.kind !== 'done') throw new Error(outcome.kind);
  expect(await openRows.of({ ...stale, state: outcome.state })).toEqual([rest]);
});

test('S6: a change is not applied to a parked page that was read while it was in flight', async () => {
  const { store, other, key } = await open();
  const parkedAt = (offset: number) =>
    rowOf([offset, offset + 1], { isParked: true, dueMs: 1_000 + offset });
  // A shorter page would be read again anyway.
  const later = Array.from({ length: PARKED_PAGE / 2 }, (_, index) => parkedAt(index + 1));
  await other.putRows(key, later);
  const stale = (await store.groups.load(key.streamId, key.name)) ?? expect.unreachable();
  const openRows: OpenRows = new OpenRows({
    ...store.groups,
    async change(...args) {
      const outcome = await store.groups.change(...args);
      await openRows.parked(stale);
      return outcome;
    },
  });
  await openRows.of(stale);
  const outcome = await openRows.change(key, { rows: [{ after: parkedAt(0) }] });
  if (outcome.kind !== 'done') throw new Error(outcome.kind);

  expect(await openRows.parked({ ...stale, state: outcome.state })).toEqual([
    parkedAt(0),
    ...later,
  ]);
});

test("S6: a fair group's rows are not read while it counts none, unless it needs a recount", async () => {
  const { store, other, key } = await open();
  const empty = (await store.groups.load(key.streamId, key.name)) ?? expect.unreachable();
  await other.putRows(key, [LOW]);
  const rowsWith = (more: object) =>
    new OpenRows(store.groups).of({ ...empty, state: { ...empty.state, turns: {}, ...more } });

  expect(await rowsWith({})).toEqual([]);
  expect(await rowsWith({ needsRecount: true })).toEqual([LOW]);
});
