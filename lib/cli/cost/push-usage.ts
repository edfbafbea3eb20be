/** What the push runners of a workload use in a month. Publishes are assumed to arrive at random times. */
import { INVOCATIONS_DEFAULT, splitInvocations } from '../../core/push/invocations.ts';
import { SHARED_MESSAGES_MAX } from '../../core/push/push-claims.ts';
import { CPU_MS, elapsedMs } from './function-cpu.ts';
import { chanceOf, conflicts, DEFERRAL_UNITS } from './key-conflicts.ts';
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { retryUsage } from './retry-usage.ts';
import { INVOKE_LATENCY, meanMs, STORE_LATENCY } from './store-latency.ts';
import { copiesOf, publishRate, SECONDS_PER_MONTH, volumeOf } from './volume.ts';
import { PUSH_BATCH_MAX, type Workload } from './workload.ts';

export interface PushUsage {
  /** Excludes reading the chunks. */
  readonly units: Units;
  readonly runs: number;
  readonly runnerSeconds: number;
  /** What publishes spend on waking a runner. */
  readonly apiSeconds: number;
  /** The share of the time in which a stream has no runner. */
  readonly asleep: number;
}

/** The default of the stage setting. */
export const PUSH_MEMORY_MB = 512;
/** A target's default. */
export const PUSH_CONCURRENCY = 10;
/** As in lib/services/push/ and functions/push.ts. */
const QUIET_SECONDS = 0.25;
const ACK_DELAY_SECONDS = 0.2;
const POLLS_PER_SECOND = { idle: 10, busy: 1_000 / 70 };
const BUSY_SECONDS = 0.5;
const CLAIMING_SECONDS = 9 * 60;
/** Without its CPU time. From the fleet model. */
const DEFERRING_CLAIM_MS = 35;

type Push = NonNullable<Workload['push']>;

/** The time that a runner computes for each request that it sends. */
function requestMs({ pushMemoryMb = PUSH_MEMORY_MB }: Workload): number {
  return elapsedMs(CPU_MS.storeCall, pushMemoryMb);
}

function wakeUpMs({ memoryMb }: Workload): number {
  const writeMs = meanMs(STORE_LATENCY.dynamodbWrite);
  return 2 * writeMs + INVOKE_LATENCY.callMs + elapsedMs(3 * CPU_MS.storeCall, memoryMb);
}

/** A call that may grow takes what arrives while the other calls are open (SPEC PU64, PU67). */
function callSizeOf(workload: Workload, push: Push, callSeconds: number): number {
  if (!push.mayGrow) return push.batchSize;
  const arriving = (publishRate(workload) * workload.batch * callSeconds) / concurrencyOf(push);
  return Math.min(Math.max(arriving, push.batchSize), PUSH_BATCH_MAX);
}

export function concurrencyOf({ ordering }: Push): number {
  return ordering === 'stream' ? 1 : PUSH_CONCURRENCY;
}

/** For one target and one second. Such claims are transactions on one item, so they take turns. */
function deferringClaimsMax(workload: Workload): number {
  return 1_000 / (DEFERRING_CLAIM_MS + 3 * requestMs(workload));
}

/** The messages a second that a target in key order takes if every claim defers some. */
export function deferringRateMax(workload: Workload, { batchSize }: Push): number {
  const claimSize = batchSize * Math.max(Math.floor(SHARED_MESSAGES_MAX / batchSize), 1);
  return claimSize * deferringClaimsMax(workload);
}

/** The claims of one target that defer messages in a second. */
function deferrals(workload: Workload, { ordering, batchSize, handlerMs }: Push): number {
  if (ordering !== 'key') return 0;
  const publishes = publishRate(workload);
  const messages = publishes * workload.batch;
  const claims = Math.min(
    Math.max(messages / batchSize, publishes),
    publishes + messages / SHARED_MESSAGES_MAX,
    deferringClaimsMax(workload),
  );
  // A publish that fills several calls also conflicts with its own earlier half.
  const own = workload.batch > batchSize ? workload.batch / 2 : 0;
  const inFlight = own + (messages * handlerMs) / 1_000;
  return claims * chanceOf(conflicts(workload, messages / claims, inFlight));
}

/**
 * One claim feeds several small calls. After the first claim of a poll, each shares its write with an
 * acknowledgement, and counts half.
 */
function claimsOf(
  { ordering }: Push,
  { calls, finds, callSize }: Readonly<Record<'calls' | 'finds' | 'callSize', number>>,
): number {
  if (ordering === 'stream') return calls;
  const callsPerClaim = Math.max(SHARED_MESSAGES_MAX / callSize, 1);
  const first = Math.min(finds, calls);
  return first + Math.max(calls / callsPerClaim - first, 0) / 2;
}

export function pushUsage(workload: Workload): PushUsage {
  const { push, streams, batch } = workload;
  const targets = copiesOf(workload);
  if (push === undefined || targets === 0) {
    return { units: sumUnits([]), runs: 0, runnerSeconds: 0, apiSeconds: 0, asleep: 1 };
  }
  const { messages, publishes } = volumeOf(workload);
  const writeMs = meanMs(STORE_LATENCY.dynamodbWrite);
  const tableMs = 2 * (writeMs + meanMs(STORE_LATENCY.dynamodbRead));
  // Four requests to the table, and the call itself.
  const computingMs = 5 * requestMs(workload);
  const requestsSeconds = (tableMs + computingMs) / 1_000;
  const callSeconds = push.handlerMs / 1_000 + requestsSeconds;
  const callSize = callSizeOf(workload, push, callSeconds);
  const callsPerPublish = Math.ceil(batch / callSize);
  // While every call is open, later publishes share a batch.
  const callsMax = (streams * SECONDS_PER_MONTH * PUSH_CONCURRENCY) / callSeconds;
  const publishesPerSecond = publishRate(workload);
  const { idle, busy } = POLLS_PER_SECOND;
  // So do the publishes that one poll finds.
  const byPolls = busy * -Math.expm1(-publishesPerSecond / busy);
  // And those that arrive during a round, in which the runner computes for every target. If none does, it waits for one.
  const arrivals = (publishesPerSecond * targets * computingMs) / 1_000;
  const byRounds = publishesPerSecond / (arrivals + Math.exp(-arrivals));
  const finds = streams * SECONDS_PER_MONTH * Math.min(byPolls, byRounds);
  const busyShare = -Math.expm1(-publishesPerSecond * BUSY_SECONDS);
  const calls = Math.min(
    Math.max(finds * callsPerPublish, messages / callSize),
    Math.max(callsMax, messages / callSize),
  );
  const claims = claimsOf(push, { calls, finds, callSize });

  const busySeconds =
    (meanMs(STORE_LATENCY.s3Get) + requestMs(workload)) / 1_000 +
    Math.ceil(callsPerPublish / PUSH_CONCURRENCY) * callSeconds;
  const isSaturated = calls >= callsMax;
  const retry = retryUsage(workload);
  // The quiet time counts from the append. The ack of a longer call waits for a claim to share its write.
  const runSeconds =
    busySeconds < QUIET_SECONDS ? QUIET_SECONDS + requestsSeconds : busySeconds + ACK_DELAY_SECONDS;
  const demandedSeconds = (publishes + retry.retries) * runSeconds + retry.runnerSeconds;
  const asleep = isSaturated ? 0 : Math.exp(-demandedSeconds / (streams * SECONDS_PER_MONTH));
  const wakeUps = (publishes + retry.wakeUps) * asleep;
  const runnerSeconds = streams * SECONDS_PER_MONTH * (1 - asleep);
  const runs = wakeUps + runnerSeconds / CLAIMING_SECONDS;
  const { pushWakeUp, pushRun, pushCall, pushTenSeconds } = OPERATION_UNITS;
  const awake = runnerSeconds / SECONDS_PER_MONTH;
  const { own, slots } = splitInvocations(INVOCATIONS_DEFAULT);
  // Approximates the share of wake-ups that find no room for an invocation of their own.
  const shared = Math.min(Math.max(awake / own - 0.5, 0), 1);
  const vacant = Math.exp((-awake * shared) / slots);
  const slotSeconds = slots * (1 - vacant) * SECONDS_PER_MONTH;
  const units = sumUnits([
    [{ ...pushWakeUp, writeUnits: 2 * shared, readUnits: streams > 1 ? 1 : 0 }, wakeUps],
    [pushTenSeconds, slotSeconds / 10],
    [pushWakeUp, wakeUps],
    [OPERATION_UNITS.tailRead, runnerSeconds * busyShare * (busy - idle)],
    // A run includes one call and the polls of its quiet time.
    [{ ...pushRun, gets: 0 }, runs],
    [pushCall, claims * targets + retry.retries - runs],
    [DEFERRAL_UNITS, deferrals(workload, push) * targets * streams * SECONDS_PER_MONTH],
    [pushTenSeconds, (runnerSeconds - runs * QUIET_SECONDS) / 10],
  ]);
  return {
    units,
    asleep,
    runs: runs * (1 - shared * (1 - vacant)),
    runnerSeconds: runnerSeconds * (1 - shared) + slotSeconds,
    apiSeconds: (wakeUps * wakeUpMs(workload)) / 1_000,
  };
}
