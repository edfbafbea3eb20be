/**
 * What it takes to accept and release delayed messages (PROTOCOL R12). Publishes are assumed to be due at random times,
 * each with one time for all its messages.
 */
import { CPU_MS, computingMs, elapsedMs } from './function-cpu.ts';
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { meanMs, STORE_LATENCY } from './store-latency.ts';
import { publishRate, SECONDS_PER_MONTH, volumeOf } from './volume.ts';
import { BULK_MESSAGES_MIN, type Workload } from './workload.ts';

/** As in infra/functions.yml. */
export const DELIVER_MEMORY_MB = 512;
/** As in lib/stores/aws/delayed. */
const SHARDS = 4;
const INLINE_BYTES_MAX = 900;
/** An entry of a bulk's compressed index. The id of a message with an idempotency key ends in a hash. */
const INDEX_ENTRY_BYTES = { plain: 3, keyed: 10 };
const PLAN_ENTRY_BYTES = 22;
/** The requests to the table that a plan sends one after another. */
const PLAN_CALLS = { reads: 6, writes: 4 };
const CANCELLATION_CALLS = { reads: 3, writes: 1 };
/** `deliver` keeps running if a message is due within this time. */
const LOOKAHEAD_SECONDS = 62;
const WRITE: Units = { puts: 0, gets: 0, writeUnits: 1, readUnits: 0 };

export function formsBulks({ batch }: Workload): boolean {
  return batch >= BULK_MESSAGES_MIN;
}

function hasObject(workload: Workload): boolean {
  return formsBulks(workload) || workload.messageBytes > INLINE_BYTES_MAX;
}

function isSinglePut({ batch, publishers, idempotencyWindowMs, cacheSize }: Workload): boolean {
  return batch === 1 && publishers === 0 && (idempotencyWindowMs ?? cacheSize) === undefined;
}

/** The index is written and deleted in transactions, which cost double. */
function furtherIndexUnits({ batch, idempotencyWindowMs }: Workload): number {
  const entryBytes = INDEX_ENTRY_BYTES[idempotencyWindowMs === undefined ? 'plain' : 'keyed'];
  return 2 * Math.floor((batch * entryBytes) / 1_024);
}

/** For one publish, without its deduplication. */
export function acceptanceUnits(workload: Workload): Units {
  const { delayOne, holdLarge, holdTogether, delayBulk } = OPERATION_UNITS;
  if (isSinglePut(workload)) return hasObject(workload) ? holdLarge : delayOne;
  if (formsBulks(workload))
    return sumUnits([
      [delayBulk, 1],
      [WRITE, furtherIndexUnits(workload)],
    ]);
  return sumUnits([
    [{ ...holdTogether, puts: Number(hasObject(workload)) }, 1],
    [WRITE, 2 * workload.batch],
  ]);
}

function acceptanceMs(workload: Workload): number {
  const { s3Put, dynamodbRead, dynamodbWrite } = STORE_LATENCY;
  const puts = Number(hasObject(workload));
  const tableMs =
    meanMs(dynamodbWrite) + meanMs(isSinglePut(workload) ? dynamodbRead : dynamodbWrite);
  return puts * meanMs(s3Put) + tableMs + computingMs(2 + puts, workload.memoryMb);
}

/** Cancellations a month, each of which is a request. */
export function cancellationsOf(workload: Workload): number {
  return volumeOf(workload).messages * (workload.cancelledShare ?? 0);
}

/** The API's time for a month of publishes and cancellations, without transfers and deduplication. */
export function delayingSeconds(workload: Workload): number {
  const { dynamodbRead, dynamodbWrite } = STORE_LATENCY;
  const { reads, writes } = CANCELLATION_CALLS;
  const cancellationMs =
    reads * meanMs(dynamodbRead) +
    writes * meanMs(dynamodbWrite) +
    computingMs(reads + writes, workload.memoryMb);
  const { publishes } = volumeOf(workload);
  return (publishes * acceptanceMs(workload) + cancellationsOf(workload) * cancellationMs) / 1_000;
}

/** The messages that are not cancelled. */
function dueWorkload({ cancelledShare = 0, ...workload }: Workload): Workload {
  return { ...workload, messagesPerSecond: workload.messagesPerSecond * (1 - cancelledShare) };
}

/** What one publish adds to the plan that releases it. */
function removalUnits(workload: Workload): Units {
  const { releaseBulk, dropLarge } = OPERATION_UNITS;
  if (formsBulks(workload))
    return sumUnits([
      [releaseBulk, 1],
      [WRITE, furtherIndexUnits(workload)],
    ]);
  return sumUnits([
    [dropLarge, Number(hasObject(workload))],
    [WRITE, workload.batch],
  ]);
}

function busyShards({ streams }: Workload): number {
  return Math.min(streams, SHARDS);
}

/** Plans a second in one shard. It runs one at a time, so whatever falls due meanwhile shares the next. */
function planRate(workload: Workload): number {
  const { s3Put, s3Get, dynamodbRead, dynamodbWrite } = STORE_LATENCY;
  const { reads, writes } = PLAN_CALLS;
  const planMs =
    meanMs(s3Put) +
    (hasObject(workload) ? meanMs(s3Get) : 0) +
    reads * meanMs(dynamodbRead) +
    writes * meanMs(dynamodbWrite) +
    elapsedMs((reads + writes + 1) * CPU_MS.storeCall, DELIVER_MEMORY_MB);
  const seconds = planMs / 1_000;
  const dueRate = (publishRate(workload) * workload.streams) / busyShards(workload);
  return 1 / (seconds + Math.exp(-dueRate * seconds) / dueRate);
}

/** The workload as its streams and readers see it: a plan makes one unchecked append to each of its streams. */
export function releasedWorkload(published: Workload): Workload {
  if (!published.delayed) return published;
  const workload = dueWorkload(published);
  const { delayed: _delayed, idempotencyWindowMs: _window, cacheSize: _size, ...rest } = workload;
  const { streams, messagesPerSecond, deliverHours } = workload;
  const plans = planRate(workload);
  const streamsInShard = streams / busyShards(workload);
  const publishesInPlan = (publishRate(workload) * streamsInShard) / plans;
  const appendRate = plans * (1 - (1 - 1 / streamsInShard) ** publishesInPlan);
  const runningShare = -Math.expm1(-publishRate(workload) * streams * LOOKAHEAD_SECONDS);
  return {
    ...rest,
    batch: messagesPerSecond / streams / appendRate,
    publishers: 0,
    deliverHours: Math.max(deliverHours, 24 * runningShare),
  };
}

/** For a month, without deduplication and the appends of {@link releasedWorkload}. */
export function delayedUnits(published: Workload): Units {
  const { release, publish, raiseCutoff, pollDue, tailRead, cancelHeld } = OPERATION_UNITS;
  const workload = dueWorkload(published);
  const { publishes, messages } = volumeOf(workload);
  const rate = planRate(workload);
  const plans = rate * busyShards(workload) * SECONDS_PER_MONTH;
  const listedBytes = formsBulks(workload) ? 0 : (PLAN_ENTRY_BYTES * messages) / plans;
  const planWrites = release.writeUnits - publish.writeUnits;
  return sumUnits([
    [acceptanceUnits(workload), volumeOf(published).publishes],
    [cancelHeld, cancellationsOf(published)],
    [OPERATION_UNITS.removeMarker, cancellationsOf(published)],
    [removalUnits(workload), publishes],
    [WRITE, plans * planWrites * (1 + Math.floor(listedBytes / 1_024))],
    [tailRead, plans * PLAN_CALLS.reads],
    [pollDue, plans],
    // A cutoff also covers the plans of the following second.
    [raiseCutoff, plans / (1 + rate)],
  ]);
}
