/**
 * A run: the attempts to store consecutive appends with one commit. An attempt that fails only
 * says why, and `prepareRetry` decides from that reason how the next one begins.
 */
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import type { Append } from '../../../ports/log-store.ts';
import { StoreError, withPossibleEffects } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { expectsSleep, RunnerWakeUp } from '../push/runner-wake-up.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { Deduplicator } from '../values/deduplicator.ts';
import { type Attempt, isRetry, type Retry, type Snapshot } from './commit-attempt.ts';
import { Uploader } from './commit-object.ts';
import { Pacer } from './commit-pacer.ts';
import { type Overload, wasThrottled } from './overload.ts';
import { outcomeUnknown } from './recover-commit.ts';

const ATTEMPTS_MAX = 32;

/** Everything that outlives an attempt. Each of the four objects keeps the state of its own concern. */
export interface CommitRun {
  readonly context: AwsContext;
  readonly name: StreamName;
  readonly deduplicator: Deduplicator;
  readonly uploader: Uploader;
  readonly pacer: Pacer;
  readonly wakeUp: RunnerWakeUp;
  /** The appends to commit. Only the creation of the stream replaces them. */
  appends: readonly Append[];
  /** Whether an earlier attempt was unanswered, so that its write may still apply. */
  mayApply: boolean;
}

export function startRun(
  context: AwsContext,
  name: StreamName,
  appends: readonly Append[],
): CommitRun {
  return {
    context,
    name,
    deduplicator: new Deduplicator(context),
    uploader: new Uploader(context),
    pacer: new Pacer(context),
    wakeUp: new RunnerWakeUp(context),
    appends,
    mayApply: false,
  };
}

type AttemptFrom = (run: CommitRun, snapshot: Snapshot) => Promise<Attempt>;

/**
 * Returns the outcomes of a prefix of the appends. While a write may apply, no failure is reported
 * as harmless (SPEC P7).
 */
export async function runAttempts(
  run: CommitRun,
  attempt: AttemptFrom,
): Promise<readonly CommitOutcome[]> {
  const outcomes = await repeatUntilDone(run, attempt).catch((error: unknown) => {
    throw run.mayApply ? withPossibleEffects(error) : error;
  });
  if (outcomes === undefined) {
    throw new StoreError(
      `the commit conflicted with other writers ${ATTEMPTS_MAX} times; retry the request`,
      { kind: 'unavailable', sideEffects: run.mayApply ? 'possible' : 'none' },
    );
  }
  // The unanswered write may have applied before the publisher was fenced or the stream deleted.
  if (run.mayApply && outcomes.some(({ kind }) => kind === 'reject')) throw outcomeUnknown();
  return outcomes;
}

/** Returns undefined if no attempt is left. */
async function repeatUntilDone(run: CommitRun, attempt: AttemptFrom) {
  let snapshot = expectsSleep(run.context, run.name) ? await load(run) : cached(run);
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    run.pacer.beginAttempt();
    const result = await attempt(run, snapshot);
    if (!isRetry(result)) return result.outcomes;
    snapshot = await prepareRetry(run, snapshot, result);
  }
  return undefined;
}

/** Waits as long as the reason requires, and returns the snapshot for the next attempt. */
async function prepareRetry(run: CommitRun, before: Snapshot, retry: Retry): Promise<Snapshot> {
  switch (retry.why) {
    case 'stale':
      return await reload(run, before, retry.overload);
    case 'overloaded':
      await run.pacer.waitOut(retry.overload);
      return await reload(run, before, retry.overload);
    case 'conflict':
      run.deduplicator.closeClaims(retry.changed);
      return await retryAfterBackoff(run, before, retry.stream);
    case 'fenced':
      run.uploader.discard();
      return await retryAfterBackoff(run, before, retry.stream);
    case 'unanswered':
      run.uploader.discard();
      run.mayApply = true;
      // The timeout has taken the place of a backoff.
      return { stream: retry.stream, isFresh: true };
    case 'expired':
      run.uploader.discard();
      return await load(run);
  }
}

/** Waits for other writers, and then reads the tail again. A stale cache is not contention, and needs no wait. */
async function retryAfterBackoff(
  run: CommitRun,
  before: Snapshot,
  seen: CachedStream | undefined,
): Promise<Snapshot> {
  if (!before.isFresh) return { stream: seen, isFresh: true };
  const hasWaited = await run.pacer.backOff();
  return hasWaited ? await load(run) : { stream: seen, isFresh: true };
}

/**
 * Reads the tail again. Under congestion that read only paces the commit, so its throttling must
 * not fail the commit.
 */
async function reload(run: CommitRun, before: Snapshot, overload?: Overload): Promise<Snapshot> {
  const startMs = run.context.clock.elapsedMs();
  try {
    return await load(run);
  } catch (error) {
    if (overload === 'congestion' && wasThrottled(run.context, error, startMs)) return before;
    throw error;
  }
}

async function load({ context, name }: CommitRun): Promise<Snapshot> {
  return { stream: await context.streams.load(name), isFresh: true };
}

function cached({ context, name }: CommitRun): Snapshot {
  return { stream: context.streams.cached(name), isFresh: false };
}
