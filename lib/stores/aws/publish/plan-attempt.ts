/** Step 3 of a publish: reads what the decisions depend on, and plans the commit (PROTOCOL R1, R9, R17). */
import type { RecordClaim } from '../../../core/exchanges/routing-record.ts';
import type { PublisherName } from '../../../core/log/ids.ts';
import type { Append } from '../../../ports/log-store.ts';
import type { AwsContext } from '../aws-context.ts';
import { isSinglePut } from '../delayed/delay-messages.ts';
import { publisherHash } from '../shared/table-key.ts';
import { type CachedStream, streamStateOf } from '../streams/stream-loader.ts';
import { type Retry, STALE } from './commit-attempt.ts';
import { planStreamCommit, type StreamCommitPlan } from './commit-plan.ts';
import type { CommitRun } from './commit-run.ts';
import { unlessThrottled } from './overload.ts';
import type { PlannedCommit } from './planned-commit.ts';
import { loadSide, mergePublishers, NO_SIDE, type Side } from './publisher-side.ts';
import { isSpillStarved, spillFullItems } from './spill-refs.ts';

/** Returns a plan that the tail has room for, and that is safe to act on even if `stream` is stale. */
export async function planAttempt(
  run: CommitRun,
  stream: CachedStream,
  isFresh: boolean,
): Promise<PlannedCommit | Retry> {
  if (isSpillStarved(run.context, stream.tail)) {
    if (isFresh) await spillFullItems(run.context, stream);
    return STALE;
  }
  const planned = await readAndPlan(run, stream);
  const retry = isFresh ? await makeRoom(run, planned) : refuseUnchecked(planned.plan);
  return retry ?? planned;
}

async function readAndPlan(
  { context, appends, deduplicator }: CommitRun,
  stream: CachedStream,
): Promise<PlannedCommit> {
  const [side, values] = await Promise.all([
    neededSide(context, stream, appends),
    deduplicator.read(stream, appends),
  ]);
  const publishers = mergePublishers(stream.tail.publishers, side.entries);
  const base = {
    state: streamStateOf(stream),
    record: (name: PublisherName) => publishers.get(publisherHash(name))?.record,
    values: values.cache,
    keys: values.keys,
    fits: (plan: StreamCommitPlan) => values.fits(plan),
    isOpen: (claim: RecordClaim) => deduplicator.isOpen(claim),
  };
  return { plan: planStreamCommit(base, values.appends), stream, side, values };
}

/** Reads the publishers that were evicted from the tail, if an append's publisher may be among them. */
async function neededSide(
  { table }: AwsContext,
  { tail }: CachedStream,
  appends: readonly Append[],
): Promise<Side> {
  const isNeeded =
    tail.sideVersion > 0 &&
    appends.some(
      ({ publisher }) => publisher && !tail.publishers.has(publisherHash(publisher.name)),
    );
  return isNeeded ? await loadSide(table, tail.streamId) : NO_SIDE;
}

/** Refuses a plan from the cache that no write condition would check: a rejection, a duplicate or a single delay. */
function refuseUnchecked(plan: StreamCommitPlan): Retry | undefined {
  const writesAll = plan.outcomes.every(({ kind }) => kind === 'stored' || kind === 'held');
  return writesAll && !isSinglePut(plan) ? undefined : STALE;
}

/** Makes room in the tail for the plan's values and keys. Returns undefined if it had room already. */
async function makeRoom(
  { context, pacer }: CommitRun,
  { plan, values }: PlannedCommit,
): Promise<Retry | undefined> {
  const room = await unlessThrottled(context, (impatient) =>
    values.makeRoom(impatient, plan, pacer.overloads),
  );
  if (room === 'ready') return undefined;
  return room === 'changed' ? STALE : { kind: 'retry', why: 'overloaded', overload: 'values' };
}
