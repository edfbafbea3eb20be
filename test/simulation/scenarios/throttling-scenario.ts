/** Commits to a busy stream wait and plan again while the table throttles them (PROTOCOL R35). */
import { STORM } from '../faults.ts';
import { publish } from '../oracle/check-outcomes.ts';
import { spill } from './maintain.ts';
import { readPages } from './read-pages.ts';
import { named, type Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';
import { writeUnnamed } from './write-unnamed.ts';
import { someWindow, writeKeys } from './write-values.ts';

/** Each publish has the time of its service, to which the stream then looks busy despite a skewed clock. */
async function publishNow(stage: Stage): Promise<void> {
  const request = { stream: stage.stream(), count: 1 };
  await stage.call(({ log, process }) =>
    publish(stage.oracle, log, [{ ...request, timeMs: process.clock.nowMs() }]),
  );
}

export const THROTTLING_SCENARIO: Scenario = {
  name: 'throttling',
  streams: 1,
  services: 3,
  isThrottled: true,
  faults: { ...STORM, unavailable: 12, clockStep: 0 },
  pauseMsEnd: 100,
  settings: someWindow,
  cast: [
    { work: publishNow, clients: 6, rounds: 15 },
    { work: writeUnnamed, clients: 2, rounds: 6 },
    { work: named(1), clients: 2, rounds: 1 },
    { work: writeKeys, clients: 2, rounds: 6 },
    { work: spill, clients: 1, rounds: 10 },
    { work: readPages, clients: 1, rounds: 4 },
  ],
};
