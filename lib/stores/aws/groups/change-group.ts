/**
 * Applies a group change (PROTOCOL R15): one update of the hot item, or one transaction if rows
 * change too. Every write is conditional, so a retried transaction takes effect once. A plain
 * update is never resent: after a lost response, its outcome is inferred from the item.
 */

import { assert } from '../../../core/assert.ts';
import { type GroupChange, ROW_CHANGES_MAX } from '../../../core/groups/group-change.ts';
import type { ChangeOutcome, GroupKey } from '../../../ports/groups.ts';
import { StoreError, withPossibleEffects } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { waitOutOverload, wasThrottled } from '../publish/overload.ts';
import { writeAndWakeRunner } from '../push/wake-runner.ts';
import { textOf } from '../shared/attribute.ts';
import type { Item, TransactionStep, UpdateRequest, WriteResult } from '../shared/table.ts';
import { hotKey } from '../shared/table-key.ts';
import {
  type TableContext,
  transactTracked,
  transactTrackedTwice,
} from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { putLease } from './due-lease.ts';
import { loadHot } from './group-cache.ts';
import { bumpGroupsVersion, failedTail, isAbsent, underGroupGeneration } from './group-step.ts';
import { groupUpdate, showsChange } from './group-update.ts';
import { decodeHot } from './hot-item.ts';
import { laneSteps, loadLaneStates } from './lane-item.ts';
import type { RowStep } from './row-item.ts';
import { rowSteps } from './row-item.ts';

export async function changeGroup(
  context: AwsContext,
  { group, stream }: { readonly group: GroupKey; readonly stream: CachedStream },
  change: GroupChange,
): Promise<ChangeOutcome> {
  const { structure, rows = [] } = change;
  assert(rows.length <= ROW_CHANGES_MAX, () => `${rows.length} rows in a change`);
  // Schedule first: a crash may leave a spare entry, but never a missing one (PROTOCOL R14).
  const dueMs = structure?.leaseDueMs ?? undefined;
  if (dueMs !== undefined) {
    const { streamId, groupId, name } = group;
    await putLease(context, { streamId, stream: stream.name, groupId, name, dueMs });
  }

  const root = groupUpdate(hotKey(group.groupId), change);
  const update = root && change.isContested ? { ...root, isPerishable: true } : root;
  const steps = rows.flatMap((one) => rowSteps(group.groupId, one));
  const lanes = laneSteps(group.groupId, change);
  if (hasDuplicateKeys(steps)) return { kind: 'conflict' };
  const isFenced = change.isRequested === true;
  const writer = isFenced ? underGroupGeneration(context, stream, group) : context;
  const startMs = context.clock.elapsedMs();
  try {
    if (lanes.length > 0 && steps.length === 0)
      return await writeLanes(writer, { update, steps: lanes });
    const writes = { update, steps: [...steps, ...lanes], isFenced };
    const first = change.revival?.first;
    const tailStep = bumpGroupsVersion(stream, first);
    const held = (tail: UpdateRequest) => first !== undefined && { ...writes, tail };
    if (!change.revival?.hasTarget)
      return (await write(writer, group, held(tailStep) || writes)).result;
    return await writeAndWakeRunner(context, stream, {
      tailStep,
      isForced: false,
      write: (tail) =>
        write(
          writer,
          group,
          held(tail) || { update, steps: [...writes.steps, { kind: 'update', ...tail }] },
        ),
    });
  } catch (error) {
    return await outcomeOfError(context, error, { group, change, startMs });
  }
}

async function outcomeOfError(
  context: AwsContext,
  error: unknown,
  { group, change, startMs }: Omit<LostResponse, 'error'> & { readonly startMs: number },
): Promise<ChangeOutcome> {
  if (change.isContested && wasThrottled(context, error, startMs)) {
    await waitOutOverload(context, 0, 'congestion');
    return { kind: 'conflict' };
  }
  if (!(error instanceof StoreError) || error.sideEffects === 'none') throw error;
  return await inferOutcome(context, { group, change, error });
}

/**
 * A read that races with a move between rows can yield two changes to one row, and DynamoDB rejects
 * a transaction that writes an item twice.
 */
function hasDuplicateKeys(steps: readonly RowStep[]): boolean {
  const keys = steps.map((step) => (step.kind === 'put' ? textOf(step.item, 's') : step.key.s));
  return new Set(keys).size < keys.length;
}

interface Writes {
  readonly update: UpdateRequest | undefined;
  readonly steps: readonly TransactionStep[];
  /** Set if retention, which starts at the tail, must see the change. */
  readonly tail?: UpdateRequest;
  /** Only a transaction can advance the generation. */
  readonly isFenced?: boolean;
}

/** Needs no tracking: every plan that relies on both the root and a lane is conditional on both. */
async function writeLanes(
  { table, random }: TableContext,
  { update, steps }: Writes,
): Promise<ChangeOutcome> {
  const all = update ? [{ ...update, kind: 'update' } as const, ...steps] : steps;
  const [only] = all;
  const { kind } =
    all.length === 1 && only?.kind === 'update'
      ? await table.update(only, 'once')
      : await table.transact(all, random.hex128());
  return { kind };
}

/** `tail` is the item of the last step, if its condition failed. */
async function write(
  context: TableContext,
  group: GroupKey,
  { update, steps, tail, isFenced }: Writes,
): Promise<{ readonly result: ChangeOutcome; readonly tail?: Item | undefined }> {
  if (update === undefined) return { result: await current(context, group) };
  if (steps.length === 0 && !isFenced)
    return { result: outcomeOfUpdate(await context.table.update(update, 'once')) };
  const written = tail
    ? await transactTrackedTwice(context, [update, tail], steps)
    : await transactTracked(context, update, steps);
  if (written.kind === 'conflict') {
    const kind = isAbsent(written.steps[0]) ? 'gone' : 'conflict';
    return { result: { kind }, tail: failedTail(written, -1) };
  }
  if (written.anchor !== undefined)
    return { result: { kind: 'done', state: decodeHot(written.anchor).state } };
  try {
    return { result: await current(context, group) };
  } catch (cause) {
    // The read had no effect, but the transaction before it did.
    throw withPossibleEffects(cause);
  }
}

function outcomeOfUpdate({ kind, item }: WriteResult): ChangeOutcome {
  if (item === undefined) return { kind: 'gone' };
  return kind === 'done' ? { kind, state: decodeHot(item).state } : { kind };
}

/** Transactions do not return the items they write. */
async function current({ table }: TableContext, group: GroupKey): Promise<ChangeOutcome> {
  const hot = await loadHot(table, group);
  return hot === undefined ? { kind: 'gone' } : { kind: 'done', state: hot.state };
}

interface LostResponse {
  readonly group: GroupKey;
  readonly change: GroupChange;
  readonly error: StoreError;
}

/** Rethrows unless the change is visible: it may still be in flight, or already overwritten. */
async function inferOutcome(
  { table }: TableContext,
  { group, change, error }: LostResponse,
): Promise<ChangeOutcome> {
  if (change.lanes !== undefined) {
    // Another request may have made the same change to a lane, so lanes prove nothing about the root's claims.
    const states = await loadLaneStates(table, group.groupId, [...change.lanes.keys()]).catch(
      () => undefined,
    );
    const isShown = [...change.lanes].every(([index, one]) => {
      const state = states?.get(index);
      return state !== undefined && showsChange(state, one);
    });
    if (!isShown || (change.claims ?? []).length > 0) throw error;
    return { kind: 'done', isInferred: true };
  }
  const hot = await loadHot(table, group).catch(() => undefined);
  if (hot === undefined || !showsChange(hot.state, change)) throw error;
  return { kind: 'done', state: hot.state, isInferred: true };
}
