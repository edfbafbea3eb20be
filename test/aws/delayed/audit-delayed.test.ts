/** The audit of a shard's bookkeeping. */
import { expect, test, vi } from 'vitest';
import { auditDelayed } from '../../../lib/stores/aws/maintenance/audit-delayed.ts';
import { repairReleases } from '../../../lib/stores/aws/restore/repair-publishes.ts';
import { cutoffKey, wakeFlagKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { interceptTable } from '../../simulation/scenarios/intercept.ts';
import { range } from '../../support/read/read-steps.ts';
import { openShard } from './shard-steps.ts';

const damage = (key, name) => (table) =>
  table.update({ key, update: `SET #${name} = :list`, values: { ':list': { L: [] } } }, 'repair');

test.for([
  ['a damaged cutoff', damage(cutoffKey(0, 7), 'z'), /^delay shard "0": its record is damaged/],
  ['a damaged wake flag', damage(wakeFlagKey(0), 'w'), /^delay shard "0": its record is damaged/],
  [
    'a missing pointer',
    (table, head) => table.deleteMany([{ k: 'M0', s: head }]),
    /for "a" are not scheduled/,
  ],
])('L5: the audit reports %s', async ([, change, finding]) => {
  const shard = await openShard({ wakeDeliverer: async () => {} });
  const ids = await shard.delay('a', range(0, 100));
  await shard.releaseAfter(49);
  const findings = [];
  const audit = () =>
    auditDelayed(shard, { found: ({ what }) => findings.push(what) }, new AbortController().signal);
  await audit();

  await change(shard.table, ids[50]);
  await audit();

  expect(findings).toEqual([expect.stringMatching(finding)]);
});

test('L5: a release during the audit, which moves a pointer, is no finding', async () => {
  const shard = await openShard();
  await shard.delay('a', range(0, 100));
  const table = interceptTable(shard.table, async ({ method }, send) => {
    if (method === 'transactGet') await shard.releaseAfter(49);
    return await send();
  });
  const found = vi.fn();

  await auditDelayed({ ...shard, table }, { found }, new AbortController().signal);

  expect(await shard.timers.count()).toBe(50);
  expect(found).not.toHaveBeenCalled();
});

test('L11: the repair removes a damaged wake flag, which stops its shard', async () => {
  const shard = await openShard();
  await shard.delay('a', [1]);
  await damage(wakeFlagKey(0), 'w')(shard.table);
  expect(await shard.releaseAfter(1)).toMatchObject({ failed: 1 });

  await Array.fromAsync(repairReleases(shard.table));

  expect(await shard.releaseAfter(1)).toMatchObject({ released: 1, failed: 0 });
});
