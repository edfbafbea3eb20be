/** The checks that run at once share an instance's CPU, and a deadline cannot interrupt them. */
import { expect, test } from 'vitest';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { putLease } from '../../../lib/stores/aws/groups/due-lease.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { createQueue } from '../../bench/simulated-aws/instance-cpu.ts';
import { idOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';

const CHECKS = 400;
const RUN_MS = 30_000;
const RESERVED_MS = 5_000;

/** Runs a pass over due checks, each of which takes as long as `work`. */
async function runChecks(fleet: ReturnType<typeof createFleet>, work: () => Promise<void>) {
  const { table, clock, setUp } = fleet;
  for (const id of range(0, CHECKS).map(idOf)) {
    const lease = { streamId: id, groupId: id, stream: 's', name: 'g', dueMs: 1 };
    await putLease({ table, clock, random: setUp.random }, lease);
  }
  const endDueLease = (due) => work().then(() => setUp.groups.endDueLease(due));
  const components = { ...setUp, groups: { ...setUp.groups, endDueLease } };
  const stop = new AbortController();
  clock.alarm(RUN_MS, () => stop.abort());
  return await fleet.run(expireLeases(components, clock.nowMs(), stop.signal));
}

test.each([0, 100])(
  'S20: checks that need much CPU time end before the timeout, after %i that need none',
  async (quick) => {
    const fleet = createFleet(1);
    const compute = createQueue(fleet);
    let started = 0;
    const { done } = await runChecks(fleet, () => compute(++started > quick ? 400 : 0));

    expect(done).toBeGreaterThanOrEqual(quick + RUN_MS / 400);
    expect(fleet.clock.elapsedMs()).toBeLessThan(RUN_MS + RESERVED_MS);
  },
);

test('S20: 64 checks run at once if they only wait for the store', async () => {
  const fleet = createFleet(1);
  let open = 0;
  let peak = 0;
  const { done } = await runChecks(fleet, async () => {
    peak = Math.max(peak, ++open);
    await fleet.sleep(200);
    open--;
  });

  expect({ done, peak }).toEqual({ done: CHECKS, peak: 64 });
});
