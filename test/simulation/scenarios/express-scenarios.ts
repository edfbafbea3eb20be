/** Express storage (PROTOCOL R26): flushes race with commits, reads, settings changes, retention and deletion. */

import { flushExpress } from '../../../lib/stores/aws/express/flush-express.ts';
import { deleteStream, longSegments, saveSettings, someLimits, trim } from './change-streams.ts';
import { collect, maintain, packAndCollect, remove, spillLate, sweep } from './maintain.ts';
import { readPages } from './read-pages.ts';
import { named, type Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';
import { writeUnnamed as unnamed, writeSlowly } from './write-unnamed.ts';
import { writeRepeats } from './write-values.ts';

function switchClass(stage: Stage): Promise<void> {
  const storage_class = stage.chance.percent(60) ? 'express' : 'standard';
  return saveSettings(stage, { ...someLimits(stage), storage_class });
}

/** Fences the commits in flight, as a maintainer whose clock runs ahead would. */
async function flushNow(stage: Stage): Promise<void> {
  const name = stage.stream();
  await stage.call(async ({ context }) => {
    const stream = await context.streams.load(name);
    if (stream)
      await flushExpress(context, { streamId: stream.tail.streamId, dueMs: context.clock.nowMs() });
  });
}

export const EXPRESS_SCENARIOS: readonly Scenario[] = [
  {
    name: 'express',
    streams: 1,
    services: 5,
    settings: () => ({ storage_class: 'express' }),
    endsEarly: 20,
    pauseMsEnd: 600,
    cast: [
      { work: unnamed, clients: 3, rounds: 10 },
      { work: writeSlowly, clients: 1, rounds: 3 },
      { work: named(1), clients: 1, rounds: 1 },
      { work: maintain, clients: 2, rounds: 6 },
      { work: flushNow, clients: 2, rounds: 6 },
      { work: collect, clients: 1, rounds: 2 },
      { work: readPages, clients: 3, rounds: 5 },
    ],
  },
  {
    name: 'express-lifecycle',
    streams: 1,
    services: 4,
    settings: (stage) => ({ ...longSegments(stage), storage_class: 'express' }),
    endsEarly: 20,
    pauseMsEnd: 600,
    cast: [
      { work: unnamed, clients: 3, rounds: 10 },
      { work: switchClass, clients: 1, rounds: 5 },
      { work: maintain, clients: 2, rounds: 6 },
      { work: spillLate, clients: 1, rounds: 4 },
      { work: packAndCollect, clients: 1, rounds: 5 },
      { work: trim, clients: 1, rounds: 2 },
      { work: remove, clients: 1, rounds: 4 },
      {
        work: async (stage) => {
          if (stage.chance.percent(15)) await deleteStream(stage);
        },
        clients: 1,
        rounds: 6,
      },
      { work: sweep, clients: 1, rounds: 4 },
      { work: readPages, clients: 2, rounds: 4 },
    ],
  },
  {
    name: 'busy-stream',
    streams: 1,
    services: 4,
    autoExpress: 'all',
    settings: longSegments,
    endsEarly: 20,
    pauseMsEnd: 400,
    cast: [
      { work: unnamed, clients: 3, rounds: 20 },
      { work: writeRepeats, clients: 2, rounds: 20 },
      { work: writeSlowly, clients: 1, rounds: 3 },
      { work: maintain, clients: 1, rounds: 10 },
      { work: flushNow, clients: 1, rounds: 10 },
      { work: packAndCollect, clients: 1, rounds: 8 },
      { work: trim, clients: 1, rounds: 8 },
      { work: remove, clients: 1, rounds: 8 },
      { work: readPages, clients: 2, rounds: 10 },
    ],
  },
];
