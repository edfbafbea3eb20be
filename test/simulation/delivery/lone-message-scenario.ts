/** Messages that arrive one at a time at services that extend their cached snapshots, as a server on a folder does. */
import type { Scenario } from '../scenarios/scenario.ts';
import { leave, schedule, send, work } from './clients.ts';
import { anyOutcome, either, group, NO_BACKOFF, queue } from './delivery-scenarios.ts';
import { createLocalInstance, type DeliveryStage } from './delivery-stage.ts';
import { retain } from './removals.ts';

const { begin, finish } = either(
  queue((chance) => ({ single_active_consumer: chance.percent(50) })),
  group((chance) => ({
    mode: chance.percent(50) ? 'shared' : 'single_active',
    max_attempts: 3,
    backoff: NO_BACKOFF,
  })),
);

async function publishThenWork(stage: DeliveryStage): Promise<void> {
  await send(stage, [{}]);
  await anyOutcome(stage);
}

export const LONE_MESSAGE_SCENARIO: Scenario<DeliveryStage> = {
  name: 'lone-messages',
  begin: (world, options) => begin(world, { ...options, create: createLocalInstance }),
  finish,
  services: 2,
  pauseMsEnd: 100,
  cast: [
    { work: publishThenWork, clients: 1, rounds: 12 },
    { work: work(['ack', 'requeue'], ['a', 'b']), clients: 1, rounds: 8 },
    { work: leave, clients: 1, rounds: 2 },
    { work: retain, clients: 1, rounds: 4 },
    { work: schedule, clients: 1, rounds: 2 },
  ],
};
