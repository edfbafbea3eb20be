/** The estimate for batches of keyed events, against the requests and the compute that the fleet model counts. */
import { expect, test } from 'vitest';
import { capacityWarnings } from '../../../lib/cli/cost/ceilings.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { type Consumer, measureLive } from '../../bench/simulated-aws/live-load.ts';
import { estimatedDollarsPerHour } from '../../bench/simulated-aws/live-stage.ts';
import { fullTest } from '../../support/full-test.ts';

const EVENT_BYTES = 570;
const PUSH_MEMORY_MB = 1_769;
const ERROR_MAX = 0.15;
/** A consumer with more lag at p99 is behind. */
const LAG_MS_MAX = 3_000;
const TIMEOUT_MS = 600_000;

interface Load {
  /** Events a second. */
  readonly rate: number;
  readonly batch: number;
  readonly partitions?: number;
  readonly consumer?: Consumer;
}

const work = (workers: number, ordering?: 'key'): Consumer => ({ kind: 'work', workers, ordering });
const push = (ordering?: 'key', batchSize?: number): Consumer => ({
  kind: 'push',
  ordering,
  options: { batchSize },
});

const LARGE = { rate: 5_000, batch: 500 };
const QUICK_LOADS: Record<string, Load> = {
  'two workers in key order on four partitions': {
    rate: 500,
    batch: 100,
    partitions: 4,
    consumer: work(2, 'key'),
  },
  'push in key order': { rate: 400, batch: 100, consumer: push('key') },
};
const FULL_LOADS: Record<string, Load> = {
  'one stream': LARGE,
  '16 partitions': { ...LARGE, partitions: 16 },
  'a follower of four partitions': { ...LARGE, partitions: 4, consumer: { kind: 'follow' } },
  'two workers': { ...LARGE, consumer: work(2) },
  'two workers in key order': { ...LARGE, consumer: work(2, 'key') },
  'four workers in key order': { rate: 1_000, batch: 100, consumer: work(4, 'key') },
  'push in growing calls': { ...LARGE, consumer: push() },
  'push in key order, in growing calls': { ...LARGE, consumer: push('key') },
  'push in key order, in calls of 500': { ...LARGE, consumer: push('key', 500) },
  'push in key order from four partitions': {
    rate: 1_000,
    batch: 100,
    partitions: 4,
    consumer: push('key'),
  },
};
const OVERLOADS: Record<string, Load> = {
  'two workers in key order, with small batches': {
    rate: 1_500,
    batch: 15,
    consumer: work(2, 'key'),
  },
  'push in key order, in calls of 100': { rate: 4_400, batch: 500, consumer: push('key', 100) },
};

function measure({ rate, batch, partitions, consumer }: Load) {
  return measureLive({
    seed: 1,
    seconds: 10,
    rate: rate / batch,
    batch,
    bytes: EVENT_BYTES,
    partitions,
    isDivided: partitions !== undefined,
    consumers: consumer ? { consumer } : {},
    stage: { pushMemoryMb: PUSH_MEMORY_MB },
  });
}

function consumerFlags({ kind, workers, ordering, options }: Consumer): object {
  const order = ordering && { ordering };
  if (kind === 'follow') return { readers: '1', 'read-every': '250ms' };
  if (kind === 'work') return { workers: `${workers}`, ...order };
  const size = options.batchSize && { 'push-batch': `${options.batchSize}` };
  return { readers: '1', push: true, 'push-memory': `${PUSH_MEMORY_MB}`, ...size, ...order };
}

function flagsOf({ rate, batch, partitions = 1, consumer }: Load): object {
  return {
    'messages-per-second': rate.toFixed(3),
    size: `${EVENT_BYTES}`,
    batch: `${batch}`,
    partitions: `${partitions}`,
    readers: '0',
    publishers: '0',
    // The run ends before any packing, and such a stream has none.
    retention: '1h',
    ...(consumer && consumerFlags(consumer)),
  };
}

async function expectAgreement(load: Load): Promise<void> {
  const figures = await measure(load);
  const rate = figures['publishes/s'] * load.batch;
  const modelled = (figures['dollars/million'] * rate * 3_600) / 1e6;
  const ratio = estimatedDollarsPerHour(flagsOf({ ...load, rate })) / modelled;

  expect(figures).toMatchObject({ 'refused publishes': 0, 'logged errors': 0 });
  expect(figures['consumer: p99 ms'] ?? 0).toBeLessThan(LAG_MS_MAX);
  expect(Math.abs(ratio - 1), `ratio ${ratio}`).toBeLessThan(ERROR_MAX);
}

async function expectWarning(load: Load): Promise<void> {
  const figures = await measure(load);

  expect(figures['consumer: p99 ms']).toBeGreaterThan(LAG_MS_MAX);
  expect(capacityWarnings(parseWorkload(flagsOf(load)).workload)).not.toEqual([]);
}

for (const [name, load] of Object.entries(QUICK_LOADS))
  test(`the price of ${name} agrees with the model`, () => expectAgreement(load), TIMEOUT_MS);

for (const [name, load] of Object.entries(FULL_LOADS))
  fullTest(`the price of ${name} agrees with the model`, () => expectAgreement(load), TIMEOUT_MS);

for (const [name, load] of Object.entries(OVERLOADS))
  fullTest(
    `a load that falls behind gets a warning: ${name}`,
    () => expectWarning(load),
    TIMEOUT_MS,
  );
