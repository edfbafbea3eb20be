/**
 * Sends a planned commit (PROTOCOL R1, R12a, R17) as one update, or as a transaction if it writes
 * other items too. The caller recovers from a lost response.
 */
import { assert } from '../../core/assert.ts';
import type { RecordClaim } from '../../core/exchanges/routing-record.ts';
import { isSameUlid, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { timerPuts } from '../delayed/delayed-bodies.ts';
import { markDeliveredSteps } from '../exchanges/record-item.ts';
import type { Item } from '../shared/table.ts';
import type { CachedStream } from '../streams/cached-stream.ts';
import { type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import type { CommitPlan } from './commit-plan.ts';
import { commitUpdate } from './commit-update.ts';
import type { ValueItems } from './load-values.ts';
import { transactionToken } from './mint-ulid.ts';
import type { Side } from './publisher-side.ts';
import { findCommit } from './recover-commit.ts';
import { hasOwnItems, valuePuts } from './value-update.ts';

export interface PlannedCommit {
  readonly stream: CachedStream;
  readonly side: Side;
  readonly items: ValueItems;
  readonly plan: CommitPlan;
  readonly ulid: Ulid;
  readonly isExpress?: boolean;
}

export type Sent =
  | { readonly kind: 'stored'; readonly stream: CachedStream; readonly ref: PlacedRef }
  /** `item` is the current tail, or undefined if the stream is gone. */
  | { readonly kind: 'conflict'; readonly by: 'tail'; readonly item: Item | undefined }
  | { readonly kind: 'conflict'; readonly by: 'value' }
  | { readonly kind: 'conflict'; readonly by: 'record'; readonly changed: readonly RecordClaim[] };

export async function sendCommit(context: AwsContext, commit: PlannedCommit): Promise<Sent> {
  const { timers, taken } = commit.plan;
  return hasOwnItems(commit) || timers.length > 0 || taken.length > 0
    ? await sendTransaction(context, commit)
    : await sendUpdate(context, commit);
}

async function sendUpdate(context: AwsContext, commit: PlannedCommit): Promise<Sent> {
  const { stream: before, side, ulid } = commit;
  const update = commitUpdate({ ...commit, sideVersion: side.version });
  const result = await context.table.update(update, 'once');
  if (result.kind === 'conflict') return { kind: 'conflict', by: 'tail', item: result.item };
  assert(result.item !== undefined, 'a commit returned no tail');
  const stream = context.streams.committed(before, result.item);
  const ref = placeRefs(stream.tail, stream.tail.refs).at(-1);
  assert(ref !== undefined && isSameUlid(ref.ulid, ulid), 'a commit without its ref');
  return { kind: 'stored', stream, ref };
}

/** A transaction returns no items, so finding the offsets takes another read. */
async function sendTransaction(context: AwsContext, commit: PlannedCommit): Promise<Sent> {
  const { stream, plan, side, ulid } = commit;
  const update = commitUpdate({ ...commit, sideVersion: side.version });
  const values = hasOwnItems(commit) ? valuePuts(commit) : [];
  const { taken } = plan;
  const result = await context.table.transact(
    [
      { kind: 'update', ...update },
      ...values,
      ...markDeliveredSteps(stream.name, taken),
      ...timerPuts(plan.timers, ulid),
    ],
    // Not the object's id: a replanned commit may reuse its object but needs a new token.
    transactionToken(context),
  );
  if (result.kind === 'done') {
    const found = await findCommit(context, { stream, ulid });
    return { kind: 'stored', stream: found.stream, ref: found.placement };
  }
  const [tail] = result.steps;
  if (tail?.conditionFailed) return { kind: 'conflict', by: 'tail', item: tail.item };
  const changed = taken.filter((_, at) => result.steps[1 + values.length + at]?.conditionFailed);
  return changed.length > 0
    ? { kind: 'conflict', by: 'record', changed }
    : { kind: 'conflict', by: 'value' };
}
