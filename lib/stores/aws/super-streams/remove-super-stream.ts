/**
 * Deletes super streams and failed creations (PROTOCOL R19). The state changes first, to stop any
 * creation. The record goes last, to reserve the names until every partition is gone.
 */

import { type StreamName, streamId } from '../../../core/log/ids.ts';
import {
  type Partition,
  parseSuperStreamName,
  partitionsOf,
  type SuperStreamName,
} from '../../../core/super-streams/super-stream.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type { SuperStreamEntry, SuperStreamRemoval } from '../../../ports/super-streams.ts';
import type { AwsContext } from '../aws-context.ts';
import { type DueItem, dueStep } from '../maintenance/due-work.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { hexValue } from '../shared/attribute.ts';
import { underGeneration, writeUnderGeneration } from '../shared/generations.ts';
import type { TransactionResult, TransactionStep } from '../shared/table.ts';
import { superStreamKey, tailKey } from '../shared/table-key.ts';
import { getAllConfirmed } from '../shared/transaction-visibility.ts';
import { deleteStream } from '../streams/create-stream.ts';
import { streamIdOf } from '../streams/stream-loader.ts';
import { decodeSuperStream, stateChange } from './super-stream-item.ts';

/** Deletes a thousand partitions in seconds without starving other requests. */
const DELETE_CONCURRENCY = 8;
/** Longer than any request. A slower creation fails its next condition. */
const SWEPT_AFTER_MS = 15 * 60_000;

export async function removeSuperStream(
  context: AwsContext,
  name: SuperStreamName,
): Promise<SuperStreamRemoval> {
  const record = await context.superStreams.record(name);
  if (record?.state === 'deleting') return await finishRequested(context, record.entry);
  if (record?.state !== 'live') return { kind: 'gone' };
  const { entry } = record;
  const change = stateChange(entry, { from: 'live', to: 'deleting' });
  const begun = await transactWithSweep(context, entry, { kind: 'update', ...change });
  // Another deletion started first, so join it.
  if (begun.kind === 'conflict') return await removeSuperStream(context, name);
  context.superStreams.seen({ entry, state: 'deleting' });
  return await finishRequested(context, entry);
}

/** The super stream is already gone for its users, whatever fails here. */
async function finishRequested(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamRemoval> {
  try {
    return await finishRemoval(context, entry);
  } catch (error) {
    throw withPossibleEffects(error);
  }
}

/** Begins a creation or deletion. A sweep that was scheduled separately could run before a stalled step applies. */
export function transactWithSweep(
  context: AwsContext,
  { name, superStreamId: id }: SuperStreamEntry,
  step: TransactionStep,
): Promise<TransactionResult> {
  const dueMs = context.clock.nowMs() + SWEPT_AFTER_MS;
  const sweep = dueStep(context, { kind: 'super_stream', streamId: streamId(id), name, dueMs });
  const { table } = underGeneration(context, superStreamKey(name));
  return table.transact([step, sweep], transactionToken(context));
}

/** Marks the creation as failed and deletes its partitions. Returns undefined if the creation had already ended. */
export async function abandonCreation(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamRemoval | undefined> {
  const change = stateChange(entry, { from: 'creating', to: 'failed' });
  const result = await context.table.update(change, 'versioned');
  const now = result.item && decodeSuperStream(result.item);
  // An earlier attempt may have succeeded with its response lost.
  const isFailed = now?.state === 'failed' && now.entry.superStreamId === entry.superStreamId;
  return result.kind === 'done' || isFailed ? await finishRemoval(context, entry) : undefined;
}

export async function finishRemoval(
  context: AwsContext,
  entry: SuperStreamEntry,
): Promise<SuperStreamRemoval> {
  const failures = new Map<StreamName, unknown>();
  const left = await partitionsLeft(context, entry);
  for (let at = 0; at < left.length; at += DELETE_CONCURRENCY) {
    const batch = left.slice(at, at + DELETE_CONCURRENCY);
    const ended = await Promise.allSettled(
      batch.map(({ name, streamId }) => deleteStream(context, name, streamId)),
    );
    for (const [index, { name }] of batch.entries()) {
      const one = ended[index];
      if (one?.status === 'rejected') failures.set(name, one.reason);
    }
  }
  if (failures.size > 0) {
    const [cause] = failures.values();
    return { kind: 'remaining', partitions: [...failures.keys()], cause };
  }
  const { name, superStreamId: id } = entry;
  const key = superStreamKey(name);
  await writeUnderGeneration(context, key, {
    kind: 'delete',
    key,
    condition: '#i = :id',
    values: { ':id': hexValue(id) },
  });
  return { kind: 'removed' };
}

async function partitionsLeft(
  { table }: AwsContext,
  { name, superStreamId: id, layout }: SuperStreamEntry,
): Promise<readonly Partition[]> {
  const all = partitionsOf(name, id, layout);
  const tails = await getAllConfirmed(
    table,
    all.map((one) => tailKey(one.name)),
  );
  const existing = new Set(tails.map(streamIdOf));
  return all.filter(({ streamId }) => existing.has(streamId));
}

/** Cleans up an interrupted creation or deletion. */
export async function sweepSuperStream(
  context: AwsContext,
  { streamId: id, name }: Pick<DueItem, 'streamId' | 'name'>,
): Promise<void> {
  const parsed = parseSuperStreamName(name ?? '');
  if (parsed.kind !== 'ok') return;
  // The task can be visible before the record of the same transaction (PROTOCOL R20).
  const [item] = await context.table.transactGet([superStreamKey(parsed.name)]);
  if (item === undefined) return;
  const { entry, state } = context.superStreams.seen(decodeSuperStream(item));
  if (streamId(entry.superStreamId) !== id || state === 'live') return;
  const removal = await (state === 'creating' ? abandonCreation : finishRemoval)(context, entry);
  if (removal?.kind === 'remaining') throw removal.cause;
}
