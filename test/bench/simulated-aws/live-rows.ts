/** Whether consumers keep up with single events. Each row reports the worst of its seeds. */
import { type LiveLoad, measureLive } from './live-load.ts';
import { shortenToBound } from './publish-bound.ts';
import { worstOfSeeds } from './seeds.ts';

/** Three runs of `maintain` begin in this time. */
const SECONDS = 160;
const push = { kind: 'push' };
const follow = { kind: 'follow' };
const work = { kind: 'work' };
const byKey = { ...push, ordering: 'key' };
const THREE_TARGETS = { first: push, second: push, third: push };
const EXPRESS = { autoExpress: 'all' };
const BACKLOG = { rate: 4, seconds: 30, backlog: 2_500, hasIdempotencyKeys: true };

const LOADS: Record<string, Partial<LiveLoad>> = {
  'push, follow and work': { rate: 750, consumers: { push, follow, work } },
  'a pushed queue': { rate: 750, isQueue: true, consumers: { push } },
  'a projection with idempotency keys': {
    rate: 300,
    hasIdempotencyKeys: true,
    consumers: { push: byKey },
  },
  'key order in calls of 10': { rate: 450, consumers: { push: byKey } },
  'key order in calls of 100': {
    rate: 750,
    consumers: { push: { ...byKey, options: { batchSize: 100 } } },
  },
  'stream order in calls of 500': {
    rate: 750,
    consumers: { push: { ...push, ordering: 'stream', options: { batchSize: 500 } } },
  },
  'three targets at 512 MB': { rate: 300, consumers: THREE_TARGETS },
  'three targets at 1 024 MB': {
    rate: 700,
    consumers: THREE_TARGETS,
    stage: { pushMemoryMb: 1_024 },
  },
  'push from eight partitions': { rate: 4_800, partitions: 8, consumers: { push } },
  'workers on eight partitions': {
    rate: 750,
    partitions: 8,
    consumers: { one: work, eight: { ...work, workers: 8 } },
  },
  'auto_express: all': { rate: 750, consumers: { push, follow, work }, stage: EXPRESS },
  'a follower of batches of 100': { rate: 100, batch: 100, consumers: { follow } },
  'price at 100 a second, alone': { rate: 100, consumers: {} },
  'price at 100 a second, pushed': { rate: 100, consumers: { push } },
  'price at 10 a second, pushed': { rate: 10, consumers: { push } },
  ...Object.fromEntries(
    [25, 100, 300].flatMap((readUnits) =>
      Object.entries({ push, work }).map(([name, consumer]) => [
        `a backlog on ${readUnits} read units, ${name}`,
        { ...BACKLOG, readUnits, isQueue: true, consumers: { [name]: consumer } },
      ]),
    ),
  ),
};

export const LIVE_ROWS = Object.fromEntries(
  Object.entries(LOADS).map(([name, load]) => [
    `live: ${name}`,
    ({ seed: first }) =>
      worstOfSeeds({ first, isHigherBetter: (figure) => figure.endsWith('events/s') }, (seed) =>
        measureLive(shortenToBound({ seconds: SECONDS, ...load, seed })),
      ),
  ]),
);
