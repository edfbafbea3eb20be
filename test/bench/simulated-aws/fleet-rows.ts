/** Rows for separate function instances, each serving one request at a time. They run in virtual time, so load on the machine does not affect them. */

import { computingMs } from '../../../lib/cli/cost/function-cpu.ts';
import { AWS_PRICES } from '../../../lib/cli/cost/prices.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { parseSettings } from '../../../lib/core/log/parse-settings.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { redriveQueue } from '../../../lib/services/dead-letters/redrive-queue.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { describeGroup } from '../../../lib/services/groups/describe-group.ts';
import { listDeliveries } from '../../../lib/services/groups/list-deliveries.ts';
import { declareSuperGroup } from '../../../lib/services/groups/partitioned/partition-groups.ts';
import { receiveFromPartitions } from '../../../lib/services/groups/partitioned/receive-from-partitions.ts';
import { settleInPartition } from '../../../lib/services/groups/partitioned/settle-in-partition.ts';
import { receiveClaim } from '../../../lib/services/groups/receive/receive-claim.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { receiveFromQueue, settleInQueue } from '../../../lib/services/queues/consume-queue.ts';
import { enforceQueue } from '../../../lib/services/queues/enforce-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { declareSuperStream } from '../../../lib/services/super-streams/super-streams.ts';
import { isReplacementRecordName } from '../../../lib/stores/format/object-key.ts';
import { batchOf, batchWith } from '../../support/batches.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { SMALL } from '../messages.ts';
import { measureFleetTrace } from '../rows/trace.ts';
import { createFleet } from './fleet.ts';

const GROUP = { stream: 's', group: 'g' };
const NEVER = new AbortController().signal;

export const FLEET_ROWS = {
  'functions: publishes to one stream, 64 instances': (options) =>
    measurePublishers({ ...options, count: 64 }, () => ({})),
  'functions: publishes to one stream, 64 named publishers': (options) =>
    measurePublishers({ ...options, count: 64 }, (index, round) => ({
      publisher: { name: `publisher-${index}`, ids: [round] },
    })),
  'functions: deduplicated publishes, 32 instances': (options) =>
    measurePublishers(
      { ...options, count: 32, settings: { deduplication: {} } },
      (index, round) => ({
        batch: batchWith(['event', { 'x-deduplication-header': `${index} ${round}` }]),
      }),
    ),
  ...Object.fromEntries(
    [1, 8, 64].map((count) => [
      `functions: receive + ack of one message, ${count} instances`,
      (options) => measureWorkers(options, count),
    ]),
  ),
  ...Object.fromEntries(
    ['standard', 'express'].map((name) => [
      `functions: ${name} publishes of 256 B, 4 instances`,
      (options) => measureStorageClass(options, name),
    ]),
  ),
  ...Object.fromEntries(
    [1, 100].map((max) => [
      `functions: priority queue, claims of ${max}, 32 instances`,
      (options) => measurePriorities(options, max),
    ]),
  ),
  'functions: 2 000 workers hold one message each': measureHolders,
  'functions: receive + ack from 100 partitions with a backlog': measurePartitions,
  ...outageRows(1_000, 10_000),
};

/** Preparing these takes several minutes, so a quick run leaves them out. */
export const LONG_FLEET_ROWS = {
  ...outageRows(100_000),
  'functions: trace one key among 1,000,000 packed messages': measureFleetTrace,
  'functions: 5,000 dead letters return to a group with 16 busy workers': measureReturns,
};

function outageRows(...sizes) {
  return Object.fromEntries(
    sizes.map((rows) => [
      `functions: units with ${rows} waiting and as many dead rows`,
      (options) => measureOutage(options, rows),
    ]),
  );
}

/** Repeats `operation` on each instance, and measures the second half of the run. */
export async function measureLoad(fleet, { count, seconds }, operation) {
  const { clock } = fleet;
  const startMs = clock.elapsedMs() + 1_000 * seconds;
  const [latencies, errors] = [[], []];
  clock.alarm(1_000 * seconds, () => {
    fleet.takeUsage();
    latencies.length = 0;
  });
  const loop = async (instance, index) => {
    for (let round = 0; clock.elapsedMs() < startMs + 1_000 * seconds; round++) {
      const beganMs = clock.elapsedMs();
      await operation(instance, index, round).then(
        () => latencies.push(clock.elapsedMs() - beganMs),
        (error) => {
          if (error.code !== 'unavailable' && !(error instanceof StoreError)) throw error;
          errors.push(error);
        },
      );
    }
  };
  const loops = Promise.all(
    Array.from({ length: count }, (_, index) => loop(fleet.instance(), index)),
  );
  await fleet.run(Promise.race([loops, fleet.sleep(2_000 * seconds)]));
  const [usage, done] = [fleet.takeUsage(), Math.max(latencies.length, 1)];
  await fleet.run(loops);
  latencies.sort((a, b) => a - b);
  return {
    'operations/s': done / seconds,
    'p50 ms': latencies[latencies.length >> 1],
    'p99 ms': latencies[Math.floor(latencies.length * 0.99)],
    'write units': usage.write / done,
    'read units': usage.read / done,
    'busiest partition, write units/s': Math.max(0, ...usage.byPartition.values()) / seconds,
    throttled: usage.throttled,
    failed: errors.length,
  };
}

export async function fleetWithBacklog(seed, messages, settings = {}) {
  const fleet = createFleet(seed);
  const batch = batchOf(...Array.from({ length: 1_000 }, () => 'work'));
  for (let at = 0; at < messages; at += 1_000)
    await publishMessages(fleet.setUp, { stream: 's', batch, create: true });
  await declareGroup(fleet.setUp, GROUP, {
    principal: ANYONE,
    settings: groupSettings(settings),
    start: { position: { kind: 'first' }, from: 'first' },
  });
  return fleet;
}

export async function receiveAs(instance, member, request = {}) {
  const defaults = {
    ...GROUP,
    member,
    max: 1,
    bytesMax: 1 << 20,
    waitMs: 0,
    takeTurn: async () => {},
  };
  return (await receiveClaim(instance, { ...defaults, ...request }, NEVER)).delivered;
}

export function settleAll(instance, { token }, request = {}) {
  return settleClaim(instance, GROUP, { claim: token, selection: { kind: 'all' }, ...request });
}

async function measureWorkers({ seed, seconds }, count) {
  const fleet = await fleetWithBacklog(seed, 40_000 * seconds);
  return await measureLoad(fleet, { count, seconds }, async (instance, index, round) =>
    settleAll(instance, await receiveAs(instance, `worker-${index}`, { requestId: `${round}` })),
  );
}

/** An indexed backlog in which five priorities alternate. Each operation is a receive and its ack. */
async function measurePriorities({ seed, seconds }, max: number) {
  const fleet = createFleet(seed);
  await declareQueue(fleet.setUp, 'q', { principal: ANYONE, settings: { max_priority: 5 } });
  const records = Array.from({ length: 1_000 }, (_, at) => ({
    body: SMALL,
    contentType: 'text/plain; charset=utf-8',
    properties: Buffer.from(`{"priority":${at % 5}}`),
  }));
  const batch = encodeBatch(records, true);
  for (let at = 0; at < 10 + max; at++)
    await publishToQueue(fleet.setUp, { queue: 'q', principal: ANYONE, batch });
  await enforceQueue(fleet.setUp, 'q', 'all');
  const request = { queue: 'q', max, bytesMax: 1 << 20, waitMs: 0, takeTurn: async () => {} };
  return await measureLoad(fleet, { count: 32, seconds }, async (instance, index) => {
    const member = `worker-${index}`;
    const { delivered } = await receiveFromQueue(instance, { ...request, member }, NEVER);
    await settleInQueue(instance, 'q', { claim: delivered.token, selection: { kind: 'all' } });
  });
}

async function measureHolders({ seed }) {
  const fleet = await fleetWithBacklog(seed, 10_000, { lease: '10m' });
  let started = 0;
  const serve = async (instance) => {
    while (started < 2_000) await receiveAs(instance, `worker-${started++}`);
  };
  await fleet.run(Promise.all(Array.from({ length: 64 }, () => serve(fleet.instance()))));
  const { inflight } = await describeGroup(fleet.setUp, GROUP);
  return {
    'in flight': inflight,
    seconds: fleet.clock.elapsedMs() / 1_000,
    'write units': fleet.takeUsage().write / inflight,
  };
}

/** Read and write units together, each on a new instance. */
export async function measureOutage({ seed }, rows) {
  const fleet = await fleetWithBacklog(seed, 2 * rows + 1);
  const rejections = [
    { kind: 'delayed', delayMs: 3_600_000, reason: 'unreachable' },
    { kind: 'terminal', reason: 'invalid' },
  ];
  for (let at = 0; at < 2 * rows; at++)
    await settleAll(fleet.setUp, await receiveAs(fleet.setUp, 'worker'), {
      rejection: rejections[at % 2],
    });
  const figures = {};
  const measure = async (name, operation) => {
    const result = await fleet.run(operation(fleet.instance()));
    const { read, write } = fleet.takeUsage();
    figures[name] = read + write;
    return result;
  };
  const given = await measure('receive', (instance) => receiveAs(instance, 'worker'));
  await measure('nack', (instance) => settleAll(instance, given, { rejection: rejections[0] }));
  await measure('describe', (instance) => describeGroup(instance, GROUP));
  await measure('list', (instance) => listDeliveries(instance, GROUP, { from: 0, limit: 10 }));
  return figures;
}

export async function measurePartitions({ seed, seconds }) {
  const fleet = createFleet(seed);
  const reference = { superStream: 'p', group: 'g' };
  await declareSuperStream(fleet.setUp, 'p', {
    principal: ANYONE,
    requested: { layout: { partitions: 100 }, settings: {} },
  });
  await declareSuperGroup(fleet.setUp, reference, {
    principal: ANYONE,
    start: { position: { kind: 'first' }, from: 'first' },
  });
  for (let at = 0; at < 100; at++)
    await publishMessages(fleet.setUp, {
      stream: `p-${at}`,
      batch: batchOf(...Array(50).fill('work')),
    });
  const request = {
    ...reference,
    member: 'worker',
    max: 1,
    bytesMax: 1 << 20,
    waitMs: 0,
    takeTurn: async () => {},
  };
  // Long enough to have met every partition before the measurement.
  return await measureLoad(
    fleet,
    { count: 1, seconds: 4 * seconds },
    async (instance, _, round) => {
      const { delivered } = await receiveFromPartitions(
        instance,
        { ...request, requestId: `${round}` },
        NEVER,
      );
      await settleInPartition(instance, reference, {
        claim: delivered.token,
        selection: { kind: 'all' },
      });
    },
  );
}

async function measurePublishers({ seed, settings = {}, ...load }, requestOf) {
  const fleet = createFleet(seed);
  await declareStream(fleet.setUp, 's', parseSettings(settings).settings);
  return await measureLoad(fleet, load, (instance, index, round) =>
    publishMessages(instance, { stream: 's', batch: batchOf('event'), ...requestOf(index, round) }),
  );
}

/** The price covers requests and 1 GiB of function time until the messages are packed and their chunks deleted. */
async function measureStorageClass({ seed, seconds }, storage_class) {
  const fleet = createFleet(seed);
  const { clock, totals, objects } = fleet;
  await declareStream(fleet.setUp, 's', { storage_class, segment_max_age: 3_600_000 });
  let [publishes, billedMs] = [0, 0];
  const billed = async (work) => {
    const startMs = clock.elapsedMs();
    const result = await work;
    billedMs += clock.elapsedMs() - startMs + computingMs(0, 1_024);
    return result;
  };
  const publish = (instance) => {
    publishes++;
    return billed(publishMessages(instance, { stream: 's', batch: batchOf(SMALL) }));
  };
  const figures = await measureLoad(fleet, { count: 4, seconds }, publish);
  for (let pass = 0; pass < 3; pass++) {
    await fleet.run(fleet.sleep(3 * 3_600_000));
    const { failed } = await fleet.run(billed(fleet.maintenance().run(NEVER)));
    figures.failed += failed;
    // Closes the segment, so that the next passes pack it.
    if (pass === 0) await fleet.run(publish(fleet.instance()));
  }
  const { put, list, get } = objects.calls;
  const usd =
    (put + list) * AWS_PRICES.s3Put +
    get * AWS_PRICES.s3Get +
    totals.write * AWS_PRICES.writeUnit +
    totals.read * AWS_PRICES.readUnit +
    publishes * AWS_PRICES.lambdaRequest +
    (billedMs / 1_000) * AWS_PRICES.lambdaGibSecond;
  return {
    ...figures,
    'cents a million': (1e8 * usd) / publishes,
    'objects left': objects.names().filter((name) => !isReplacementRecordName(name)).length,
  };
}

async function measureReturns({ seed }) {
  const fleet = createFleet(seed);
  const { setUp, clock } = fleet;
  const principal = ANYONE;
  const settings = groupSettings({ dead_letter_exchange: '', dead_letter_routing_key: 'dead' });
  await declareQueue(setUp, 'dead', { principal, settings: {} });
  await declareStream(setUp, 's', {});
  await declareGroup(setUp, GROUP, { principal, settings, start: { position: { kind: 'first' } } });
  const settle = async (instance, max, rejection) => {
    const request = { ...GROUP, max, bytesMax: 1 << 20, waitMs: 0, takeTurn: async () => {} };
    const { delivered } = await receiveClaim(instance, request, NEVER);
    if (delivered)
      await settleClaim(instance, GROUP, {
        claim: delivered.token,
        selection: { kind: 'all' },
        rejection,
      });
  };
  const batch = batchOf(...Array(1_000).fill('event'));
  for (let at = 0; at < 50; at++) await publishMessages(setUp, { stream: 's', batch });
  for (let at = 0; at < 5; at++)
    await fleet.run(settle(setUp, 1_000, { kind: 'terminal', reason: '' }));
  const figures = { redriven: 0, requests: 0 };
  const workers = Array.from({ length: 16 }, async () => {
    for (const instance = fleet.instance(); !figures.seconds;) await settle(instance, 1);
  });
  await fleet.run(fleet.sleep(1_000));
  const startMs = clock.elapsedMs();
  for (let step = {}; figures.requests === 0 || step.cursor; figures.requests++) {
    step = await fleet.run(
      redriveQueue(fleet.instance(), 'dead', { principal, groups: true, cursor: step.cursor }),
    );
    figures.redriven += step.redriven;
  }
  figures.seconds = (clock.elapsedMs() - startMs) / 1_000;
  await fleet.run(Promise.all(workers));
  return figures;
}
