/**
 * Commits to a missing stream. Appends are rejected until one may create it; the creating
 * transaction includes the first ref (SPEC P12, PROTOCOL R10).
 */
import { assert } from '../../../core/assert.ts';
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import { streamId as asStreamId, type StreamId, type StreamName } from '../../../core/log/ids.ts';
import type { Append } from '../../../ports/log-store.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { encodeChunkObject } from '../../format/chunk-object.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import { encodeTailRef } from '../../format/tail-ref.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { encodeTombstone } from '../maintenance/sweep-streams.ts';
import { bytesValue } from '../shared/attribute.ts';
import { publisherHash } from '../shared/table-key.ts';
import { createStream, type NewStream } from '../streams/create-stream.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import type { FirstRef } from '../streams/tail-item.ts';
import { type Attempt, conflictWith, STALE } from './commit-attempt.ts';
import { planStreamCommit, type StreamCommitPlan } from './commit-plan.ts';
import type { CommitRun } from './commit-run.ts';
import { beforeLast, refOf } from './commit-update.ts';
import { maintainAfterCommit } from './maintain-tail.ts';
import { mintUlid } from './mint-ulid.ts';
import { encodePublisherEntry } from './publisher-entry.ts';
import { storeName } from './publisher-list.ts';

const NAME_TAKEN = { kind: 'reject', code: 'name_taken' } as const;
const NOT_FOUND = { kind: 'reject', code: 'stream_not_found' } as const;

/** The attempt of a run that has found no stream. */
export async function attemptCreation(run: CommitRun, isFresh: boolean): Promise<Attempt> {
  if (!isFresh) return STALE;
  const { context, name } = run;
  const outcomes = await createByCommit(context, name, run.appends);
  if (outcomes !== undefined) return { kind: 'done', outcomes };
  const stream = await context.streams.load(name);
  run.uploader.discard();
  run.appends = withUnusedIds(context, run.appends);
  return conflictWith(stream);
}

/**
 * Gives delayed or keyed appends new ids for the stream. Their stream is created before their commit. If it is deleted
 * in between, its id has a tombstone, and cannot be used again (PROTOCOL R0).
 */
function withUnusedIds({ random }: AwsContext, appends: readonly Append[]): readonly Append[] {
  if (appends.every(({ delays, idempotency }) => !(delays || idempotency))) return appends;
  return appends.map((one) =>
    one.createAs ? { ...one, createAs: asStreamId(random.hex128()) } : one,
  );
}

/** Returns undefined if the stream now exists and the caller should retry. */
async function createByCommit(
  context: AwsContext,
  name: StreamName,
  appends: readonly Append[],
): Promise<readonly CommitOutcome[] | undefined> {
  const plan = planStreamCommit({ state: undefined, record: () => undefined }, appends);
  const creates = plan.outcomes.some(({ kind }) => kind !== 'reject');
  if (creates && (await context.superStreams.reserving(name)) !== undefined) {
    // Later appends were planned as if the creation had succeeded, so reject them too.
    return appends.map(({ createAs }) => (createAs === undefined ? NOT_FOUND : NAME_TAKEN));
  }
  if (plan.delayed.length + plan.recordedKeys.length > 0) {
    // Return the rejections that precede the creating append as their own run.
    const rejectedCount = plan.outcomes.findIndex(({ kind }) => kind !== 'reject');
    if (rejectedCount > 0) return plan.outcomes.slice(0, rejectedCount);
    return await createEmpty(context, name, appends);
  }
  const first = plan.parts[0];
  if (first === undefined) return plan.outcomes;

  const { streamId, timeMs } = first.outcome;
  await putTombstone(context, streamId);
  const ulid = mintUlid(context);
  const bytes = encodeChunkObject(plan.parts.map(({ part }) => part));
  await context.objects.put(chunkObjectName({ streamId, ulid }), bytes);
  const names = [...plan.publishers.keys()];
  await Promise.all(names.map((publisher) => storeName(context.table, streamId, publisher)));
  const stream = { name, streamId, settings: {}, createdMs: timeMs };
  const ref = { ...refOf(plan, ulid), opensSegment: true };
  const isCreated = await createOrFind(context, stream, {
    token: ulid,
    first: {
      ref: bytesValue(encodeTailRef(ref)),
      count: ref.count,
      bytes: ref.bytes,
      lastChunk: beforeLast(plan),
      timeMs,
      publishers: firstPublishers(plan),
    },
  });
  if (!isCreated) return undefined;
  // The commit is durable even if this fails.
  const created = await loadIfPossible(context, name);
  if (created?.tail.streamId === streamId) await maintainAfterCommit(context, created);
  return plan.outcomes;
}

/**
 * Delayed messages can fill a transaction, and keys need a tail's conditions, so the stream is created first and the
 * request retried. A crash in between leaves an empty stream.
 */
async function createEmpty(
  context: AwsContext,
  name: StreamName,
  appends: readonly Append[],
): Promise<undefined> {
  const creating = appends.find(({ createAs }) => createAs !== undefined);
  assert(creating?.createAs !== undefined, 'a commit was planned for a missing stream');
  const { createAs: streamId, timeMs } = creating;
  const stream = { name, streamId, settings: {}, createdMs: timeMs };
  await createOrFind(context, stream, { token: mintUlid(context) });
}

/**
 * Lets the sweeper find the upload if the creation fails. A tombstone whose sweep has begun must
 * not be reset, because that sweep could then delete a live stream.
 */
async function putTombstone({ table, clock }: AwsContext, streamId: StreamId): Promise<void> {
  const deletedMs = clock.nowMs();
  const item = encodeTombstone(streamId, { deletedMs, dueMs: deletedMs + GRACE_MS });
  try {
    // A resend could arrive after the stream is live.
    const result = await table.put(
      { item, condition: 'attribute_not_exists(#w)', lateEffect: 'orphan' },
      'once',
    );
    if (result.kind === 'conflict')
      throw new StoreError('stream creation expired; retry the request', UNTOUCHED);
  } catch (cause) {
    if (!(cause instanceof StoreError)) throw cause;
    throw new StoreError(cause.message, { ...UNTOUCHED, cause });
  }
}

const UNTOUCHED = { kind: 'unavailable', sideEffects: 'none' } as const;

function firstPublishers({ publishers }: StreamCommitPlan): FirstRef['publishers'] {
  return Object.fromEntries(
    [...publishers].map(([name, record]) => [
      publisherHash(name),
      encodePublisherEntry(record, { base: 0 }),
    ]),
  );
}

/** After a lost response, the id decides: only this call can have created that incarnation. */
async function createOrFind(
  context: AwsContext,
  stream: NewStream,
  commit: { readonly token: Ulid; readonly first?: FirstRef },
): Promise<boolean> {
  try {
    return await createStream(context, stream, commit);
  } catch (error) {
    if (!(error instanceof StoreError) || error.sideEffects === 'none') throw error;
    const now = await loadIfPossible(context, stream.name);
    if (now?.tail.streamId === stream.streamId) return true;
    // The request can still apply whenever the name is free.
    throw error;
  }
}

/** A store outage must not fail a commit that is already durable. */
async function loadIfPossible({ streams }: AwsContext, name: StreamName) {
  try {
    return await streams.load(name);
  } catch (error) {
    if (error instanceof StoreError) return undefined;
    throw error;
  }
}
