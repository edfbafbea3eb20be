/**
 * Step 5 of a publish: sends the conditional update that makes a commit visible (PROTOCOL R1, R12a,
 * R17). It is a transaction if the commit writes other items too. It is sent once.
 */
import { assert } from '../../../core/assert.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { isSameUlid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { scheduleExpiryOnce } from '../expiry/record-activity.ts';
import type { UpdateRequest } from '../shared/table.ts';
import { placeRefs } from '../streams/placed-refs.ts';
import { conflictWith, type Retry } from './commit-attempt.ts';
import type { CommitRun } from './commit-run.ts';
import { type CommitConflict, otherSteps, transactCommit } from './commit-transaction.ts';
import { commitUpdate, REFS_MAX } from './commit-update.ts';
import { scheduleClosingSegment } from './maintain-tail.ts';
import { type Overload, unlessThrottled } from './overload.ts';
import type { UploadedCommit } from './planned-commit.ts';
import { storeNewNames } from './publisher-list.ts';
import { findCommit, type Stored } from './recover-commit.ts';
import { excessRef, spillFullItems } from './spill-refs.ts';

/** Returns `lost` if the update may or may not apply. */
export async function updateTail(
  run: CommitRun,
  commit: UploadedCommit,
): Promise<Stored | Retry | { readonly kind: 'lost' }> {
  const { stream, plan, overload } = commit;
  // A congested tail that is behind with its spills gets no commit, which leaves the capacity to them.
  if (overload === 'congestion' && excessRef(stream.tail)) return postponed(overload);
  await writePrerequisites(run.context, commit);
  try {
    const sent = await promptly(run, commit, (context) => sendCommit(context, commit));
    if (sent.kind === 'conflict')
      return await promptly(run, commit, (context) => afterConflict(context, sent));
    if (sent.kind === 'stored') {
      const parts = plan.parts.map(({ part }) => part);
      run.context.chunks.keep(stream.tail.streamId, sent.placement, parts);
    }
    return sent;
  } catch (error) {
    if (error instanceof StoreError && error.sideEffects === 'possible') return { kind: 'lost' };
    throw error;
  }
}

/** Writes the items that the commit will make necessary. They go first, so that a crash cannot lose them. */
async function writePrerequisites(context: AwsContext, commit: UploadedCommit): Promise<void> {
  await Promise.all([storeNewNames(context, commit), scheduleClosingSegment(context, commit)]);
  await scheduleExpiryOnce(context, commit.stream);
}

async function sendCommit(
  context: AwsContext,
  commit: UploadedCommit,
): Promise<Stored | CommitConflict> {
  const update = commitUpdate(commit);
  const others = otherSteps(commit);
  if (others.length === 0) return await sendUpdate(context, commit, update);
  const tail = { kind: 'update', ...update } as const;
  // A transaction returns no items, so finding the offsets takes another read.
  const conflict = await transactCommit(context, commit, { tail, others });
  return conflict ?? (await findCommit(context, commit));
}

async function sendUpdate(
  { table, streams }: AwsContext,
  { stream: before, ulid }: UploadedCommit,
  update: UpdateRequest,
): Promise<Stored | CommitConflict> {
  const result = await table.update({ ...update, lateEffect: 'concurrent' }, 'once');
  if (result.kind === 'conflict')
    return { kind: 'conflict', stream: await streams.adopt(before.name, result.item), changed: [] };
  assert(result.item !== undefined, 'a commit returned no tail');
  const stream = streams.committed(before, result.item);
  const placement = placeRefs(stream.tail, stream.tail.refs).at(-1);
  assert(placement !== undefined && isSameUlid(placement.ulid, ulid), 'a commit without its ref');
  return { kind: 'stored', stream, placement };
}

/**
 * Ends an attempt whose condition failed. A tail that is full of refs is spilled first, or the next
 * one would fail too.
 */
async function afterConflict(context: AwsContext, { stream, changed }: CommitConflict) {
  const isFull = stream !== undefined && stream.tail.refs.length >= REFS_MAX;
  return conflictWith(isFull ? await spillFullItems(context, stream) : stream, changed);
}

/** Runs `write`. Under overload, a throttled update postpones the commit instead of being sent again. */
async function promptly<Result>(
  run: CommitRun,
  commit: UploadedCommit,
  write: (context: AwsContext) => Promise<Result>,
): Promise<Result | Retry> {
  if (commit.overload === undefined) return await write(run.context);
  const result = await unlessThrottled(run.context, write);
  return result === 'throttled' ? postponed(commit.overload) : result;
}

/** Ends an attempt that an overloaded tail cannot take. */
function postponed(overload: Overload): Retry {
  return { kind: 'retry', why: 'overloaded', overload };
}
