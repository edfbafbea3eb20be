/** Publishes with idempotency keys or deduplication values that arrive at random, each on an instance of its own. */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { KEYS_PER_REQUEST_MAX } from '../../../lib/core/log/idempotency.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { batchWith, DIGEST } from '../../support/batches.ts';
import { sendAtRandom } from './arrivals.ts';
import { createFleet } from './fleet.ts';

const SECONDS = 20;
const IMPORTED = 20_000;
/** A repeat is of one of this many latest ids, so that every cache still has it. */
const REPEAT_DISTANCE = 40;

const PROTECTIONS = {
  'an idempotency key': 'key',
  'a cache of 128': 128,
  'a cache of 100,000': 100_000,
};

/** Each row reports the worst of its runs. */
export const DEDUPLICATED_ROWS = {
  ...Object.fromEntries(
    Object.entries(PROTECTIONS).flatMap(([name, protection]) => [
      [
        `functions: 10 to 300 publishes/s with ${name}`,
        ({ seed }) => measureRange({ seed, protection }, [10, 60, 150, 300]),
      ],
      [
        `functions: 700 publishes/s offered with ${name}`,
        ({ seed }) => measureRange({ seed, protection }, [700]),
      ],
    ]),
  ),
  'functions: 100 delayed publishes/s with an idempotency key': ({ seed }) =>
    measureArrivals({ seed, protection: 'key', rate: 100, delayMs: 3_600_000 }),
  'functions: import of 20,000 keyed messages beside 50 single ones/s': measureImport,
};

async function measureRange(load, rates) {
  const runs = [];
  for (const rate of rates)
    for (const [kind, bytes] of [
      ['stream', 256],
      ['stream', 2_048],
      ['queue', 256],
      ['queue', 2_048],
    ]) {
      const protectedRun = await measureArrivals({ ...load, rate, kind, bytes });
      const plain = await measureArrivals({ ...load, rate, kind, bytes, protection: undefined });
      runs.push({ ...protectedRun, extraUnits: protectedRun.units - plain.units });
    }
  const worst = (name) => Math.max(...runs.map((run) => run[name]));
  return {
    ...(rates.length === 1 && { 'stored/s': Math.min(...runs.map(({ perSecond }) => perSecond)) }),
    'p99 ms': worst('p99'),
    failed: worst('failed'),
    'slowest failure ms': worst('failureMs'),
    doubled: worst('doubled'),
    'extra write units/stored': worst('extraUnits'),
  };
}

/** A stream or queue, and a function that publishes ids to it on an idle or new instance. */
async function prepare({ seed, protection, kind = 'stream', bytes = 256, delayMs }) {
  const fleet = createFleet(seed);
  const deduplication = { header: 'id', cache_size: protection, cache_ttl: null };
  const settings = typeof protection === 'number' ? { deduplication } : {};
  await fleet.run(
    kind === 'queue'
      ? declareQueue(fleet.setUp, 's', { principal: ANYONE, settings })
      : declareStream(fleet.setUp, 's', settings),
  );
  const body = 'x'.repeat(bytes);
  const delay = { kind: 'after', ms: delayMs };
  const idle = [];
  async function publish(ids) {
    const instance = idle.pop() ?? fleet.instance(fleet.connect());
    const keys = ids.map((key, index) => ({ index, key, digest: DIGEST }));
    const request = {
      batch: batchWith(...ids.map((id) => [body, { id }])),
      ...(delayMs && { delayed: ids.map((_, index) => ({ index, field: 'delay_ms', delay })) }),
      ...(protection === 'key' && { idempotency: { kind: 'messages', keys } }),
    };
    const beganMs = fleet.clock.elapsedMs();
    try {
      const { stored, start, held } = await (kind === 'queue'
        ? publishToQueue(instance, { ...request, queue: 's', principal: ANYONE })
        : publishMessages(instance, { ...request, stream: 's', create: false }));
      return { ids, stored: stored + held.length, start, ms: fleet.clock.elapsedMs() - beganMs };
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      return { ids, stored: 0, isFailed: true, ms: fleet.clock.elapsedMs() - beganMs };
    } finally {
      idle.push(instance);
    }
  }
  return { fleet, publish };
}

/** A tenth of the publishes are repeats. */
export async function measureArrivals(load) {
  const { fleet, publish } = await prepare(load);
  const { rate, seed, seconds = SECONDS, protection } = load;
  const results = await fleet.run(
    sendAtRandom(fleet, { rate, seconds, seed }, (index, random) => {
      const isRepeat = index > REPEAT_DISTANCE && random() < 0.1;
      return publish([`${isRepeat ? index - 1 - Math.floor(random() * REPEAT_DISTANCE) : index}`]);
    }),
  );
  const stored = results.filter((one) => one.stored > 0);
  // A cache forgets a value after that many others, which one slow upload can take.
  const reach = typeof protection === 'number' ? protection : Number.POSITIVE_INFINITY;
  const isClose = ([one, other]) =>
    other !== undefined && Math.abs(one.start - other.start) <= reach;
  const doubled = [...Map.groupBy(stored, ({ ids }) => ids[0]).values()].filter(isClose).length;
  // DynamoDB deletes a key for free. A value that is still cached will cost a deletion.
  const laterDeletions = protection > 128 ? Math.min(stored.length, protection) : 0;
  return {
    ...latencies(results),
    doubled,
    perSecond: stored.length / (fleet.clock.elapsedMs() / 1_000),
    units: (fleet.totals.write + laterDeletions) / stored.length,
    readUnits: fleet.totals.read / stored.length,
  };
}

function latencies(results) {
  const failed = results.filter(({ isFailed }) => isFailed);
  const times = results.flatMap(({ isFailed, ms }) => (isFailed ? [] : ms)).sort((a, b) => a - b);
  return {
    p50: times[times.length >> 1],
    p99: times[Math.floor(times.length * 0.99)],
    failed: failed.length,
    failureMs: Math.max(0, ...failed.map(({ ms }) => ms)),
  };
}

/** Sends full batches one after another, as `publisher()` does. */
export async function measureImport({ seed, rate = 50 }) {
  const { fleet, publish } = await prepare({ seed, protection: 'key' });
  const runImport = async () => {
    for (let first = 0; first < IMPORTED;) {
      const ids = Array.from({ length: KEYS_PER_REQUEST_MAX }, (_, at) => `row ${first + at}`);
      if (!(await publish(ids)).isFailed) first += ids.length;
    }
    return fleet.clock.elapsedMs();
  };
  const singles = sendAtRandom(fleet, { rate, seconds: 60, seed }, (index) =>
    publish([`${index}`]),
  );
  const [importMs, results] = await fleet.run(Promise.all([runImport(), singles]));
  const { p99, failed } = latencies(results);
  return { 'imported/s': IMPORTED / (importMs / 1_000), 'p99 ms': p99, failed };
}
