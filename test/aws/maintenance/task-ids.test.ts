/** A worker deletes a task under the id that it read, so no id may be written twice (PROTOCOL R14). */
import { describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { deleteLease, findDueLeases, putLease } from '../../../lib/stores/aws/groups/due-lease.ts';
import { deleteDue, findDue, putDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { idOf } from '../../support/batches.ts';

const TASK = { streamId: idOf(1), dueMs: 1 };

describe.each([
  {
    kind: 'maintenance',
    put: (context) => putDue(context, { ...TASK, kind: 'removal' }),
    find: (table) => findDue(table, 2),
    end: deleteDue,
  },
  {
    kind: 'a group check',
    put: (context) => putLease(context, { ...TASK, stream: 's', groupId: idOf(2), name: 'g' }),
    find: (table) => findDueLeases(table, 2, 10),
    end: deleteLease,
  },
])('a task of $kind', ({ put, find, end }) => {
  const contextOf = (table) => ({ table, clock: { nowMs: () => 0 }, random: createSystemRandom() });

  test('survives a late copy of an earlier put', async () => {
    const table = createMemoryTable();
    const copies = [];
    const resending = (request, resend) => {
      if (resend !== 'once') copies.push(request);
      return table.put(request, resend);
    };
    await put(contextOf({ put: resending }));
    const [read] = await find(table);
    await put(contextOf(table));
    for (const copy of copies) await table.put(copy, 'repair');
    await end(table, read);

    expect(await find(table)).toHaveLength(1);
  });

  test('is written with a new id after a lost response, three times at most', async () => {
    const ids = [];
    const losing = async ({ item }) => {
      ids.push(`${item.v.B}`);
      throw new StoreError('no response', { kind: 'timeout', sideEffects: 'possible' });
    };

    await expect(put(contextOf({ put: losing }))).rejects.toThrow('no response');
    expect([ids.length, new Set(ids).size]).toEqual([3, 3]);
  });
});
