/** Group changes with lost responses or concurrent writers (PROTOCOL R15, R14). */
import { describe, expect, test } from 'vitest';
import type { GroupChange } from '../../../lib/core/groups/group-change.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import type {
  Table,
  TransactionStep,
  UpdateRequest,
} from '../../../lib/stores/aws/shared/table.ts';
import { leasePartition } from '../../../lib/stores/aws/shared/table-key.ts';
import { createStream, STREAM } from '../../contract/contract-steps.ts';
import { createGroupSteps } from '../../contract/groups/group-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at } from '../../support/batches.ts';
import {
  claimOf,
  hashOf,
  memberOf,
  rowOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';
import { keysOf } from '../segments/segment-steps.ts';

const POSSIBLE = { kind: 'timeout', sideEffects: 'possible' } as const;
const isHot = ({ key }: UpdateRequest) => key.k.startsWith('H');

async function openGroup() {
  const store = openMemoryAws();
  await createStream(store);
  const steps = createGroupSteps({ ports: () => store as never });
  return { store, steps, key: await steps.create('g') };
}

/** Returns another process that loses the responses to its hot item updates, applied or not. */
function losing(store: MemoryAws, takesEffect: boolean): MemoryAws {
  return store.another({
    table: (table): Table => ({
      ...table,
      async update(request, repeat) {
        if (!isHot(request)) return await table.update(request, repeat);
        expect(repeat).toBe('once');
        if (takesEffect) await table.update(request, repeat);
        throw new StoreError('the answer was lost', POSSIBLE);
      },
      async transact(steps, token) {
        if (takesEffect) await table.transact(steps, token);
        throw new StoreError('the answer was lost', POSSIBLE);
      },
    }),
  });
}

async function changeBy(
  { log, groups }: MemoryAws,
  key: Parameters<MemoryAws['groups']['change']>[0],
  change: GroupChange,
) {
  await log.tail(STREAM);
  return await groups.change(key, change);
}

describe('after a lost response', () => {
  const claim = claimOf(1, [0, 10], { request: hashOf(7) });
  const structure = structureOf({ epoch: 1, version: 0 }, { claimed: at(10) });
  const claiming = { structure, members: [memberOf(1)], claims: [{ after: claim }] };

  test('S4: a claim that is present counts as applied', async () => {
    const { store, steps, key } = await openGroup();
    const outcome = await changeBy(losing(store, true), key, claiming);
    expect(outcome).toEqual({ kind: 'done', state: await steps.state(key), isInferred: true });
  });

  test('S16: so does a claim that is conditional on the rows version', async () => {
    const { store, key } = await openGroup();
    const ordered = { ...claiming, structure: { ...structure, rowsVersion: 0 } };
    expect(await changeBy(losing(store, true), key, ordered)).toMatchObject({ isInferred: true });
  });

  test('K16: a refill does not count as applied because a rival left the same state', async () => {
    const { store, steps, key } = await openGroup();
    const refillOf = (row) => ({
      structure: structureOf({ epoch: 1, version: 0 }, { retryKeys: [] }),
      rows: [{ after: row }],
    });
    await steps.change(key, refillOf(rowOf([0, 1])));

    await expect(
      changeBy(losing(store, false), key, refillOf(rowOf([1, 2]))),
    ).rejects.toMatchObject(POSSIBLE);
  });

  test('S4: an absent claim has an unknown outcome, because it may still arrive', async () => {
    const { store, key } = await openGroup();
    const lost = changeBy(losing(store, false), key, claiming);
    await expect(lost).rejects.toMatchObject({ sideEffects: 'possible' });
  });

  test("S4: another writer's claim is not mistaken for it", async () => {
    const { store, steps, key } = await openGroup();
    await steps.claim(key, claimOf(1, [0, 10], { request: hashOf(8) }));
    const lost = changeBy(losing(store, true), key, claiming);
    await expect(lost).rejects.toMatchObject({ sideEffects: 'possible' });
  });

  test.each([
    ['a settlement', { settled: [{ n: 1, hash: hashOf(3) }] }],
    [
      'a settlement with rows',
      { settled: [{ n: 1, hash: hashOf(3) }], rows: [{ after: rowOf([3, 5], { failures: 1 }) }] },
    ],
  ])('S3: %s whose hash is recorded counts as applied', async (_what, rest) => {
    const { store, steps, key } = await openGroup();
    await steps.claim(key, claim);
    const settling = { claims: [{ before: claim }], ...rest };
    expect((await changeBy(losing(store, true), key, settling)).kind).toBe('done');
    expect((await steps.state(key)).claims.size).toBe(0);
    const again = changeBy(losing(store, false), key, settling);
    expect((await again).kind).toBe('done');
  });

  test('S5: a claim that ended without a hash has an unknown outcome', async () => {
    const { store, steps, key } = await openGroup();
    await steps.claim(key, claim);
    const ending = { claims: [{ before: claim }], rows: [{ after: rowOf([0, 10]) }] };
    const lost = changeBy(losing(store, true), key, ending);
    await expect(lost).rejects.toMatchObject({ sideEffects: 'possible' });
  });

  test('T13: a change to a deleted group has an unknown outcome', async () => {
    const { store, steps, key } = await openGroup();
    await (await steps.groups()).remove(key);
    const lost = changeBy(losing(store, false), key, claiming);
    await expect(lost).rejects.toMatchObject({ sideEffects: 'possible' });
  });
});

describe('a lease check', () => {
  const noting = { structure: structureOf({ epoch: 1, version: 0 }, { leaseDueMs: 9_000 }) };

  test('S5: is scheduled before the change that needs it', async () => {
    const { store, key } = await openGroup();
    const dying = store.another({
      table: (table): Table => ({
        ...table,
        async update(request, repeat) {
          if (isHot(request)) throw new StoreError('it ends here', { ...POSSIBLE });
          return await table.update(request, repeat);
        },
      }),
    });
    await expect(changeBy(dying, key, noting)).rejects.toThrow(StoreError);
    expect(await store.groups.dueLeases(10_000, 10)).toMatchObject([{ ...key, dueMs: 9_000 }]);
  });

  test('S5: is ignored by regular maintenance', async () => {
    const { store, key } = await openGroup();
    expect((await changeBy(store, key, noting)).kind).toBe('done');
    await store.clock.advance(3_600_000);
    expect(await store.maintenance.run(new AbortController().signal)).toMatchObject({ failed: 0 });
    expect(
      keysOf(store, leasePartition(0).charAt(0)).filter(
        (key) => !JSON.stringify(key).includes('uptime'),
      ),
    ).toHaveLength(1);
  });

  test('S5: is listed in due order among 5 000 groups', async () => {
    const { store, key } = await openGroup();
    for (let n = 1; n <= 5_000; n++) {
      const groupId = n.toString(16).padStart(32, '0') as never;
      const dueMs = 1 + ((n * 7_919) % 5_003);
      const structure = structureOf({ epoch: 1, version: 0 }, { leaseDueMs: dueMs });
      expect(await changeBy(store, { ...key, groupId }, { structure })).toEqual({ kind: 'gone' });
    }
    const found = await store.groups.dueLeases(2_000, 100);
    const times = found.map(({ dueMs }) => dueMs);
    expect(times).toHaveLength(100);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect(times.at(-1)).toBeLessThanOrEqual(101);
  });
});

describe('rows', () => {
  const twoRows = { rows: [{ after: rowOf([1, 2]) }, { after: rowOf([3, 4]) }] };

  test('S6: are written in one transaction with the item that counts their changes', async () => {
    const { store, key } = await openGroup();
    const sent: (readonly TransactionStep[])[] = [];
    const counting = store.another({
      table: (table): Table => ({
        ...table,
        transact: async (steps, token) => {
          sent.push(steps);
          return await table.transact(steps, token);
        },
      }),
    });
    await changeBy(counting, key, { rows: [{ after: rowOf([8, 9]) }] });
    await changeBy(counting, key, twoRows);
    expect(sent.map((steps) => steps.length)).toEqual([2, 3]);
  });

  test('S6: that are written twice come from a torn read, and are a conflict', async () => {
    const { store, key } = await openGroup();
    const rows = [{ after: rowOf([1, 2]) }, { after: rowOf([1, 3]) }];
    expect(await changeBy(store, key, { rows })).toEqual({ kind: 'conflict' });
  });

  test('S6: beyond the transaction limit are a planning error', async () => {
    const { store, key } = await openGroup();
    const rows = Array.from({ length: 91 }, (_, n) => ({ after: rowOf([2 * n, 2 * n + 1]) }));
    await expect(changeBy(store, key, { rows })).rejects.toThrow('91 rows');
  });
});
