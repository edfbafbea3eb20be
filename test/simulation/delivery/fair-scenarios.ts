/** Keys that take turns, while other operations race with scans, parking and refills (SPEC K2-K8). */
import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { keyHash } from '../../../lib/core/fairness/lines.ts';
import { offsetsOf, runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { changeGroup } from '../../../lib/services/groups/declare-group.ts';
import { receiveClaim } from '../../../lib/services/groups/receive/receive-claim.ts';
import { seekGroup } from '../../../lib/services/groups/seek-group.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { receiveFromQueue, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { changeQueue } from '../../../lib/services/queues/manage-queue.ts';
import { discardFromQueue } from '../../../lib/services/queues/take-waiting.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import {
  describe,
  hold,
  leave,
  purge,
  redrive,
  schedule,
  send,
  settleHeld,
  take,
  work,
  workMerged,
} from './clients.ts';
import {
  anyInterrupted,
  anyOutcome,
  COMMON,
  either,
  group,
  NO_BACKOFF,
  queue,
  RACING,
} from './delivery-scenarios.ts';
import type { DeliveryStage, Instance, Subject } from './delivery-stage.ts';
import { finishDelivery } from './finish-delivery.ts';
import { isAlive } from './places.ts';
import { retain, trim } from './removals.ts';

const { signal } = new AbortController();

/** Two floods that alternate, and sometimes more keys than there are lines. */
export function flood(stage: DeliveryStage): Promise<void> {
  const { chance } = stage;
  const keyOf = (at: number) => (chance.percent(85) ? 'ab'[at % 2] : 'cdex'[chance.below(5)]);
  return send(
    stage,
    Array.from({ length: 6 + chance.below(12) }, (_, at) => ({ key: keyOf(at) })),
  );
}

async function discard(stage: DeliveryStage): Promise<void> {
  const { reference, ledger } = stage.subject;
  const offsets = [0, 1, 2].map(() => stage.chance.below(ledger.source.log.next + 1));
  await stage.call(async (instance) => {
    ledger.removable += offsets.length;
    const count = await discardFromQueue(instance, reference.stream, { runs: runsOf(offsets) });
    ledger.removable -= offsets.length - count;
  });
}

export async function seek(stage: DeliveryStage): Promise<void> {
  const { reference, ledger } = stage.subject;
  await stage.pause(stage.chance.below(8_000));
  const offset = stage.chance.below(ledger.source.log.next + 1);
  await stage.call((instance) =>
    seekGroup(instance, reference, { position: { kind: 'offset', offset } }),
  );
}

/** Sets another limit, or turns fairness off. */
async function changeFairness(stage: DeliveryStage): Promise<void> {
  const { reference, ledger } = stage.subject;
  await stage.pause(stage.chance.below(4_000));
  const limit = stage.chance.below(3) || undefined;
  const fairness = limit && 'key';
  ledger.keyLimit = Math.max(ledger.keyLimit, limit ?? Number.POSITIVE_INFINITY);
  await stage.call((instance) =>
    ledger.source.settings.queue
      ? changeQueue(instance, reference.stream, {
          principal,
          change: () => (limit ? { fairness, max_in_flight_per_key: limit } : {}),
        })
      : changeGroup(instance, reference, {
          principal,
          change: (before) => ({ ...before, fairness, maxInFlightPerKey: limit }),
        }),
  );
}

/** One worker takes what is left. No key may be served again and again while the line of another waits. */
async function finishTurns(stage: DeliveryStage): Promise<void> {
  await finishDelivery(stage);
  const { ledger } = stage.subject;
  await stage.calmly(async (instance) => {
    await instance.clock.wait(3_600_000, signal);
    let passedBy = new Map<number, number[]>();
    for (;;) {
      const waiting = waitingLines(stage.subject);
      const { delivered, isCut, gap } = await finishOne(instance, stage.subject);
      if (!delivered && !isCut && !gap) break;
      if (!delivered) continue;
      const served = keyHash(ledger.source.log.messages[delivered.claim.first].key);
      passedBy = new Map(
        waiting
          .filter((hash) => hash !== served)
          .map((hash) => [hash, [...(passedBy.get(hash) ?? []), served]]),
      );
      for (const [hash, others] of passedBy)
        demand(
          others.filter((one) => one === served).length <= 1,
          'TURN_MISSED',
          () => `${hash} after ${others}`,
        );
    }
  });
  for (const [at, place] of ledger.places)
    demand(!isAlive(place), 'NEVER_DELIVERED', () => ledger.describe(at));
}

function waitingLines({ ledger: { source, places, keyLimit } }: Subject): number[] {
  const { turns, claims } = source.items.root;
  // Expired claims come first, and turns may have been switched off.
  if (claims.size > 0 || keyLimit > (source.settings.maxInFlightPerKey ?? keyLimit)) return [];
  const isFresh = (at: number) => places.has(at) && !places.get(at).row && source.log.isStored(at);
  return (turns?.lines ?? [])
    .filter(({ runs, parked }) => parked || offsetsOf(runs).some(isFresh))
    .map(({ hash }) => hash);
}

export async function finishOne(instance: Instance, { reference, ledger }: Subject) {
  const isQueue = ledger.source.settings.queue !== undefined;
  const request = { member: 'last', max: 1, bytesMax: 1_000, waitMs: 0, takeTurn: async () => {} };
  const received = await (isQueue
    ? receiveFromQueue(instance, { ...request, queue: reference.stream }, signal)
    : receiveClaim(instance, { ...request, ...reference }, signal));
  if (received.delivered === undefined) return received;
  ledger.requested.add(`ack ${received.delivered.claim.first}`);
  const ack = { claim: received.delivered.token, selection: { kind: 'all' } };
  await (isQueue
    ? settleInQueue(instance, reference.stream, ack)
    : settleClaim(instance, reference, ack));
  return received;
}

const limited = (chance) => ({ fairness: 'key', max_in_flight_per_key: 1 + chance.below(2) });
const fair = (chance) => (chance.percent(75) ? limited(chance) : { fairness: 'key' });
const RETRYING = { max_attempts: 50, backoff: NO_BACKOFF };
const FLOODS = { work: flood, clients: 2, rounds: 2 };
const WORKERS = { work: work(['ack', 'ack', 'requeue', 'unsent']), clients: 3, rounds: 6 };
const QUEUE_RULES = [
  {},
  { backoff: { base: 2_000, factor: 1, cap: 2_000 } },
  { message_ttl: 10_000 },
  { max_length: 24 },
];

export const FAIR_SCENARIOS: readonly Scenario<DeliveryStage>[] = [
  {
    name: 'fair-queue',
    ...COMMON,
    ...queue((chance) => ({ ...fair(chance), ...QUEUE_RULES[chance.below(4)] }), [1]),
    cast: [
      FLOODS,
      { ...WORKERS, work: anyOutcome },
      { work: workMerged, clients: 1, rounds: 2 },
      {
        work: (stage) =>
          [purge, redrive, take, discard, discard, leave][stage.chance.below(6)](stage),
        clients: 1,
        rounds: 4,
      },
      { work: schedule, clients: 1, rounds: 3 },
    ],
  },
  {
    name: 'fair-group',
    ...COMMON,
    ...group(
      (chance) => ({
        ...fair(chance),
        ...RETRYING,
        ...(chance.percent(40) && { routing_key_globs: [...'abcde'] }),
      }),
      [0],
    ),
    cast: [
      FLOODS,
      WORKERS,
      { work: retain, clients: 1, rounds: 6 },
      {
        work: (stage) => [trim, seek, seek, describe][stage.chance.below(4)](stage),
        clients: 1,
        rounds: 2,
      },
    ],
  },
  {
    name: 'fair-changes',
    ...COMMON,
    ...either(
      queue(limited, [0]),
      group((chance) => ({ ...limited(chance), ...RETRYING }), [0]),
    ),
    cast: [FLOODS, WORKERS, { work: changeFairness, clients: 1, rounds: 3 }],
  },
  {
    name: 'race-turns',
    ...RACING,
    ...queue(fair, [0]),
    cast: [
      {
        work: anyInterrupted([
          flood,
          hold,
          WORKERS.work,
          WORKERS.work,
          settleHeld(['ack', 'requeue']),
          take,
          discard,
        ]),
        clients: 1,
        rounds: 14,
      },
    ],
  },
].map((scenario) => ({ ...scenario, finish: finishTurns }));
