/** The monthly usage of failed attempts. Each further wait of a message is twice as long, as by default. */
import { BACK_OFF_DEFAULT } from '../../core/groups/group.ts';
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { copiesOf, SECONDS_PER_MONTH } from './volume.ts';
import type { Workload } from './workload.ts';

export interface RetryUsage {
  readonly retries: number;
  /** Beyond those of a first attempt. */
  readonly units: Units;
  /** The retries for which the runner sleeps, and `deliver` starts another. */
  readonly wakeUps: number;
  /** The sum of the other waits. */
  readonly runnerSeconds: number;
  /** The sum of the times for which `deliver` waits. */
  readonly deliverSeconds: number;
}

/** As in lib/services/push/push-runner.ts. */
const RUNNER_WAIT_SECONDS_MAX = 10;
/** No run of `deliver` waits for a backoff of this length (SPEC PU20). */
const RUN_SECONDS = 60;
const RETRIES_MAX = 19;
/** A delivery row is written by the failure, changed by the next claim and deleted by the acknowledgement. */
const ROW_WRITES = 3;

export function retryUsage(workload: Workload): RetryUsage {
  const { share = 0, waitMs = 0 } = workload.retries ?? {};
  const deliveries = workload.messagesPerSecond * SECONDS_PER_MONTH * copiesOf(workload);
  const usage = { retries: 0, wakeUps: 0, runnerSeconds: 0, deliverSeconds: 0 };
  for (let failures = 1; failures <= RETRIES_MAX; failures++) {
    const count = deliveries * share ** failures;
    const seconds = (waitMs * BACK_OFF_DEFAULT.factor ** (failures - 1)) / 1_000;
    usage.retries += count;
    if (!workload.push) continue;
    if (seconds <= RUNNER_WAIT_SECONDS_MAX) usage.runnerSeconds += count * seconds;
    else {
      usage.wakeUps += count;
      if (seconds < RUN_SECONDS) usage.deliverSeconds += count * seconds;
    }
  }
  const { settleWithRow, pollGroup } = OPERATION_UNITS;
  const writes = ROW_WRITES * usage.retries;
  return {
    ...usage,
    units: sumUnits([
      [settleWithRow, writes],
      [pollGroup, writes],
    ]),
  };
}

/** The share of the time in which `deliver` waits for the retries of runners, which sleep for the share `asleep` of the time. */
export function shareAwaitingRetries(workload: Workload, asleep: number): number {
  return -Math.expm1((-retryUsage(workload).deliverSeconds * asleep) / SECONDS_PER_MONTH);
}
