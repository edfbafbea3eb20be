/** The scan for delayed messages of deleted targets (PROTOCOL R12c). */
import { expect, test, vi } from 'vitest';
import { withOrphanRemoval } from '../../../lib/services/delayed/drop-orphans.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { doneUpdate } from '../../../lib/stores/aws/delayed/shard-item.ts';
import { registryKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { batchOf, idOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';

const { signal } = new AbortController();

/** Streams `live` and `gone` share a shard. The messages of `gone` are due last, and it is deleted. */
async function withOrphans(liveRequests: number, orphanedBulks = 0) {
  const fleet = createFleet(1);
  const { setUp } = fleet;
  const delay = (stream: string, bodies: readonly string[], { ms, stepMs = 1 }) => {
    const delayed = bodies.map((_, index) => ({
      index,
      field: 'delay_ms',
      delay: { kind: 'after', ms: ms + index * stepMs },
    }));
    return publishMessages(setUp, { stream, batch: batchOf(...bodies), delayed });
  };
  for (const [name, streamId] of [
    ['live', idOf(16)],
    ['gone', idOf(32)],
  ])
    await setUp.catalog.create({ name, streamId, settings: {}, createdMs: 0 });
  for (const _ of range(0, liveRequests)) await delay('live', Array(90).fill('m'), { ms: 1e9 });
  await delay('gone', ['m', 'x'.repeat(5_000)], { ms: 2e9 });
  for (const _ of range(0, orphanedBulks))
    await delay('gone', Array(10).fill('m'), { ms: 3e9, stepMs: 0 });
  await setUp.catalog.remove('gone', idOf(32));
  await fleet.run(fleet.maintenance().run(signal));
  const drop = async () => {
    const counts: number[] = [];
    await setUp.timers.dropOrphans({ dropped: (count) => counts.push(count), signal });
    return counts;
  };
  const stored = () => fleet.table.items().filter(({ k, s }) => /^M\d$/.test(k.S) && s.S !== '!');
  return { fleet, drop, stored };
}

test('L12: a run reads a bounded number of messages, and the next one continues', async () => {
  const { fleet, drop, stored } = await withOrphans(60);

  expect([await drop(), await drop(), await drop()]).toEqual([[], [2], []]);
  expect(stored()).toHaveLength(5_400);
  expect(fleet.objects.names().filter((name) => !name.startsWith('replaced/'))).toEqual([]);
});

test('L12: idle maintenance finishes a scan, and then reads the shards only once an hour', async () => {
  const { fleet, stored } = await withOrphans(60);
  const maintenance = withOrphanRemoval(fleet.maintenance(), fleet.setUp);
  const reads = vi.spyOn(fleet.table, 'getMany');
  const runTimes = async (count: number) => {
    reads.mockClear();
    for (const _ of range(0, count)) await fleet.run(maintenance.run(signal));
    return reads.mock.calls.length;
  };

  await runTimes(3);
  expect(stored()).toHaveLength(5_400);
  expect(await runTimes(3)).toBe(0);
  await fleet.run(fleet.sleep(3_600_000));
  expect(await runTimes(3)).toBe(1);
});

test('L12: does not count the orphans of a plan that another process has closed', async () => {
  const { fleet, drop, stored } = await withOrphans(1);
  const { update } = fleet.table;
  vi.spyOn(fleet.table, 'update').mockImplementation((request, resend) => {
    const isClose = request.update === doneUpdate(0, 1).update;
    return isClose
      ? update(request, resend).then(() => update(request, resend))
      : update(request, resend);
  });

  expect((await drop()).reduce((sum, count) => sum + count, 0)).toBe(0);
  expect(stored()).toHaveLength(90);
});

test('L12: keeps the messages of a stream that only lacks its registry entry', async () => {
  const { fleet, drop, stored } = await withOrphans(1);
  await fleet.table.delete({ key: registryKey('live') }, 'repair');

  expect(await drop()).toEqual([2]);
  expect(stored()).toHaveLength(90);
});

test('L12: drops many small bulks in one plan', async () => {
  const { drop, stored } = await withOrphans(1, 130);

  expect(await drop()).toEqual([2, 1_000, 300]);
  expect(stored()).toHaveLength(90);
});
