/** The schedule of lease checks (PROTOCOL R14, R15). */
import { expect, test } from 'vitest';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { loadGroup } from '../../../lib/services/groups/load-group.ts';
import { fleetWithBacklog, receiveAs } from '../../bench/simulated-aws/fleet-rows.ts';

test('S5: a lease still expires on schedule after the clock stepped back during its check', async () => {
  const { setUp, clock, run, sleep } = await fleetWithBacklog(1, 1);
  const { signal } = new AbortController();
  await receiveAs(setUp, 'w', { leaseMs: 1_000 });
  await run(sleep(1_000));
  let readings = 0;
  const stepping = { ...clock, nowMs: () => clock.nowMs() - (readings++ > 0 ? 500 : 0) };

  await expireLeases({ ...setUp, clock: stepping }, clock.nowMs() + 1, signal);
  await expireLeases(setUp, clock.nowMs() + 1, signal);

  expect((await loadGroup(setUp, { stream: 's', group: 'g' })).state.claims.size).toBe(0);
});
