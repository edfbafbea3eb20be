/** Loads at and beyond the ceilings of docs/capacity.md, their remedies, and a whole stage. Each row has one seed. */
import { CEILINGS } from '../../../lib/cli/cost/ceilings.ts';
import { BENCH_SIZE } from './bench-size.ts';
import { type LiveLoad, measureLive } from './live-load.ts';
import { shortenToBound, slowToBound } from './publish-bound.ts';
import { measureReminders } from './reminder-load.ts';
import { measureSteady, STEADY_SECONDS } from './steady-load.ts';
import { faultsOf } from './steady-verdict.ts';
import { measureStreamOverload } from './stream-overload.ts';

/** The rate is of single events. Its full load exceeds the bound on publishes. */
const WHOLE_STAGE = { rate: 60, seconds: STEADY_SECONDS };
const REMINDERS = { perDay: 1_000_000, cancelledPercent: 33, seconds: 900 * BENCH_SIZE };
const DEFAULTS = { seconds: 30, consumers: {}, settlingMs: 240_000 };
const push = { kind: 'push' };
const follow = { kind: 'follow' };
const work = { kind: 'work' };
const byKey = { ...push, ordering: 'key' };
const large = { ...push, options: { batchSize: 100 } };
const EXPRESS = { autoExpress: 'all' };
const WHOLE_CORE = { pushMemoryMb: 1_769 };

const inBatches = (events: number) => ({ rate: events / 100, batch: 100 });
const mebibytes = (mib: number) => ({ rate: 16 * mib, batch: 16, bytes: 4_096 });

const LOADS: Record<string, Partial<LiveLoad>> = {
  'batches with one idempotency key each': {
    ...inBatches(10_000),
    seconds: 15,
    hasIdempotencyKeys: true,
  },
  'an idempotency key for each message': {
    ...inBatches(CEILINGS.checkedMessages),
    hasIdempotencyKeys: true,
    idempotencyKeys: 100,
    seconds: 180 * BENCH_SIZE,
  },
  'stream order in calls of 10': {
    rate: CEILINGS.streamOrderPush,
    consumers: { push: { ...push, ordering: 'stream' } },
  },
  'three targets': {
    rate: CEILINGS.threeTargets,
    seconds: 90,
    consumers: { first: push, second: push, third: push },
  },
  'push without derived bundles': {
    rate: 60 * CEILINGS.pushedMib,
    bytes: 17_000,
    consumers: { push },
  },
  'push of batches': { ...inBatches(CEILINGS.batchedPush), consumers: { large } },
  'push of batches on a whole core': {
    ...inBatches(CEILINGS.targetMessages),
    consumers: { large },
    stage: WHOLE_CORE,
  },
  'push of large events': { ...mebibytes(CEILINGS.pushedMib), consumers: { large } },
  'push of large events on a whole core': {
    ...mebibytes(7),
    consumers: { large },
    stage: WHOLE_CORE,
  },
  'a follower of large events': { ...mebibytes(CEILINGS.followedMib), consumers: { follow } },
  'four workers': {
    ...inBatches(4 * CEILINGS.workerMessages),
    isQueue: true,
    consumers: { work: { ...work, workers: 4 } },
  },
  'two projections of 500 events': {
    rate: 500,
    seconds: 100,
    hasIdempotencyKeys: true,
    partitions: 3,
    consumers: { first: byKey, second: byKey },
    stage: { ...EXPRESS, pushMemoryMb: 1_024 },
  },
};

/** By rate. */
const COMPARED_SECONDS = { 1: 1_840, 10: 640, 40: 400, 60: 280, 100: 220, 500: 60 };
const WAYS = {
  'the default': {},
  'auto_express: all': { stage: EXPRESS },
  'two servers': { hasServers: true },
};

const OVERLOADS = {
  'plain publishes': { rate: 600, peak: 2_000 },
  'plain publishes at the ceiling': { rate: CEILINGS.streamPublishes, peak: 1_000 },
  'idempotency keys': { rate: 250, peak: 600, hasIdempotencyKeys: true },
};

function* rows() {
  const live =
    (load) =>
    ({ seed }) =>
      measureLive(shortenToBound({ ...DEFAULTS, ...load, seed }));
  for (const [name, load] of Object.entries(LOADS)) yield [`capacity: ${name}`, live(load)];
  for (const [rate, seconds] of Object.entries(COMPARED_SECONDS))
    for (const [name, way] of Object.entries(WAYS))
      yield [
        `three ways: ${rate} a second, ${name}`,
        live({ ...way, rate: Number(rate), seconds }),
      ];
  for (const [name, load] of Object.entries(OVERLOADS))
    yield [
      `capacity: after an overload, ${name}`,
      ({ seed }) => measureStreamOverload({ ...load, seed }),
    ];
  for (const [name, hasKeys] of Object.entries({ with: true, without: false }))
    yield [
      `reminders: a million a day, ${name} idempotency keys`,
      ({ seed }) => measureReminders({ ...REMINDERS, hasKeys, seed }),
    ];
  yield [
    'reminders: a million a day, as schedules',
    ({ seed }) => measureReminders({ ...REMINDERS, asSchedules: true, seed }),
  ];
  yield ['a whole stage in a steady state', measureWholeStage];
}

async function measureWholeStage({ seed }) {
  const { rate } = slowToBound(WHOLE_STAGE);
  const figures = await measureSteady({ seed, rate });
  const faults = faultsOf(figures);
  if (faults.length > 0) throw new Error(`${faults.join('; ')}: ${JSON.stringify(figures)}`);
  return { 'single events/s': rate, ...figures };
}

export const CAPACITY_ROWS = Object.fromEntries(rows());
