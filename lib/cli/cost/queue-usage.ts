/** The monthly usage of queues beyond that of streams: claims, checks and removals. */
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { retryUsage } from './retry-usage.ts';
import {
  copiesOf,
  HOURS_PER_MONTH,
  publishRate,
  SECONDS_PER_MONTH,
  type Volume,
  volumeOf,
} from './volume.ts';
import type { Workload } from './workload.ts';

/** A receive schedules a check of its queue this far ahead. */
export const QUEUE_CHECK_SECONDS = 30;
/** A worker without messages writes about this often, to stay a member. */
const MEMBER_RENEWAL_SECONDS = 17;

/** A receive and an ack per batch and per retry. */
export function claimRequests(workload: Workload, { finds }: Volume): number {
  return workload.queue && !workload.push ? 2 * (finds + retryUsage(workload).retries) : 0;
}

export function queueChecks(workload: Workload): number {
  const { queue, streams } = workload;
  const { finds } = volumeOf(workload);
  return queue ? Math.min(finds, (streams * SECONDS_PER_MONTH) / QUEUE_CHECK_SECONDS) : 0;
}

/** A queue removes what it has trimmed once in each hour in which it was used. */
export function queueRemovals(workload: Workload): number {
  if (queueChecks(workload) === 0) return 0;
  return workload.streams * HOURS_PER_MONTH * -Math.expm1(-3_600 * publishRate(workload));
}

function idleRenewals(workload: Workload): number {
  const { streams, readers } = workload;
  const idleShare = Math.exp((-publishRate(workload) * MEMBER_RENEWAL_SECONDS) / readers);
  return (idleShare * streams * readers * SECONDS_PER_MONTH) / MEMBER_RENEWAL_SECONDS;
}

export function queueUnits(workload: Workload, volume: Volume): Units {
  const { publishes, finds } = volume;
  const { publish, queuePublish, queueReceive, queueAck, queueCheck } = OPERATION_UNITS;
  // The caller has counted each publish as one to a stream.
  return sumUnits([
    [publish, -publishes],
    [queuePublish, publishes],
    // An unnamed publish within 0.3 s of the last one does not read the queue.
    [
      OPERATION_UNITS.tailRead,
      workload.publishers ? 0 : publishes * Math.expm1(-0.3 * publishRate(workload)),
    ],
    [queueReceive, finds],
    [queueAck, finds],
    [OPERATION_UNITS.claim, workload.workLoops ? idleRenewals(workload) : 0],
    [queueCheck, queueChecks(workload)],
    [OPERATION_UNITS.removalPass, queueRemovals(workload)],
    // A receive includes its first chunk.
    [OPERATION_UNITS.newChunk, publishes * copiesOf(workload) - finds],
  ]);
}
