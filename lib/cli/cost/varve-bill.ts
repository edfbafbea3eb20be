/** Computes Varve's AWS bill from monthly operation counts and their unit costs (operation-units.ts). */

import { allowsAutoExpress } from '../../core/log/auto-express-setting.ts';
import { SEGMENT_BYTES_DEFAULT } from '../../core/log/limits.ts';
import {
  AUTO_BYTES_MAX,
  BUSY_SPAN_MS,
  COMMITS_PER_FLUSH,
  PROVISIONED_COMMITS,
  SAMPLED_COMMITS,
} from '../../stores/aws/express/auto-express.ts';
import {
  BUNDLES_PER_BATCH,
  QUERIED_ITEMS_MIN,
  QUIET_WINDOW_MS,
} from '../../stores/aws/express/bundle.ts';
import { EXPRESS_BYTES_MAX } from '../../stores/aws/express/put-express.ts';
import { RUN_BYTES } from '../../stores/aws/segments/block-runs.ts';
import { REFS_PER_OBJECT_MAX } from '../../stores/aws/segments/build-piece.ts';
import {
  DRAFT_OBJECTS_MIN,
  MESSAGES_PER_TASK,
  REF_BYTES_MAX,
} from '../../stores/aws/segments/draft-schedule.ts';
import {
  UNINDEXED_MESSAGES_MAX,
  UNINDEXED_PIECES_MAX,
} from '../../stores/aws/segments/key-index-list.ts';
import { PACKING_LIMITS } from '../../stores/aws/segments/pack-segment.ts';
import { type Bill, type BillLine, billOf, line } from './bill.ts';
import { deduplicationUsage } from './deduplication-usage.ts';
import {
  cancellationsOf,
  DELIVER_MEMORY_MB,
  delayedUnits,
  delayingSeconds,
  releasedWorkload,
} from './delayed-usage.ts';
import { type DerivedUsage, derivedUsage } from './derived-usage.ts';
import { computingMs } from './function-cpu.ts';
import {
  EXPRESS_PUBLISHES_PER_SPILL,
  OPERATION_UNITS,
  PUBLISHERS_IN_TAIL_MAX,
  PUBLISHERS_MAX,
  PUBLISHERS_PER_EVICTION,
  PUBLISHES_PER_SPILL,
  publishWriteUnits,
  sumUnits,
  type Units,
} from './operation-units.ts';
import { AWS_OPERATING_PRICES, AWS_PRICES } from './prices.ts';
import { PUSH_MEMORY_MB, pushUsage } from './push-usage.ts';
import {
  claimRequests,
  QUEUE_CHECK_SECONDS,
  queueChecks,
  queueRemovals,
  queueUnits,
} from './queue-usage.ts';
import { retryUsage, shareAwaitingRetries } from './retry-usage.ts';
import { meanMs, STORE_LATENCY, slowestMs } from './store-latency.ts';
import {
  chunkBytes,
  chunkCompression,
  copiesOf,
  dividedWorkload,
  GIB,
  HOURS_PER_MONTH,
  publishRate,
  reachedPartitions,
  SECONDS_PER_MONTH,
  type Volume,
  volumeOf,
} from './volume.ts';
import { workerUsage } from './worker-usage.ts';
import type { Workload } from './workload.ts';

/** By default a segment ends after a day, however little it holds. */
const SEGMENTS_PER_MONTH_MIN = HOURS_PER_MONTH / 24;
/** An index item with 16 refs, including its key. */
const INDEX_ITEM_BYTES = 414;
const EXPRESS_KEY_BYTES = 65;
const EXPRESS_PARTITIONS = 16;
/** Two functions run every minute. */
const SCHEDULED_RUNS = 2 * (SECONDS_PER_MONTH / 60);
/** Mostly one GET. */
const IDLE_MAINTAIN_RUN_SECONDS = 0.06;
/** In the fleet model. */
const REMOVAL_SECONDS = 0.2;
const CHECK_SECONDS = 0.2;
/** Parsing, compression and transfer. */
const COMPUTING_MS_PER_MIB = 20;
const GET_CONCURRENCY = 16;
/** Segments with a shorter retention are not packed. */
const PACKED_RETENTION_MS_MIN = 3_600_000;
/** The packer overlaps so many GETs that it waits only for the CPU. */
const PACK_MS_PER_OBJECT = 1.3;
const PACK_MS_PER_PUBLISH = 0.04;
/** `assist` has the same memory, so maintenance costs the same in either function. */
const MAINTAIN_MEMORY_MB = 1_769;
/** As in infra/alarms.yml and infra/functions.yml. The metrics of drops, deaths, late pushes and held streams normally have no data and are free. */
export const STAGE = {
  alarms: 16,
  metrics: 6,
  maintainMemoryMb: MAINTAIN_MEMORY_MB,
  assistMemoryMb: MAINTAIN_MEMORY_MB,
  deliverMemoryMb: DELIVER_MEMORY_MB,
  pushMemoryMb: PUSH_MEMORY_MB,
} as const;
/** `deliver` queries the delayed messages, the leases and the push runners, each with the units of `pollDue`. */
const LOOKUPS_PER_DELIVER_PASS = 3;
/** It also makes two queries for named schedules, of one unit each. */
const SCHEDULE_READS_PER_DELIVER_PASS = 2;
const PROVISIONED_USE = 0.7;
const BUSY_DELIVER_PASSES_PER_SECOND = 2;
const IDLE_DELIVER_RUN_SECONDS = 0.02;
/** With this many checks scheduled, `deliver` keeps running (lib/services/groups/expire-leases.ts). */
const CHECKS_THAT_KEEP_DELIVER = 100;
/** On average: a waiting function reads the stream every 0.2 to 2 s. */
const WAITING_READS_PER_SECOND = 1;

export function varveBill(requested: Workload): Bill {
  const published = dividedWorkload(requested);
  const workload = releasedWorkload(published);
  const push = pushUsage(workload);
  const workers = workerUsage(requested, isExpress(workload));
  // Targets send no requests, so the rest of the bill has no readers.
  const volume = workload.push ? { ...volumeOf(workload), polls: 0, finds: 0 } : volumeOf(workload);
  const { puts, gets, writeUnits, readUnits } = sumUnits([
    [monthlyUnits(workload, volume), 1],
    [unitsBeforeAppend(published), 1],
    [workers.units, 1],
  ]);
  const requests =
    volumeOf(requested).publishes +
    workers.requests +
    cancellationsOf(published) +
    volume.polls +
    claimRequests(workload, volume) +
    SCHEDULED_RUNS +
    push.runs;
  const unpacked = unpackedMonths(workload, volume);
  const indexGib = (unpacked * indexItems(volume) * INDEX_ITEM_BYTES) / GIB;
  const tableGib = indexGib + deduplicationUsage(published).tableGib;
  const { source, backupGib, alarm, metric, dashboard } = AWS_OPERATING_PRICES;
  return billOf({
    name: 'Varve on S3, DynamoDB and Lambda',
    source: AWS_PRICES.source,
    note: `${source.where}, ${source.asOf}`,
    lines: [
      line('S3 PUT', puts, AWS_PRICES.s3Put),
      // Each run of `maintain` checks that its table was not replaced.
      line('S3 GET', gets + SCHEDULED_RUNS / 2, AWS_PRICES.s3Get),
      line('S3 GiB-months', bucketGib(workload, volume), AWS_PRICES.s3GibMonth),
      line('S3 noncurrent GiB-months', noncurrentGib(workload, volume), AWS_PRICES.s3GibMonth),
      tableLine(workload, 'write', writeUnits),
      tableLine(workload, 'read', readUnits),
      line('DynamoDB GiB-months', tableGib, AWS_PRICES.tableGibMonth),
      line('Backup GiB-months', tableGib, backupGib),
      line('Lambda requests', requests, AWS_PRICES.lambdaRequest),
      line(
        'Lambda GiB-seconds',
        gibSeconds(workload, volume, publishingSeconds(requested) + workers.apiSeconds),
        AWS_PRICES.lambdaGibSecond,
      ),
      line(
        'Waiting GiB-seconds',
        waitingSeconds(workload, volume) * (workload.memoryMb / 1_024),
        AWS_PRICES.lambdaGibSecond,
      ),
      line('Deliver GiB-seconds', deliverGibSeconds(workload), AWS_PRICES.lambdaGibSecond),
      line(
        'Push GiB-seconds',
        (push.runnerSeconds * (workload.pushMemoryMb ?? STAGE.pushMemoryMb) +
          push.apiSeconds * workload.memoryMb) /
          1_024,
        AWS_PRICES.lambdaGibSecond,
      ),
      line('CloudWatch alarms', STAGE.alarms, alarm),
      line('CloudWatch metrics', STAGE.metrics, metric),
      line('CloudWatch dashboard', Number(workload.dashboard), dashboard),
    ],
  });
}

function unitsBeforeAppend(workload: Workload): Units {
  if (!workload.delayed) return sumUnits([]);
  return sumUnits([
    [delayedUnits(workload), 1],
    [deduplicationUsage(workload).units, 1],
    // What many named publishers add to any publish.
    [publishUnits(workload), volumeOf(workload).publishes],
    [OPERATION_UNITS.publish, -volumeOf(workload).publishes],
  ]);
}

/** The value that the bill suggests for `table_write_units`. Undefined for a table on demand. */
export function provisionedWriteUnits(workload: Workload): number | undefined {
  return varveBill(workload).lines.find(({ label }) => label === 'table_write_units')?.quantity;
}

/** A provisioned line is named after its stage setting, and has the value to set. */
function tableLine({ provisioned }: Workload, kind: 'read' | 'write', units: number): BillLine {
  if (!provisioned) return line(`DynamoDB ${kind} units`, units, AWS_PRICES[`${kind}Unit`]);
  const capacity = Math.ceil(units / SECONDS_PER_MONTH / PROVISIONED_USE);
  return line(`table_${kind}_units`, capacity, AWS_PRICES[`${kind}UnitHour`] * HOURS_PER_MONTH);
}

/** Excludes reads of history. */
export function monthlyUnits(workload: Workload, volume: Volume): Units {
  const { publishes, polls } = volume;
  const { spill, sealSegment, removeIndexItem, removeSegment } = OPERATION_UNITS;
  const segments = segmentsPerMonth(workload, volume);
  const deliverPasses =
    SCHEDULED_RUNS / 2 + busyDeliverSeconds(workload) * BUSY_DELIVER_PASSES_PER_SECOND;
  return sumUnits([
    [publishUnits(workload), publishes],
    [spill, publishes / PUBLISHES_PER_SPILL + segments],
    [expressUnits(workload, volume), Number(isExpress(workload))],
    [sealSegment, segments],
    [removeIndexItem, indexItems(volume) + segments],
    [removeSegment, segments],
    [maintenanceUnits(workload, volume), segments],
    [draftUnits(workload, volume), 1],
    [
      workload.queue ? OPERATION_UNITS.queuePoll : OPERATION_UNITS.tailRead,
      polls + waitingSeconds(workload, volume) * WAITING_READS_PER_SECOND,
    ],
    workload.queue
      ? [queueUnits(workload, volume), 1]
      : [OPERATION_UNITS.newChunk, publishes * readingInstances(workload)],
    [pushUsage(workload).units, 1],
    [retryUsage(workload).units, 1],
    [deduplicationUsage(workload).units, 1],
    [derivedUsageOf(workload).units, 1],
    [OPERATION_UNITS.maintenancePass, SCHEDULED_RUNS / 2],
    [OPERATION_UNITS.recordUptime, SCHEDULED_RUNS / 2],
    [OPERATION_UNITS.markerSweep, SCHEDULED_RUNS / 2 / 60],
    [OPERATION_UNITS.pollDue, deliverPasses * LOOKUPS_PER_DELIVER_PASS],
    [OPERATION_UNITS.tailRead, deliverPasses * SCHEDULE_READS_PER_DELIVER_PASS],
  ]);
}

/** How many instances fetch each chunk. One runner serves all targets of a stream. */
function readingInstances(workload: Workload): number {
  return workload.push ? Math.min(workload.readers, 1) : copiesOf(workload);
}

export function isExpress(workload: Workload): boolean {
  const { express, queue = false, autoExpress = true } = workload;
  if (express) return chunkBytes(workload) <= EXPRESS_BYTES_MAX;
  const isInUse = workload.provisioned
    ? 60 * publishRate(workload) >= PROVISIONED_COMMITS
    : (publishRate(workload) * QUIET_WINDOW_MS) / 1_000 >= COMMITS_PER_FLUSH;
  return allowsAutoExpress(autoExpress, queue) && isInUse && chunkBytes(workload) <= AUTO_BYTES_MAX;
}

/** Between the flushes of a stream with express storage. */
export function flushMinutes(workload: Workload): number {
  const isBusy = (publishRate(workload) * BUSY_SPAN_MS) / 1_000 >= SAMPLED_COMMITS;
  return workload.express || isBusy ? 1 : QUIET_WINDOW_MS / 60_000;
}

export function derivedUsageOf(workload: Workload): DerivedUsage {
  return derivedUsage(workload, isExpress(workload));
}

/** The difference from standard storage, with one publishing instance and readers that keep up. */
function expressUnits(workload: Workload, { publishes }: Volume): Units {
  const { expressChunk, expressBundle, expressFlush, spill, removeIndexItem, newChunk } =
    OPERATION_UNITS;
  const flushes = flushesOf(workload, publishes);
  const bundles = objectsOf(workload, publishes);
  const extraSpills = bundles - publishes / PUBLISHES_PER_SPILL;
  // A flush skips what a queue has already trimmed.
  const copied = workload.queue
    ? Math.min(workload.retentionMs / 60_000 / flushMinutes(workload), 1)
    : 1;
  const itemKib = Math.ceil((chunkBytes(workload) + EXPRESS_KEY_BYTES) / 1_024);
  return sumUnits([
    [{ ...expressChunk, puts: -1, writeUnits: expressChunk.writeUnits * itemKib }, publishes],
    [OPERATION_UNITS.expressRead, copied * flushes * flushReads(workload, publishes / flushes)],
    [expressBundle, copied * bundles],
    [expressFlush, flushes],
    [spill, extraSpills],
    [removeIndexItem, extraSpills],
    // Readers get items instead of objects.
    [{ ...newChunk, gets: -1, readUnits: 1 }, publishes * readingInstances(workload)],
  ]);
}

function flushesOf(workload: Workload, publishes: number): number {
  return Math.min(publishes, (workload.streams * SECONDS_PER_MONTH) / 60 / flushMinutes(workload));
}

/** The objects that hold a month's publishes until they are packed: bundles with express storage. */
function objectsOf(workload: Workload, publishes: number): number {
  if (!isExpress(workload)) return publishes;
  const flushes = flushesOf(workload, publishes);
  const hasRoom = workload.publishers <= 1 && !workload.idempotencyWindowMs && !workload.cacheSize;
  const perSpill = hasRoom ? EXPRESS_PUBLISHES_PER_SPILL : PUBLISHES_PER_SPILL;
  return flushes * Math.ceil(publishes / flushes / perSpill);
}

/** A flush reads many items by range, and each query rounds up to a unit. */
function flushReads(workload: Workload, items: number): number {
  if (items < EXPRESS_PARTITIONS * QUERIED_ITEMS_MIN) return items;
  const queries = EXPRESS_PARTITIONS * Math.ceil(items / (BUNDLES_PER_BATCH * PUBLISHES_PER_SPILL));
  return (items * (chunkBytes(workload) + EXPRESS_KEY_BYTES)) / 4_096 + queries / 2;
}

/** Worst case for one segment: checked after sealing, packed, and dropped on expiry. */
function maintenanceUnits(workload: Workload, volume: Volume): Units {
  const { keepSegments, packSegment, packPiece, newChunk } = OPERATION_UNITS;
  const { dropSegment, removalPass, auditSample } = OPERATION_UNITS;
  const segments = segmentsPerMonth(workload, volume);
  const packs = isPacked(workload) ? 1 : 0;
  const passes = Math.min(1, (workload.streams * HOURS_PER_MONTH) / segments);
  const publishes = volume.publishes / segments;
  const objects = objectsOf(workload, volume.publishes) / segments;
  const pieces = Math.max(
    Math.ceil(bytesOf(volume, segments) / PACKING_LIMITS.pieceBytes),
    Math.max(objects, publishes / REFS_PER_OBJECT_MAX) / PACKING_LIMITS.pieceObjectsMax,
  );
  return sumUnits([
    [keepSegments, 2],
    [packSegment, packs],
    [packPiece, packs * pieces],
    [newChunk, packs * (objects - derivedUsageOf(workload).savedGets / segments)],
    [keyIndexUnits(workload, { pieces, bytes: bytesOf(volume, segments) }), packs],
    [dropSegment, 1],
    [removalPass, passes * (1 + packs)],
    [auditSample, (passes * (1 + packs)) / 4],
  ]);
}

/** For one segment. Worst case: its messages have keys, and do not compress. */
function keyIndexUnits(
  { queue, messageBytes }: Workload,
  { pieces, bytes }: { readonly pieces: number; readonly bytes: number },
): Units {
  if (queue) return sumUnits([]);
  const { keyIndexCheck, keyIndexStep, newChunk } = OPERATION_UNITS;
  const byMessages = Math.min(pieces, bytes / messageBytes / UNINDEXED_MESSAGES_MAX);
  return sumUnits([
    [keyIndexCheck, pieces],
    [keyIndexStep, Math.max(pieces / UNINDEXED_PIECES_MAX, byMessages)],
    [newChunk, pieces + Math.max(pieces, bytes / RUN_BYTES)],
  ]);
}

function draftUnits(workload: Workload, volume: Volume): Units {
  const { queue, streams, batch, messageBytes } = workload;
  const { publishes } = volume;
  const objects = objectsOf(workload, publishes);
  const isSmall = batch * messageBytes <= REF_BYTES_MAX;
  if (queue || !isPacked(workload) || !isSmall) return sumUnits([]);
  const tasks = Math.min((publishes * batch) / MESSAGES_PER_TASK, publishes / PUBLISHES_PER_SPILL);
  const checks = Math.min(tasks, (streams * SECONDS_PER_MONTH) / 60);
  const runs = Math.min(checks, objects / DRAFT_OBJECTS_MIN);
  const steps = Math.max(runs, objects / PACKING_LIMITS.pieceObjectsMax);
  return sumUnits([
    [OPERATION_UNITS.draftTask, tasks],
    [OPERATION_UNITS.draftCheck, checks - runs],
    [OPERATION_UNITS.draftStep, steps],
    [OPERATION_UNITS.removalPass, Math.min(steps, streams * HOURS_PER_MONTH)],
  ]);
}

export function isPacked({ retentionMs }: Workload): boolean {
  return retentionMs > PACKED_RETENTION_MS_MIN;
}

/** How long a publish keeps its own object and its place in the index: until an hour after its segment is packed (PROTOCOL R5). */
function unpackedMonths(workload: Workload, volume: Volume): number {
  const retained = workload.retentionMs / (SECONDS_PER_MONTH * 1_000);
  if (!isPacked(workload)) return retained;
  const segment = workload.streams / segmentsPerMonth(workload, volume);
  return Math.min(retained, segment + 1 / HOURS_PER_MONTH);
}

function bytesOf({ gibIn }: Volume, segments: number): number {
  return (gibIn * GIB) / segments;
}

/** Worst case: if the publishers do not fit in the tail, assumes that each publish is by an evicted one. */
function publishUnits({ publishers }: Workload): Units {
  const inTail = Math.min(publishers, PUBLISHERS_IN_TAIL_MAX);
  const publish = { ...OPERATION_UNITS.publish, writeUnits: publishWriteUnits(inTail) };
  if (publishers <= PUBLISHERS_IN_TAIL_MAX) return publish;
  return sumUnits([
    [publish, 1],
    [OPERATION_UNITS.evictPublishers, 1 / PUBLISHERS_PER_EVICTION],
    [OPERATION_UNITS.returnOfPublisher, 1],
    // A fully evicted publisher is registered again.
    [OPERATION_UNITS.firstOfPublisher, publishers > PUBLISHERS_MAX ? 1 : 0],
  ]);
}

function segmentsPerMonth({ streams }: Workload, { gibIn, publishes }: Volume): number {
  const bySize = (gibIn * GIB) / SEGMENT_BYTES_DEFAULT;
  return Math.min(publishes, Math.max(bySize, streams * SEGMENTS_PER_MONTH_MIN));
}

function indexItems({ publishes }: Volume): number {
  return publishes / PUBLISHES_PER_SPILL;
}

/** Waiting is billed, so this uses mean latencies, which include the slow tail. */
function publishingSeconds(requested: Workload): number {
  const workload = dividedWorkload(requested);
  const appends = reachedPartitions(requested);
  const mib = (workload.batch * workload.messageBytes) / 1024 ** 2;
  const { publishes } = volumeOf(workload);
  const storingMs =
    slowestMs(STORE_LATENCY[isExpress(workload) ? 'dynamodbWrite' : 's3Put'], appends) +
    meanMs(STORE_LATENCY.dynamodbWrite) +
    // The uploads to all partitions, and the commit after the slowest.
    computingMs(appends + 1, workload.memoryMb);
  const storingSeconds = workload.delayed
    ? delayingSeconds(workload)
    : (volumeOf(requested).publishes * storingMs) / 1_000;
  const transferSeconds = (publishes * mib * COMPUTING_MS_PER_MIB) / 1_000;
  return storingSeconds + transferSeconds + deduplicationUsage(workload).apiSeconds;
}

function gibSeconds(workload: Workload, volume: Volume, apiSeconds: number): number {
  const { publishes } = volume;
  const mib = (workload.batch * workload.messageBytes) / 1024 ** 2;
  const claimMs =
    2 * meanMs(STORE_LATENCY.dynamodbRead) +
    meanMs(STORE_LATENCY.dynamodbWrite) +
    computingMs(3, workload.memoryMb);
  const seconds =
    apiSeconds +
    (claimRequests(workload, volume) * claimMs) / 1_000 +
    derivedUsageOf(workload).apiSeconds +
    readingSeconds(workload, volume);
  const packingMs =
    (objectsOf(workload, publishes) - derivedUsageOf(workload).savedGets) * PACK_MS_PER_OBJECT +
    publishes * (PACK_MS_PER_PUBLISH + mib * COMPUTING_MS_PER_MIB);
  // A batch of bundles takes as long as its slowest upload.
  const flushMs = isExpress(workload)
    ? STORE_LATENCY.s3Put.p99Ms / (BUNDLES_PER_BATCH * PUBLISHES_PER_SPILL)
    : 0;
  const maintainSeconds =
    (SCHEDULED_RUNS / 2) * IDLE_MAINTAIN_RUN_SECONDS +
    // Those that are due together overlap.
    Math.min(queueRemovals(workload), SCHEDULED_RUNS / 2) * REMOVAL_SECONDS +
    (publishes * flushMs + (isPacked(workload) ? packingMs : 0)) / 1_000;
  return (seconds * workload.memoryMb + maintainSeconds * STAGE.maintainMemoryMb) / 1_024;
}

function readingSeconds(workload: Workload, { publishes, polls, finds }: Volume): number {
  const mib = (workload.batch * workload.messageBytes) / 1024 ** 2;
  const reads = OPERATION_UNITS[workload.queue ? 'queuePoll' : 'tailRead'].readUnits;
  const pollMs = reads * meanMs(STORE_LATENCY.dynamodbRead) + computingMs(reads, workload.memoryMb);
  const chunksPerFind = finds === 0 ? 0 : (publishes * copiesOf(workload)) / finds;
  const findMs =
    Math.ceil(chunksPerFind / GET_CONCURRENCY) *
      meanMs(STORE_LATENCY[isExpress(workload) ? 'dynamodbRead' : 's3Get']) +
    chunksPerFind * mib * COMPUTING_MS_PER_MIB;
  return (polls * pollMs + finds * findMs) / 1_000;
}

/** A long-polling reader occupies an instance all month: it waits whenever it is not reading. */
function waitingSeconds(workload: Workload, volume: Volume): number {
  if (!workload.longPoll) return 0;
  const occupied = workload.readers * workload.streams * SECONDS_PER_MONTH;
  return Math.max(occupied - readingSeconds(workload, volume), 0);
}

function busyDeliverSeconds(workload: Workload): number {
  const checks = queueChecks(workload);
  const scheduled = (checks * QUEUE_CHECK_SECONDS) / SECONDS_PER_MONTH;
  const hours = scheduled >= CHECKS_THAT_KEEP_DELIVER ? 24 : workload.deliverHours;
  const forRetries = shareAwaitingRetries(workload, pushUsage(workload).asleep);
  return SECONDS_PER_MONTH * (hours / 24 + (1 - hours / 24) * forRetries);
}

function deliverGibSeconds(workload: Workload): number {
  const checkingRuns = Math.min(queueChecks(workload), SCHEDULED_RUNS / 2);
  const busySeconds = Math.max(busyDeliverSeconds(workload), checkingRuns * CHECK_SECONDS);
  const seconds = (SCHEDULED_RUNS / 2) * IDLE_DELIVER_RUN_SECONDS + busySeconds;
  return seconds * (STAGE.deliverMemoryMb / 1_024);
}

function bucketGib(workload: Workload, volume: Volume): number {
  const unpacked = unpackedMonths(workload, volume) * volume.gibIn;
  const packed = volume.gibStored - unpacked;
  return unpacked / chunkCompression(workload) + packed / (workload.compression ?? 1);
}

/** Packed data is deleted twice: its chunks after packing, and its pieces at the end of retention. Derived bundles go with the chunks. */
function noncurrentGib(workload: Workload, { gibIn }: Volume): number {
  const chunks = (1 + derivedUsageOf(workload).share) / chunkCompression(workload);
  const copies = chunks + (isPacked(workload) ? 1 / (workload.compression ?? 1) : 0);
  return (copies * gibIn * workload.undeleteDays * 24) / HOURS_PER_MONTH;
}
