/** A member receives sequentially from a super stream, on any instance, and lets its leases expire (SPEC S22). */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { declareSuperGroup } from '../../../lib/services/groups/partitioned/partition-groups.ts';
import { receiveFromPartitions } from '../../../lib/services/groups/partitioned/receive-from-partitions.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareSuperStream } from '../../../lib/services/super-streams/super-streams.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { SKEW_MS_END } from '../simulated-clock.ts';
import { NO_BACKOFF } from './delivery-scenarios.ts';
import { DeliveryStage, type Instance } from './delivery-stage.ts';

const { signal } = new AbortController();
const REFERENCE = { superStream: 'jobs', group: 'workers' };
const PARTITIONS = 3;
/** Far longer than a simulated receive, so that claims overlap. */
const LEASE_MS = 600_000;
const RECEIVES = 16;

async function declare(instance: Instance): Promise<void> {
  await declareSuperStream(instance, REFERENCE.superStream, {
    principal: ANYONE,
    requested: { layout: { partitions: PARTITIONS }, settings: {} },
  });
  await declareSuperGroup(instance, REFERENCE, {
    principal: ANYONE,
    settings: groupSettings({ max_attempts: 2, backoff: NO_BACKOFF }),
    start: { position: { kind: 'first' } },
  });
  for (let partition = 0; partition < PARTITIONS; partition++)
    await instance.appends.submit({
      stream: `${REFERENCE.superStream}-${partition}`,
      batch: encodeBatch(
        Array(3).fill({ body: Buffer.from('m'), contentType: 'text/plain' }),
        true,
      ),
      timeMs: instance.clock.nowMs(),
    });
}

/** With two attempts and no settlements, every message that comes a second time is isolated. */
async function receiveAndCrash(stage: DeliveryStage): Promise<void> {
  const claims: { message: string; isIsolated: boolean; deadlineMs: number }[] = [];
  for (let round = 0; round < RECEIVES; round++) {
    await stage.pause(stage.chance.below(LEASE_MS / 2));
    const request = {
      ...REFERENCE,
      member: 'a',
      requestId: `r${round}`,
      max: 1,
      bytesMax: 1_000,
      waitMs: 0,
      leaseMs: LEASE_MS,
      takeTurn: async () => {},
    };
    const heard = await stage.call((instance) => receiveFromPartitions(instance, request, signal));
    if (heard.kind !== 'answer' || heard.result.delivered === undefined) continue;
    const { first, deadlineMs } = heard.result.delivered.claim;
    const message = `offset ${first} of partition ${heard.result.partition.number}`;
    const isIsolated = claims.some((claim) => claim.message === message);
    // Open on every clock.
    for (const open of claims.filter((claim) => claim.deadlineMs > stage.nowMs() + SKEW_MS_END))
      demand(
        !isIsolated && !open.isIsolated,
        'ISOLATED_BUT_NOT_ALONE',
        () => `${message} beside ${open.message}`,
      );
    claims.push({ message, isIsolated, deadlineMs });
  }
}

export const PARTITION_CRASH_SCENARIO: Scenario<DeliveryStage> = {
  services: 3,
  waitsForResponses: true,
  // A receive makes dozens of requests, so the usual faults would let almost none succeed.
  faults: { ...CALM, unavailable: 0.2, lostAnswer: 0.2, late: 2, lateTwin: 2 },
  name: 'crashing-partitions',
  async begin(world, options) {
    const stage = new DeliveryStage(world, options);
    await stage.calmly(declare);
    return stage;
  },
  // The client checks each response, and there is no ledger to drain.
  finish: async () => {},
  cast: [{ work: receiveAndCrash, clients: 1, rounds: 1 }],
};
