/** The monthly usage of a group's `work()` loops, with handlers that take no time. */
import { CPU_MS, computingMs, elapsedMs } from './function-cpu.ts';
import { chanceOf, conflicts, DEFERRAL_UNITS } from './key-conflicts.ts';
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { meanMs, STORE_LATENCY, slowestMs } from './store-latency.ts';
import { dividedWorkload, publishRate, reachedPartitions, SECONDS_PER_MONTH } from './volume.ts';
import { workerPolls } from './worker-polls.ts';
import type { Workload } from './workload.ts';

export interface WorkerUsage {
  readonly units: Units;
  readonly requests: number;
  readonly apiSeconds: number;
  /** The share of the claims that defer messages. It counts those that do so again, so it can exceed 1. */
  readonly deferringShare: number;
}

const NO_USAGE: WorkerUsage = {
  units: sumUnits([]),
  requests: 0,
  apiSeconds: 0,
  deferringShare: 0,
};

export function workerUsage(workload: Workload, isExpress: boolean): WorkerUsage {
  const { workers, streams, partitions = 1, memoryMb } = workload;
  if (workers === undefined) return NO_USAGE;
  const { pollGroup, claim, newChunk, expressRead } = OPERATION_UNITS;
  // The rates are for one worker and one second.
  const chunks = (publishRate(workload) * reachedPartitions(workload)) / workers.count;
  // A claim grows to take all that waits, so no receive is full.
  const { emptyPerSecond, receivesPerSecond: claims } = workerPolls(chunks, 0);
  const requests = emptyPerSecond + claims;
  const claimSize = workload.messagesPerSecond / streams / workers.count / claims;

  const reads = partitions * pollGroup.readUnits;
  const pollMs = reads * meanMs(STORE_LATENCY.dynamodbRead) + computingMs(reads, memoryMb);
  const sendingMs = ((claimSize * workload.messageBytes) / 1_024) * CPU_MS.sentKib;
  const claimMs =
    slowestMs(STORE_LATENCY[isExpress ? 'dynamodbRead' : 's3Get'], chunks / claims) +
    meanMs(STORE_LATENCY.dynamodbWrite) +
    elapsedMs((chunks / claims) * CPU_MS.storeCall + sendingMs, memoryMb);
  const busyShare = Math.min((requests * pollMs + claims * claimMs) / 1_000, 1);
  const rivals = workers.ordering === 'key' ? (busyShare * (workers.count - 1)) / partitions : 0;
  const deferringShare = deferringShareOf(workload, claimSize, rivals);
  const deferrals = claims * deferringShare;

  const seconds = streams * workers.count * SECONDS_PER_MONTH;
  return {
    units: sumUnits([
      [pollGroup, seconds * (partitions * requests + deferrals)],
      // A claim and its acknowledgement.
      [claim, seconds * 2 * claims],
      [isExpress ? expressRead : newChunk, seconds * chunks * (1 + deferringShare)],
      [DEFERRAL_UNITS, seconds * deferrals],
    ]),
    requests: seconds * requests,
    apiSeconds: seconds * Math.min(busyShare + (deferrals * (pollMs + claimMs)) / 1_000, 1),
    deferringShare,
  };
}

/** `rivals` is the mean number of other workers' claims that are open in a partition. */
function deferringShareOf(workload: Workload, claimSize: number, rivals: number): number {
  const { partitions = 1 } = workload;
  const partition = dividedWorkload(workload);
  const deferred = conflicts(partition, claimSize, claimSize);
  // Deferred messages can meet a rival again, unless their worker has first turned to another partition.
  const again = (rivals * chanceOf(conflicts(partition, deferred, claimSize))) / partitions;
  return rivals * chanceOf(deferred) * (1 + again);
}
