/** Terminal nacks that overlap, and wait for each other's dead letters (SPEC DL13, PROTOCOL R24). */
import type { Structure } from '../../../lib/core/groups/group-change.ts';
import { OpenRows } from '../../../lib/services/groups/open-rows.ts';
import { QUEUE_REJECTIONS, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { DRAIN_MS_MAX, forwardOrSchedule } from '../../../lib/services/queues/enforce-queue.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import {
  hold,
  publish,
  redrive,
  runSchedule,
  schedule,
  scheduleLater,
  send,
  work,
} from './clients.ts';
import { COMMON, either, group, queue } from './delivery-scenarios.ts';
import type { DeliveryStage } from './delivery-stage.ts';
import { retain } from './removals.ts';

/** Up to 0.7.0, every nack forwards at once, with the same steps. */
async function forwardWithoutWaiting(stage: DeliveryStage): Promise<void> {
  await stage.call((instance) => forwardOrSchedule(instance, stage.subject.reference));
}

async function redriveIfQueue(stage: DeliveryStage): Promise<void> {
  if (stage.subject.ledger.source.settings.queue) await redrive(stage);
}

/** When the nack returns, a plan has taken its messages or a check is due. Its clock is true, to tell the latter. */
async function nackAndCheck(stage: DeliveryStage): Promise<void> {
  const { reference, ledger } = stage.subject;
  const { items } = ledger.source;
  await send(stage, [{}]);
  await hold(stage);
  const lease = stage.leases.pop();
  if (lease === undefined) return;
  const { claim, offsets } = lease;
  for (const at of offsets) ledger.requested.add(`deadLetter ${at}`);
  // Even without faults, a split commit can lock an item until a request fails.
  let hasFailed = false;
  const noteFailure = (_, request) =>
    request().catch((error) => {
      hasFailed = true;
      throw error;
    });
  await stage.callIntercepted(noteFailure, async (instance) => {
    const clock = { ...instance.clock, nowMs: () => stage.nowMs() };
    const request = { claim, selection: { kind: 'all' }, rejection: QUEUE_REJECTIONS.deadLetter };
    await settleInQueue({ ...instance, clock }, reference.stream, request);
    const left = offsets.filter((at) => ledger.places.get(at)?.kind === 'dead');
    const isDue = items.root.leaseDueMs <= stage.nowMs();
    demand(left.length === 0 || isDue || hasFailed, 'LEFT_TO_THE_SCHEDULE', () => `${left}`);
  });
}

/** A check that runs out of time at once, and loses each race to schedule its successor. A spare item would hide its loss. */
async function checkInVain(stage: DeliveryStage): Promise<void> {
  await stage.pause(stage.chance.below(3_000));
  const leavesSpares = stage.chance.below(2) === 0;
  await stage.call((instance) => {
    const { clock, groups } = instance;
    let skippedMs = 0;
    const elapsedMs = () => {
      skippedMs += DRAIN_MS_MAX;
      return clock.elapsedMs() + skippedMs;
    };
    const change = async (group, given) => {
      if (!given.structure?.leaseDueMs) return await groups.change(group, given);
      if (leavesSpares) await groups.change(group, { ...given, structure: stale(given.structure) });
      return { kind: 'conflict' };
    };
    const openRows = new OpenRows({ ...groups, change });
    return runSchedule({ ...instance, clock: { ...clock, elapsedMs }, openRows });
  });
}

function stale(structure: Structure): Structure {
  return { ...structure, version: structure.version - 1 };
}

export const FORWARDING_SCENARIOS: readonly Scenario<DeliveryStage>[] = [
  {
    name: 'forwarding',
    ...COMMON,
    ...either(
      queue(() => ({}), [1, 2]),
      group(() => ({}), [1, 3]),
    ),
    pauseMsEnd: 200,
    cast: [
      { work: publish, clients: 2, rounds: 4 },
      { work: work(['deadLetter']), clients: 4, rounds: 4 },
      { work: forwardWithoutWaiting, clients: 1, rounds: 6 },
      { work: redriveIfQueue, clients: 1, rounds: 3 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'retaining-dead',
    ...COMMON,
    ...group(() => ({ max_attempts: 1 }), [1, 2, 3]),
    pauseMsEnd: 100,
    cast: [
      { work: publish, clients: 2, rounds: 4 },
      { work: work(['ack', 'deadLetter', 'deadLetter']), clients: 2, rounds: 5 },
      { work: retain, clients: 2, rounds: 14 },
      { work: schedule, clients: 1, rounds: 4 },
    ],
  },
  {
    name: 'forwarding-calmly',
    ...queue(() => ({}), [1]),
    services: 4,
    faults: CALM,
    waitsForResponses: true,
    pauseMsEnd: 100,
    cast: [{ work: nackAndCheck, clients: 4, rounds: 2 }],
  },
  {
    name: 'contested-checks',
    ...COMMON,
    ...queue((chance) => ({ message_ttl: 500 + chance.below(3_000) })),
    cast: [
      { work: publish, clients: 1, rounds: 3 },
      { work: work(['deadLetter']), clients: 1, rounds: 2 },
      { work: checkInVain, clients: 2, rounds: 4 },
      { work: scheduleLater, clients: 1, rounds: 2 },
    ],
  },
];
