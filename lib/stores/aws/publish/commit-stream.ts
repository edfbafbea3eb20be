/**
 * Commits appends to one stream (PROTOCOL R1). These are steps 3 to 6 of "A publish" in the
 * architecture, whose steps 1 and 2 have validated the publishes and combined them.
 * `commit-run.ts` has what happens between two attempts.
 */

import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import type { Append } from '../../../ports/log-store.ts';
import { StoreError, withPossibleEffects } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { delayMessages } from '../delayed/delay-messages.ts';
import { wakeForDelayed } from '../delayed/wake-deliverer.ts';
import { announceDelays } from '../expiry/record-activity.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { advancePublishers } from './advance-publishers.ts';
import { type Attempt, isRetry, type Retry, type Snapshot } from './commit-attempt.ts';
import { keyTagOf } from './commit-key-tag.ts';
import { placeOutcomes } from './commit-plan.ts';
import { type CommitRun, runAttempts, startRun } from './commit-run.ts';
import { attemptCreation } from './create-by-commit.ts';
import { deriveBundle } from './derive-bundle.ts';
import { maintainAfterCommit, openedSegment } from './maintain-tail.ts';
import { planAttempt } from './plan-attempt.ts';
import type { PlannedCommit, UploadedCommit } from './planned-commit.ts';
import { recoverCommit, type Stored } from './recover-commit.ts';
import { updateTail } from './update-tail.ts';

/** Commits the appends in order, and returns an outcome for each. One run takes as many as fit in one commit. */
export async function commitToStream(
  context: AwsContext,
  name: StreamName,
  appends: readonly Append[],
): Promise<readonly CommitOutcome[]> {
  const outcomes: CommitOutcome[] = [];
  try {
    while (outcomes.length < appends.length) {
      const run = startRun(context, name, appends.slice(outcomes.length));
      outcomes.push(...(await runAttempts(run, createOrCommit)));
    }
    return outcomes;
  } catch (error) {
    // The next request loads the tail, because only a load shows whether the stored one is damaged.
    if (!(error instanceof StoreError)) context.streams.evict(name);
    // Appends stored by an earlier run receive this error too.
    throw outcomes.some(({ kind }) => kind === 'stored') ? withPossibleEffects(error) : error;
  }
}

/** One attempt: it creates the stream, or commits to it and checks that it has not expired meanwhile. */
async function createOrCommit(run: CommitRun, { stream, isFresh }: Snapshot): Promise<Attempt> {
  if (stream === undefined) return await attemptCreation(run, isFresh);
  const result = await attemptCommit(run, stream, isFresh);
  if (isRetry(result)) return result;
  const exists = await announceDelays(run.context, stream, run.appends);
  return exists ? result : { kind: 'retry', why: 'expired' };
}

/** Commits to a stream that exists. Each step can end the attempt with a reason for a retry. */
async function attemptCommit(
  run: CommitRun,
  stream: CachedStream,
  isFresh: boolean,
): Promise<Attempt> {
  // Step 3: decide whether each publish is stored, a duplicate, or rejected.
  const planned = await planAttempt(run, stream, isFresh);
  if (isRetry(planned)) return planned;
  const appendsMessages = planned.plan.parts.length > 0;
  const delaysMessages = planned.plan.delayed.length > 0;
  if (!appendsMessages && !delaysMessages) return await advancePublishers(run.context, planned);

  // Step 4: upload one object under a unique name. No reader can see it yet.
  // Meanwhile, a sleeping push runner gets its wake item, and then its invoke.
  const commit = await upload(run, planned);
  if (isRetry(commit)) return commit;
  if (!appendsMessages) return await delayMessages(run.context, commit);

  // Step 5: assign the offsets and reference the object, in one conditional update of the tail.
  const response = await updateTail(run, commit);

  // Step 6: if the response was lost, find out whether the update has applied.
  const stored = response.kind === 'lost' ? await recover(run.context, commit) : response;
  if (isRetry(stored)) return stored;

  await afterCommit(run, commit, stored);
  return { kind: 'done', outcomes: placeOutcomes(commit.plan, stored.placement) };
}

/** Uploads the plan's object, unless an earlier attempt has. */
async function upload(run: CommitRun, planned: PlannedCommit): Promise<UploadedCommit | Retry> {
  const { uploader, wakeUp, pacer } = run;
  const [{ ulid, isExpress, isNew }] = await Promise.all([
    uploader.put(planned),
    wakeUp.duringUpload(planned),
  ]);
  const overload = pacer.possibleOverload(planned);
  // A busy tail has probably changed during the upload, and an update that fails is billed too.
  if (overload && isNew) return { kind: 'retry', why: 'stale', overload };
  return { ...planned, ulid, isExpress, overload, keyTag: keyTagOf(planned) };
}

/** Finds a commit whose response was lost, or says why it is safe to send another. */
async function recover(context: AwsContext, commit: UploadedCommit): Promise<Stored | Retry> {
  const { stream, ulid, plan } = commit;
  const found = await recoverCommit(context, { stream, ulid, isNamed: plan.isNamed });
  if (found.kind === 'stored') return found;
  return { kind: 'retry', why: plan.isNamed ? 'unanswered' : 'fenced', stream: found.stream };
}

/** The work between a commit and its response. The commit is durable, so each step logs its own failure. */
async function afterCommit(
  { context, wakeUp }: CommitRun,
  commit: UploadedCommit,
  { stream, placement }: Stored,
): Promise<void> {
  const { plan, values } = commit;
  await wakeUp.afterCommit(commit);
  await maintainAfterCommit(context, stream, openedSegment(stream, plan, placement));
  await values.afterCommit(context, plan, stream);
  await wakeForDelayed(context, plan.delayed);
  await deriveBundle(context, stream.tail, placement.base);
}
