/** Capacity limits of streams, consumers and stages, and warnings for workloads that exceed them. */

import { KEYS_PER_REQUEST_MAX } from '../../core/log/idempotency.ts';
import { TARGETS_PER_STREAM_MAX } from '../../core/push/parse-target.ts';
import {
  assistantsWithin,
  WRITE_UNITS_PER_ASSISTANT,
} from '../../stores/aws/segments/assistant-capacity.ts';
import { formsBulks, releasedWorkload } from './delayed-usage.ts';
import { elapsedMs } from './function-cpu.ts';
import { publishWriteUnits } from './operation-units.ts';
import { concurrencyOf, deferringRateMax, PUSH_MEMORY_MB } from './push-usage.ts';
import { flushMinutes, isExpress, isPacked, provisionedWriteUnits } from './varve-bill.ts';
import { copiesOf, dividedWorkload, publishRate } from './volume.ts';
import { workerUsage } from './worker-usage.ts';
import { PUSH_BATCH_MAX, type Workload } from './workload.ts';

/** Rates are per second. A test compares each figure with its row in the manual. */
export const CEILINGS = {
  streamPublishes: 750,
  checkedPublishes: 300,
  namedPublishes: 300,
  checkedMessages: 1_400,
  streamMib: 18,
  /** Messages for one target with the default settings, by its ordering. */
  unorderedPush: 750,
  keyOrderPush: 450,
  streamOrderPush: 65,
  /** With calls of 100 and a whole core. */
  targetMessages: 6_300,
  /** For one runner with the default memory. */
  threeTargets: 350,
  batchedPush: 4_200,
  pushedMib: 4,
  followedMessages: 160_000,
  followedMib: 20,
  workerMessages: 750,
  queueMessages: 3_000,
  stagePublishes: 10_000,
  stageMib: 500,
  expressPublishes: 8_000,
  expressStreams: 10_000,
  queues: 1_000,
  busyPushedStreams: 300,
  quietPushedPublishes: 500,
} as const;

/** Rates are per second. */
export const DELAYED_CEILINGS = {
  streamSingles: 300,
  streamKeyedPublishes: 100,
  stageSingles: 1_000,
  streamBulkMessages: 5_000,
  stageBulkMessages: 10_000,
  stageCancellations: 300,
} as const;

/** For the workers of a group, a second. These rates were sustained in the fleet model. */
const WORKER_CEILINGS = {
  /** For each worker that adds capacity. */
  messages: 5_000,
  mib: 3,
  publishes: 330,
  /** For a partition that several workers share in key order. */
  keyOrderPublishes: 25,
} as const;

/** More workers of one partition were not measured. */
const UNORDERED_WORKERS_MAX = 4;
/** Beyond this share of claims that defer messages, conflicts cause further ones, and runs of the model differ widely. */
const DEFERRING_SHARE_MAX = 0.55;
/** The target for which the ceilings of push were measured. */
const MEASURED_TARGET = { batchSize: 10, handlerMs: 100 };
/** At this many publishes a second, a stream's runner hardly sleeps. */
const BUSY_STREAM_RATE = 10;
/** The built function takes more CPU time than the model's, so it needs this memory above this many publishes, counted for each target. */
const BUILT_RUNNER = { deliveries: 300, memoryMb: 1_024 };
const MIB = 1024 * 1024;
const PARTITIONS =
  'use more partitions of a super stream (--partitions), or more queues (--streams)';
const BATCHES = 'publish in larger batches (--batch)';
const BULKS = 'publish in batches of 100 or more (--batch)';
const LARGER_CALLS = "raise the target's batch_size (--push-batch)";
const STAGES = 'use several stages';

interface Demand {
  readonly load: number;
  readonly ceiling: number;
  /** The unit of `load` and `ceiling`. */
  readonly unit: string;
  readonly remedy: string;
  /** True by default. */
  readonly applies?: boolean;
}

/** The exceeded ceilings, and what their figures and remedies leave out. */
export function capacityWarnings(requested: Workload): readonly string[] {
  const workload = dividedWorkload(requested);
  const { push, pushMemoryMb = PUSH_MEMORY_MB } = workload;
  const warnings = [...ceilingWarnings(requested)];
  const targets = push ? copiesOf(workload) : 0;
  if (targets > TARGETS_PER_STREAM_MAX) {
    warnings.unshift(
      `A stream takes at most ${TARGETS_PER_STREAM_MAX} push targets, and refuses the rest of these ${show(targets)}; divide them among more streams (--streams, --readers), or let one target call several handlers.`,
    );
  }
  const deliveries = targets * publishRate(releasedWorkload(workload));
  if (deliveries > BUILT_RUNNER.deliveries && pushMemoryMb < BUILT_RUNNER.memoryMb) {
    warnings.push(
      `The push function needs more CPU time than its modelled ceilings assume; for ${show(deliveries)} pushed publishes a second from one stream, set push_memory_mb (--push-memory) to ${BUILT_RUNNER.memoryMb} or more.`,
    );
  }
  if (push?.mayGrow && warnings.some((text) => text.includes(LARGER_CALLS)))
    warnings.push(
      'Without a batch_size, the calls to a fast handler() grow, and it may keep up. To check that, give a size that it finishes in a second (--push-batch), and its time (--handler).',
    );
  if (workerUsage(requested, isExpress(workload)).deferringShare > DEFERRING_SHARE_MAX)
    warnings.push(
      `Workers in key order hold each other's keys so often that they can fall behind, and cost several times this estimate; run fewer (--workers), or use more partitions (--partitions).`,
    );
  if (
    (push ?? workload.workers)?.ordering === 'stream' &&
    warnings.some((text) => text.includes(PARTITIONS))
  )
    warnings.push('There is no order across partitions: stream order holds only within each.');
  return warnings;
}

export function ceilingWarnings(requested: Workload): readonly string[] {
  const workload = dividedWorkload(requested);
  const released = releasedWorkload(workload);
  const demands = [
    ...(workload.delayed ? delayedDemands(workload) : []),
    ...streamDemands(workload),
    ...(workload.readers > 0 ? consumerDemands(released) : []),
    ...workerDemands(requested),
    ...stageDemands(released),
    ...provisionedDemands(requested),
  ];
  return demands
    .filter(({ applies = true, load, ceiling }) => applies && load > ceiling)
    .map(
      ({ load, ceiling, unit, remedy }) =>
        `${show(load)} ${unit} exceed the ceiling of ${show(ceiling)}; ${remedy}.`,
    );
}

function show(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: value < 100 ? 1 : 0 });
}

function messageRate({ messagesPerSecond, streams }: Workload): number {
  return messagesPerSecond / streams;
}

function mibRate(workload: Workload): number {
  return (messageRate(workload) * workload.messageBytes) / MIB;
}

function hasKeysOrValues({ idempotencyWindowMs, cacheSize }: Workload): boolean {
  return idempotencyWindowMs !== undefined || cacheSize !== undefined;
}

/** A shard has an item for each bulk, and for each message outside a bulk. */
function delayedDemands(workload: Workload): readonly Demand[] {
  const isBulk = formsBulks(workload);
  const items = isBulk ? publishRate(workload) : messageRate(workload);
  const itemUnit = `delayed ${isBulk ? 'publishes' : 'messages'} a second`;
  const { cancelledShare = 0 } = workload;
  // Cancellations within one batch compete with each other.
  const either = (batching: string, other: string): string =>
    cancelledShare > 0 ? other : `${batching}, or ${other}`;
  return [
    {
      load: items,
      ceiling: DELAYED_CEILINGS.streamSingles,
      unit: `${itemUnit} to one stream`,
      remedy: either(BULKS, PARTITIONS),
    },
    {
      applies: hasKeysOrValues(workload),
      load: publishRate(workload),
      ceiling: DELAYED_CEILINGS.streamKeyedPublishes,
      unit: 'delayed publishes a second to one stream with idempotency keys or deduplication values',
      remedy: either(BATCHES, PARTITIONS),
    },
    {
      load: items * workload.streams,
      ceiling: DELAYED_CEILINGS.stageSingles,
      unit: `${itemUnit} to the stage`,
      remedy: either(BULKS, STAGES),
    },
    {
      load: workload.messagesPerSecond * cancelledShare,
      ceiling: DELAYED_CEILINGS.stageCancellations,
      unit: 'cancellations a second in the stage',
      remedy: `let the handler ignore such messages, or ${STAGES}`,
    },
    {
      applies: isBulk,
      load: messageRate(workload),
      ceiling: DELAYED_CEILINGS.streamBulkMessages,
      unit: 'delayed messages a second to one stream',
      remedy: PARTITIONS,
    },
    {
      applies: isBulk,
      load: workload.messagesPerSecond,
      ceiling: DELAYED_CEILINGS.stageBulkMessages,
      unit: 'delayed messages a second to the stage',
      remedy: STAGES,
    },
  ];
}

function streamDemands(workload: Workload): readonly Demand[] {
  const isChecked = hasKeysOrValues(workload);
  const hasManyPublishers = publishWriteUnits(workload.publishers) > publishWriteUnits(0);
  const unchecked = hasManyPublishers
    ? {
        ceiling: CEILINGS.namedPublishes,
        unit: 'publishes a second to one stream by many named publishers',
      }
    : { ceiling: CEILINGS.streamPublishes, unit: 'publishes a second to one stream' };
  const checked = {
    ceiling: CEILINGS.checkedPublishes,
    unit: 'publishes a second to one stream with idempotency keys or deduplication values',
  };
  return [
    {
      applies: !workload.delayed,
      load: publishRate(workload),
      ...(isChecked ? checked : unchecked),
      remedy: `${BATCHES}${isChecked ? ' with one idempotency key for each request' : ''}, or ${PARTITIONS}`,
    },
    {
      applies: isChecked && workload.batch > 1,
      load: messageRate(workload),
      // Only full batches with idempotency keys were measured at the higher rate.
      ceiling:
        workload.batch < KEYS_PER_REQUEST_MAX || workload.cacheSize !== undefined
          ? CEILINGS.checkedPublishes
          : CEILINGS.checkedMessages,
      unit: 'idempotency keys or deduplication values a second on one stream',
      remedy: `use one idempotency key for each request, or ${PARTITIONS}`,
    },
    {
      applies: isPacked(workload),
      load: mibRate(workload),
      ceiling: CEILINGS.streamMib,
      unit: 'MiB a second to pack in one stream',
      remedy: PARTITIONS,
    },
  ];
}

function consumerDemands(workload: Workload): readonly Demand[] {
  const { push, queue, readers } = workload;
  const load = messageRate(workload);
  if (push) return [callDemand(workload, push), ...runnerDemands(workload)];
  if (queue) {
    const unit = 'messages a second for each worker';
    return [
      {
        load: load / readers,
        ceiling: CEILINGS.workerMessages,
        unit,
        remedy: 'run more workers (--readers)',
      },
      {
        load,
        ceiling: CEILINGS.queueMessages,
        unit: 'messages a second for the workers of one queue',
        remedy: 'higher rates were not measured, so use more queues (--streams)',
      },
    ];
  }
  return [
    {
      load,
      ceiling: CEILINGS.followedMessages,
      unit: 'messages a second for a follower',
      remedy: PARTITIONS,
    },
    {
      load: mibRate(workload),
      ceiling: CEILINGS.followedMib,
      unit: 'MiB a second for a follower',
      remedy: PARTITIONS,
    },
  ];
}

function workerDemands(requested: Workload): readonly Demand[] {
  const { workers, partitions = 1 } = requested;
  if (workers === undefined) return [];
  const { count, ordering = 'none' } = workers;
  const partition = dividedWorkload(requested);
  // In key order, workers take turns with the keys. Under any ordering, a partition gives no more than one worker takes.
  const working = ordering === 'key' ? Math.max(count / 2, 1) : count;
  const workingMax = partitions * (ordering === 'none' ? UNORDERED_WORKERS_MAX : 1);
  const ofGroup = (rate: number, ceiling: number, quantity: string): Demand => ({
    load: rate * partitions,
    ceiling: ceiling * Math.min(working, workingMax),
    unit: `${quantity} a second for the workers of one group`,
    remedy: working < workingMax ? 'run more workers (--workers)' : PARTITIONS,
  });
  return [
    ofGroup(messageRate(partition), WORKER_CEILINGS.messages, 'messages'),
    ofGroup(mibRate(partition), WORKER_CEILINGS.mib, 'MiB'),
    ofGroup(publishRate(partition), WORKER_CEILINGS.publishes, 'stored publishes'),
    {
      applies: ordering === 'key' && count > 1,
      load: publishRate(partition),
      ceiling: WORKER_CEILINGS.keyOrderPublishes,
      unit: 'publishes a second for several workers in key order',
      remedy: `${BATCHES}, or run one worker (--workers)`,
    },
  ];
}

/** A call takes its handler's time, and the same further time as those of the measured target. */
function callDemand(workload: Workload, push: NonNullable<Workload['push']>): Demand {
  const { batchSize, handlerMs, ordering = 'none' } = push;
  const measured = {
    none: CEILINGS.unorderedPush,
    key: CEILINGS.keyOrderPush,
    stream: CEILINGS.streamOrderPush,
  }[ordering];
  const concurrency = concurrencyOf(push);
  const measuredCallMs = (1_000 * MEASURED_TARGET.batchSize * concurrency) / measured;
  const slowdown = 1 + (handlerMs - MEASURED_TARGET.handlerMs) / measuredCallMs;
  const remedy = batchSize < PUSH_BATCH_MAX ? LARGER_CALLS : PARTITIONS;
  const byCalls = (measured * batchSize) / MEASURED_TARGET.batchSize / slowdown;
  return {
    load: messageRate(workload),
    ceiling: ordering === 'key' ? Math.min(byCalls, deferringRateMax(workload, push)) : byCalls,
    unit: `messages a second in calls of ${batchSize}`,
    remedy: concurrency > 1 ? `${remedy}, or raise concurrency if calls are slow` : remedy,
  };
}

/** The targets of a stream share the CPU time of one runner. */
function runnerDemands(workload: Workload): readonly Demand[] {
  const { pushMemoryMb = PUSH_MEMORY_MB } = workload;
  const targets = copiesOf(workload);
  const speed = elapsedMs(1, PUSH_MEMORY_MB) / elapsedMs(1, pushMemoryMb);
  const firstSeconds = 1 / CEILINGS.unorderedPush;
  const furtherSeconds = (1 / CEILINGS.threeTargets - firstSeconds) / 2;
  const hasWholeCore = elapsedMs(1, pushMemoryMb) === 1;
  const remedy = hasWholeCore
    ? PARTITIONS
    : `raise push_memory_mb (--push-memory) up to 1769, or ${PARTITIONS}`;
  const runner = `a second for a push runner of ${pushMemoryMb} MB`;
  return [
    {
      load: publishRate(workload),
      ceiling: Math.round(speed / (firstSeconds + (targets - 1) * furtherSeconds)),
      unit: `publishes ${runner}`,
      remedy,
    },
    {
      load: messageRate(workload),
      ceiling: CEILINGS.targetMessages,
      unit: 'messages a second for one target',
      remedy: PARTITIONS,
    },
    {
      load: targets * messageRate(workload),
      ceiling: speed * CEILINGS.batchedPush,
      unit: `deliveries ${runner}`,
      remedy,
    },
    {
      load: targets * mibRate(workload),
      ceiling: speed * CEILINGS.pushedMib,
      unit: `MiB ${runner}`,
      remedy,
    },
  ];
}

/** A run and each of its assistants pack about as much as one stream can, and the table's capacity limits their number. */
function provisionedDemands(requested: Workload): readonly Demand[] {
  const workload = dividedWorkload(requested);
  const writeUnits = provisionedWriteUnits(requested);
  if (writeUnits === undefined || !isPacked(workload)) return [];
  const load = workload.streams * mibRate(workload);
  const neededAssistants = Math.ceil(load / CEILINGS.streamMib) - 1;
  return [
    {
      // No assistant helps a single stream, whose own ceiling has a warning.
      applies: workload.streams > 1,
      load,
      ceiling: (assistantsWithin(writeUnits) + 1) * CEILINGS.streamMib,
      unit: `MiB a second to pack with ${show(writeUnits)} table_write_units`,
      remedy: `each instance of assist needs ${WRITE_UNITS_PER_ASSISTANT} of them, so set at least ${show(neededAssistants * WRITE_UNITS_PER_ASSISTANT)}, or leave the table on demand (no --provisioned)`,
    },
  ];
}

function stageDemands(workload: Workload): readonly Demand[] {
  const { streams, queue = false, push, readers } = workload;
  const publishes = streams * publishRate(workload);
  const activeEachMinute = Math.min(streams, 60 * publishes);
  const isPushed = push !== undefined && readers > 0;
  const isBusy = publishRate(workload) >= BUSY_STREAM_RATE;
  return [
    {
      load: publishes,
      ceiling: isExpress(workload) ? CEILINGS.expressPublishes : CEILINGS.stagePublishes,
      unit: 'publishes a second to the stage',
      remedy: `${BATCHES}, or ${STAGES}`,
    },
    {
      load: streams * mibRate(workload),
      ceiling: CEILINGS.stageMib,
      unit: 'MiB a second to the stage',
      remedy: STAGES,
    },
    {
      applies: isExpress(workload),
      load: Math.min(streams / flushMinutes(workload), activeEachMinute),
      ceiling: CEILINGS.expressStreams,
      unit: 'streams with an express publish each minute',
      remedy: 'use standard storage',
    },
    {
      applies: queue,
      load: activeEachMinute,
      ceiling: CEILINGS.queues,
      unit: 'queues in use',
      remedy: STAGES,
    },
    {
      applies: isPushed && isBusy,
      load: streams,
      ceiling: CEILINGS.busyPushedStreams,
      unit: 'busy streams with push targets',
      remedy: 'raise push_invocations',
    },
    {
      // A runner wakes less than once a second, so fewer streams cannot reach this ceiling.
      applies: isPushed && !isBusy && streams > CEILINGS.busyPushedStreams,
      load: publishes,
      ceiling: CEILINGS.quietPushedPublishes,
      unit: 'publishes a second to quiet streams with push targets',
      remedy: `raise push_invocations, or ${BATCHES}`,
    },
  ];
}
