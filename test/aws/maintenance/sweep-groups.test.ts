/** Cleaning up after deleted groups and unfinished seeks (PROTOCOL R10, R15). */

import { describe, expect, test } from 'vitest';
import { rowChanges } from '../../../lib/core/groups/group-change.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { rowItemKey } from '../../../lib/stores/aws/groups/row-item.ts';
import { UPTIME_KEY } from '../../../lib/stores/aws/maintenance/uptime-item.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { createStream, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { createGroupSteps } from '../../contract/groups/group-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { hashOf, memberName, rowOf } from '../../support/groups/stored-groups.ts';
import { keysOf, maintain } from '../segments/segment-steps.ts';

const DAY_MS = 86_400_000;

async function openGroups(names: readonly string[]) {
  const store = openMemoryAws();
  await createStream(store);
  const steps = createGroupSteps({ ports: () => store as never });
  const keys = [];
  for (const name of names) {
    const key = await steps.create(name);
    await steps.putRows(key, [rowOf([1, 2]), rowOf([5, 9], { state: 'dead' })]);
    await store.groups.saveMemberName(key, hashOf(1), memberName('m'));
    keys.push(key);
  }
  return { store, steps, keys };
}

const leftOf = (store: MemoryAws) =>
  ['H', 'U', 'N', 'X', 'L'].flatMap((k) => keysOf(store, k)).filter((s) => s !== UPTIME_KEY.s);

async function maintainFor(store: MemoryAws, days: number) {
  for (let day = 0; day < days; day++) {
    expect(await maintain(store)).toMatchObject({ failed: 0 });
    await store.clock.advance(DAY_MS);
  }
}

describe('deleted groups', () => {
  test('T13: are swept with their stream, including late writes', async () => {
    const { store, keys } = await openGroups(Array.from({ length: 40 }, (_, n) => `g${n}`));
    await store.catalog.remove(STREAM, STREAM_ID);
    await maintain(store);
    expect(keysOf(store, 'U')).toEqual([]);
    expect(keysOf(store, 'H')).toEqual([]);
    const [late] = keys;
    if (late === undefined) throw new Error('no group');
    await store.groups.saveMemberName(late, hashOf(2), memberName('n'));
    const { k, s } = rowItemKey(late.groupId, rowOf([3, 4]));
    await store.table.put({ item: { k: { S: k }, s: { S: s } } }, 'once');
    await maintainFor(store, 3);
    expect(keysOf(store, 'H')).toEqual([]);
    await maintainFor(store, 8);
    expect(leftOf(store)).toEqual([]);
    expect(store.told).toEqual([]);
  });

  test('S1: are swept without affecting the others', async () => {
    const { store, steps, keys } = await openGroups(['g', 'h']);
    const [g, h] = keys;
    if (g === undefined || h === undefined) throw new Error('no group');
    await store.groups.remove(g);
    await maintainFor(store, 10);
    expect(await steps.rows(h)).toHaveLength(1);
    expect(await steps.rows(h, 'dead')).toHaveLength(1);
    expect(await store.groups.memberNames(h, [hashOf(1)])).toEqual(new Map([[hashOf(1), 'm']]));
    expect(keysOf(store, `H${g.groupId}`)).toEqual([]);
    expect(keysOf(store, 'X')).toEqual([]);
  });
});

describe('a seek', () => {
  /** Returns another process that runs `meet` at each call, which may crash it. */
  const between = (store: MemoryAws, meet: (call: string, at: number) => Promise<void>) => {
    let calls = 0;
    return store.another({
      table: (table): Table => ({
        ...table,
        query: async (request) => {
          await meet('query', calls++);
          return await table.query(request);
        },
        update: async (request, repeat) => {
          await meet('update', 0);
          return await table.update(request, repeat);
        },
      }),
    });
  };
  const ended = new StoreError('it ends here', { kind: 'unavailable', sideEffects: 'none' });

  test.each(['query', 'update'])(
    'S12: that crashed at its %s is finished by the next reader',
    async (end) => {
      const { store, steps, keys } = await openGroups(['g']);
      const [key] = keys;
      if (key === undefined) throw new Error('no group');
      const dying = between(store, async (call) => {
        if (call === end) throw ended;
      });
      await dying.log.tail(STREAM);
      const request = { epoch: 1, target: 6 as never, first: 0 as never };
      expect(await dying.groups.seek(key, request)).toBe('done');
      expect(dying.told).toEqual(['seek_left']);
      const [listed] = await store.groups.list(STREAM_ID, { prefix: '', startAfter: '', limit: 9 });
      expect(listed?.state).toMatchObject({ epoch: 2, claimed: 6 });
      expect(listed?.state.seeking).toBeUndefined();
      expect(await steps.rows(key, 'dead')).toEqual([rowOf([5, 6], { state: 'dead' })]);
    },
  );

  test('S12: cuts rows that are redriven during its queries', async () => {
    const { store, steps, keys } = await openGroups(['g']);
    const [key] = keys;
    if (key === undefined) throw new Error('no group');
    const dead = rowOf([5, 9], { state: 'dead' });
    const other = between(store, async (call, at) => {
      // After the query of dead rows, and before that of open rows.
      if (call === 'query' && at === 1) await steps.change(key, redrive);
    });
    const redrive = { rows: rowChanges([dead], [rowOf([5, 9])]) };
    await other.log.tail(STREAM);
    const request = { epoch: 1, target: 4 as never, first: 0 as never };
    expect(await other.groups.seek(key, request)).toBe('done');
    expect(await steps.rows(key)).toEqual([rowOf([1, 2])]);
    expect(await steps.rows(key, 'dead')).toEqual([]);
  });

  test('S12: that stalls does not cut rows of a later epoch', async () => {
    const { store, steps, keys } = await openGroups(['g']);
    const [key] = keys;
    if (key === undefined) throw new Error('no group');
    const later = rowOf([7, 8], { epoch: 2 });
    const slow = between(store, async (call, at) => {
      if (call !== 'query' || at !== 0) return;
      // Another process finishes the seek and continues.
      await steps.load(key);
      await steps.putRows(key, [later]);
    });
    await slow.log.tail(STREAM);
    const request = { epoch: 1, target: 3 as never, first: 0 as never };
    expect(await slow.groups.seek(key, request)).toBe('done');
    expect(await steps.rows(key)).toEqual([rowOf([1, 2]), later]);
  });
});
