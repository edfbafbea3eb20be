/** The group services on instances that share only the table. */

import { expect, test } from 'vitest';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { committedOf } from '../../../lib/core/groups/group-state.ts';
import { offsetsOf } from '../../../lib/core/groups/offset-runs.ts';
import { changeGroup } from '../../../lib/services/groups/declare-group.ts';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { loadGroup } from '../../../lib/services/groups/load-group.ts';
import {
  fleetWithBacklog,
  measureOutage,
  measurePartitions,
  receiveAs,
  settleAll,
} from '../../bench/simulated-aws/fleet-rows.ts';
import { range } from '../../support/read/read-steps.ts';

const REFERENCE = { stream: 's', group: 'g' };

test.each([false, true])(
  'S17: contending instances finish every message once, filtered: %s',
  async (isFiltered) => {
    const fleet = await fleetWithBacklog(1, 1_000, { backoff: { base: 0 }, lease: '10m' });
    if (isFiltered)
      await changeGroup(fleet.setUp, REFERENCE, {
        principal: ANYONE,
        change: (settings) => ({
          ...settings,
          filter: { text: '"x"', match: 'all', matchUnfiltered: true },
        }),
      });
    const done = [];
    const work = async (instance, member, rounds) => {
      for (let round = 0; round < rounds; round++) {
        const received = await receiveAs(instance, member, { max: 3 });
        if (received === undefined) return;
        const fails = received.again.size === 0 && received.claim.first % 11 === 0;
        await settleAll(instance, received, fails && { rejection: { kind: 'failed', reason: '' } });
        if (!fails) done.push(...offsetsOf(received.claim.runs));
      }
    };

    // They stop with reservations left, which the last worker must take back.
    await fleet.run(Promise.all(range(0, 24).map((at) => work(fleet.instance(), `w${at}`, 6))));
    expect(
      (await loadGroup(fleet.setUp, REFERENCE)).state.lanes.some(({ granted }) => granted > 0),
    ).toBe(true);
    await fleet.run(work(fleet.setUp, 'last', 1_000));

    expect(done.sort((a, b) => a - b)).toEqual(range(0, 1_000));
    await fleet.run(fleet.sleep(60_000));
    await fleet.run(expireLeases(fleet.setUp, fleet.clock.nowMs(), new AbortController().signal));
    const { state } = await loadGroup(fleet.setUp, REFERENCE);
    expect([state.lanes, committedOf(state, 0)]).toEqual([undefined, 1_000]);
  },
);

test('SS6: a receive with a request id reads few of 100 busy partitions', async () => {
  expect((await measurePartitions({ seed: 1, seconds: 1 }))['read units']).toBeLessThanOrEqual(12);
});

test('S10: receive, nack, describe and list cost the same at ten times the rows', async () => {
  const [few, many] = [await measureOutage({ seed: 1 }, 49), await measureOutage({ seed: 1 }, 490)];

  expect(many).toEqual(few);
});
