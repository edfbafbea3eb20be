/** One member receives concurrently on several instances, and most of its leases expire (SPEC S22). */
import type { Scenario } from '../scenarios/scenario.ts';
import { failOrCrash, publish, schedule } from './clients.ts';
import { COMMON, group, NO_BACKOFF, queue } from './delivery-scenarios.ts';
import type { DeliveryStage } from './delivery-stage.ts';

export const CRASH_SCENARIOS: readonly Scenario<DeliveryStage>[] = [
  {
    name: 'crashing-queue',
    ...queue((chance) => ({ delivery_limit: 1, ...(chance.percent(50) && { max_priority: 2 }) })),
  },
  { name: 'crashing-group', ...group(() => ({ max_attempts: 2, backoff: NO_BACKOFF })) },
].map((subject) => ({
  ...COMMON,
  ...subject,
  cast: [
    { work: publish, clients: 1, rounds: 4 },
    { work: failOrCrash, clients: 3, rounds: 8 },
    { work: schedule, clients: 1, rounds: 4 },
  ],
}));
