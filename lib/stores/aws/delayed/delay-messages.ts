/**
 * Commits a plan that only delays messages (PROTOCOL R12a), as a transaction that checks the tail,
 * or as one put for a single unconditional message. Recovery looks for the messages themselves; if
 * they are absent they may have been released, so the outcome is unknown.
 */

import { StoreError } from '../../../ports/store-error.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { type Attempt, conflictWith, type Retry } from '../publish/commit-attempt.ts';
import type { StreamCommitPlan } from '../publish/commit-plan.ts';
import { otherSteps, transactCommit } from '../publish/commit-transaction.ts';
import { delayStep } from '../publish/commit-update.ts';
import { fenceUlid } from '../publish/fence-ulid.ts';
import { maintainAfterCommit } from '../publish/maintain-tail.ts';
import { overloaded } from '../publish/overload.ts';
import type { UploadedCommit } from '../publish/planned-commit.ts';
import { storeNewNames } from '../publish/publisher-list.ts';
import { outcomeUnknown } from '../publish/recover-commit.ts';
import { publisherHash } from '../shared/table-key.ts';
import { bulkKeyOf, isBulk, loadBulk } from './bulk-item.ts';
import { storedTimers } from './delayed-bodies.ts';
import { encodeTimer, keyOfTimer } from './timer-item.ts';
import { wakeForDelayed } from './wake-deliverer.ts';

/** A transaction that waited this long for others has a stale condition each time. */
const CONTENDED_MS = 2_000;

/** True for one message that assumes only that the stream exists. */
export function isSinglePut(plan: StreamCommitPlan): boolean {
  const { parts, delayed, publishers, hasValues, token, exchangeRecords } = plan;
  const isOne = parts.length === 0 && delayed.length === 1;
  const isUnbound = publishers.size === 0 && !hasValues && exchangeRecords.length === 0;
  return isOne && isUnbound && token === undefined;
}

export async function delayMessages(context: AwsContext, commit: UploadedCommit): Promise<Attempt> {
  const { plan } = commit;
  const retry = await (isSinglePut(plan) ? delayByPut : delayByTransaction)(context, commit);
  if (retry) return retry;
  await wakeForDelayed(context, plan.delayed);
  return { kind: 'done', outcomes: plan.outcomes };
}

/** Never resent: the first put may have been released already, which would deliver it twice. */
async function delayByPut(context: AwsContext, { plan, ulid }: UploadedCommit): Promise<undefined> {
  const [timer] = storedTimers(plan.delayed, ulid);
  if (timer === undefined) return;
  try {
    await context.table.put({ item: encodeTimer(timer), lateEffect: 'concurrent' }, 'once');
  } catch (error) {
    const isHeld = isLost(error) && (await isAnyStored(context, plan, ulid).catch(() => false));
    if (!isHeld) throw error;
  }
}

/** Returns undefined once the messages are stored. */
async function delayByTransaction(
  context: AwsContext,
  commit: UploadedCommit,
): Promise<Retry | undefined> {
  const startMs = context.clock.elapsedMs();
  await storeNewNames(context, commit);
  try {
    const steps = { tail: delayStep(commit), others: otherSteps(commit) };
    const conflict = await transactCommit(context, commit, steps);
    if (conflict !== undefined) {
      const isContended = context.clock.elapsedMs() - startMs >= CONTENDED_MS;
      if (isContended && commit.overload) throw overloaded(commit.overload);
      return conflictWith(conflict.stream, conflict.changed);
    }
  } catch (error) {
    if (!isLost(error)) throw error;
    const retry = await afterLostResponse(context, commit);
    if (retry) return retry;
  }
  await maintainAfterDelay(context, commit);
  return undefined;
}

/**
 * Returns undefined if a message is found, which proves the whole transaction. Named publishers can
 * retry, since ids deduplicate.
 */
async function afterLostResponse(
  context: AwsContext,
  { stream, plan, ulid }: UploadedCommit,
): Promise<Retry | undefined> {
  const { name, tail } = stream;
  try {
    // Without the fence, the write could apply after the check.
    if (!plan.isNamed) await context.streams.adopt(name, await fenceUlid(context, stream, ulid));
    if (await isAnyStored(context, plan, ulid)) return undefined;
    const now = plan.isNamed ? await context.streams.load(name) : undefined;
    if (now?.tail.streamId === tail.streamId)
      return { kind: 'retry', why: 'unanswered', stream: now };
  } catch (cause) {
    throw outcomeUnknown(cause);
  }
  throw outcomeUnknown();
}

async function isAnyStored(
  { table }: AwsContext,
  { delayed }: StreamCommitPlan,
  ulid: Ulid,
): Promise<boolean> {
  if (delayed[0] && isBulk(delayed))
    return (await loadBulk(table, bulkKeyOf(delayed[0].message.id, ulid))) !== undefined;
  return (await table.getMany(delayed.map(({ message }) => keyOfTimer(message)))).length > 0;
}

function isLost(error: unknown): boolean {
  return error instanceof StoreError && error.sideEffects === 'possible';
}

/** Transactions do not return the tail, so reload it if new publishers may have overfilled it. */
async function maintainAfterDelay(
  context: AwsContext,
  { stream, plan, values }: UploadedCommit,
): Promise<void> {
  const isCacheCurrent = [...plan.publishers.keys()].every((publisher) =>
    stream.tail.publishers.has(publisherHash(publisher)),
  );
  try {
    const now = isCacheCurrent ? undefined : await context.streams.load(stream.name);
    if (now !== undefined) await maintainAfterCommit(context, now);
    await values.afterCommit(context, plan, now);
  } catch (error) {
    context.telemetry.error('tail_upkeep_failed', { stream_id: stream.tail.streamId, error });
  }
}
