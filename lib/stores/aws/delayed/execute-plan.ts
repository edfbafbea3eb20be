/**
 * The writes that execute a stored plan (PROTOCOL R12): steps 7 to 9 of `releaseBatch`. Any process may repeat them.
 * Their order matters: messages are deleted only after every commit, so a missing message proves that all commits succeeded.
 */
import { assert } from '../../../core/assert.ts';
import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import type { Sending } from '../../../core/delayed/release-plan.ts';
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { Append } from '../../../ports/log-store.ts';
import { isCorrupt } from '../../../ports/store-error.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import { joinBytes } from '../../../wire/bytes.ts';
import { releasedRecord } from '../../format/stored-queue.ts';
import type { AwsContext } from '../aws-context.ts';
import { commitToStream } from '../publish/commit-stream.ts';
import { releasePublisher } from '../publish/publisher-entry.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import { shardKey, timerKey } from '../shared/table-key.ts';
import { existingKeys, getAll } from '../shared/table-reads.ts';
import { bulkBatches, decodeEntry, loadBulks, timersOf } from './bulk-item.ts';
import { removeBodies } from './delayed-bodies.ts';
import { type LoadedTimer, RecordReader } from './due-messages.ts';
import { findAwaited, missingBodyError } from './missing-bodies.ts';
import { type Removal, removeReleased } from './remove-from-bulks.ts';
import { doneUpdate, lastIdOf, type OpenPlan } from './shard-item.ts';
import type { StoredTimer } from './timer-item.ts';

/** Concurrent commits. */
const COMMITS_MAX = 64;
/** Each commit holds a copy of its messages, so a larger one counts as several. */
const COMMIT_BYTES = 512 * 1024;
/** Concurrent batches of 25 deletes. Deleting a thousand messages sequentially would take a second. */
const DELETES_MAX = 8;

/** A stored plan that this process is executing. */
interface ActivePlan {
  readonly shard: number;
  readonly plan: OpenPlan;
  /** Whether the plan was found open. An earlier execution may then have done any part of it. */
  readonly isResumed: boolean;
  /** Called after each commit, and after each batch of bulks. */
  readonly progressed?: () => Promise<void>;
  /** Takes over the wait for work that the next plan does not depend on. */
  readonly defer?: (cleanup: Promise<void>) => void;
}

/** An active plan that has messages to send. The author of a new plan has read them, under the same shard version. */
export type Execution = ActivePlan & { readonly nowMs: number } & (
    | { readonly isResumed: false; readonly messages: readonly LoadedTimer[] }
    | { readonly isResumed: true }
  );

export type SendResult =
  | Sent
  | Damaged
  /** A message is gone, so an earlier execution has sent them all. This one sent nothing. */
  | { readonly kind: 'alreadyDone' };

/** Every stream that still exists has its messages. */
export interface Sent {
  readonly kind: 'sent';
  readonly messages: readonly LoadedTimer[];
  readonly outcomes: readonly StreamOutcome[];
}

/** A stream cannot be decoded. The others may or may not have their messages. */
export interface Damaged extends Omit<Sent, 'kind'> {
  readonly kind: 'damaged';
  /** The outcome of the first such stream. */
  readonly damaged: StreamOutcome;
}

/** The outcome of sending one stream its messages. */
export type StreamOutcome = { readonly sending: Sending } & StreamResult;

type StreamResult =
  /** The stream has them, from this commit or an earlier one. */
  | { readonly kind: 'accepted'; readonly commit: CommitOutcome }
  | { readonly kind: 'streamDeleted' }
  /** All their records are missing, so nothing was sent. */
  | { readonly kind: 'noRecords' }
  /** The stream cannot be decoded, or its commit had not started when another stream could not. */
  | { readonly kind: 'damaged' };

/**
 * Step 7: makes one commit to each stream, as the shard's publisher and with the plan's number as the id. If a commit
 * fails or its outcome stays unknown, this throws and the plan stays open. The stream recognizes a repeat as a duplicate.
 */
export async function sendMessages(context: AwsContext, execution: Execution): Promise<SendResult> {
  const messages = execution.isResumed
    ? await loadMessages(context, execution)
    : execution.messages;
  if (messages === 'gone') return { kind: 'alreadyDone' };
  const outcomes = await sendToAll(context, execution, messages);
  const damaged = outcomes.find(({ kind }) => kind === 'damaged');
  if (damaged) return { kind: 'damaged', messages, outcomes, damaged };
  return { kind: 'sent', messages, outcomes };
}

/**
 * Step 8: deletes whichever messages of the plan are left, and then the objects that only `timers` needed. An execution
 * that was `alreadyDone` knows no timers, so their objects stay until their target is deleted.
 */
export async function deleteMessages(
  context: AwsContext,
  active: ActivePlan,
  timers: readonly StoredTimer[],
): Promise<void> {
  // Bulks come first, because a bulk's pointer has the key of its first pending message.
  await deleteFromBulks(context, active);
  await deleteItems(context, active, timers);
  const cleanup = removeBodies(context, timers);
  if (active.defer) active.defer(cleanup);
  else await cleanup;
}

/** Step 9: removes the plan from the shard, under its number. Returns false if it is no longer the open plan. */
export async function closePlan(
  context: AwsContext,
  { shard, plan }: ActivePlan,
): Promise<boolean> {
  const { kind } = await context.table.update(doneUpdate(shard, plan.seq), 'versioned');
  return kind === 'done';
}

export function isAccepted({ kind }: StreamOutcome): boolean {
  return kind === 'accepted';
}

export function dueAt(messages: readonly LoadedTimer[], index: number): DueMessage {
  const message = messages[index];
  assert(message !== undefined, () => `a plan names message ${index} of ${messages.length}`);
  return message.due;
}

/** Reads the messages of a resumed plan, in its order. Returns `gone` if any has been deleted. */
async function loadMessages(
  context: AwsContext,
  { shard, plan }: ActivePlan,
): Promise<readonly LoadedTimer[] | 'gone'> {
  const items = await getAll(
    context.table,
    plan.ids.map((id) => timerKey(shard, id)),
  );
  const timers = items.flatMap((item) => decodeEntry(item).timer ?? []);
  for (const keys of bulkBatches(plan.bulks))
    for (const bulk of await loadBulks(context, keys))
      timers.push(...timersOf(bulk, bulk.index.through(lastIdOf(plan))));
  if (timers.length < plan.count) return 'gone';
  const messages = await new RecordReader(context).load(timers);
  if (messages === undefined) return 'gone';
  // The plan must stay as it is, because its author may have sent the message, or may still send it.
  const [awaited] = await findAwaited(context, messages);
  if (awaited !== undefined) throw missingBodyError(awaited);
  return messages;
}

async function sendToAll(
  context: AwsContext,
  execution: Execution,
  messages: readonly LoadedTimer[],
): Promise<readonly StreamOutcome[]> {
  const slots = new Slots(COMMITS_MAX);
  return await allEnded(
    execution.plan.sendings.map(async (sending): Promise<StreamOutcome> => {
      const bytes = sending.indexes.reduce((sum, index) => sum + dueAt(messages, index).bytes, 0);
      const send = () => sendToStream(context, execution, { sending, messages });
      try {
        const outcome = await slots.run(send, Math.ceil(bytes / COMMIT_BYTES) || 1);
        await execution.progressed?.();
        return outcome;
      } catch (error) {
        if (!isCorrupt(error)) throw error;
        return { kind: 'damaged', sending };
      }
    }),
  );
}

async function sendToStream(
  context: AwsContext,
  execution: Execution,
  { sending, messages }: { readonly sending: Sending; readonly messages: readonly LoadedTimer[] },
): Promise<StreamOutcome> {
  const append = appendOf(execution, sending, messages);
  if (append === undefined) return { kind: 'noRecords', sending };
  const commit = await commitOne(context, append);
  if (!isRejectedByContent(commit)) return outcomeOf(sending, commit);
  // An older build wrote the plan, or the settings changed since. It may be partly executed, so it cannot be split (SPEC L17).
  context.telemetry.warn('release_unchecked', { stream: append.stream, count: append.batch.count });
  const recordedBefore = Array.from({ length: append.batch.count }, (_, index) => index);
  return outcomeOf(sending, await commitOne(context, { ...append, recordedBefore }));
}

async function commitOne(context: AwsContext, append: Append): Promise<CommitOutcome> {
  const [outcome] = await commitToStream(context, append.stream, [append]);
  assert(outcome !== undefined, 'a commit without an outcome');
  return outcome;
}

function isRejectedByContent(outcome: CommitOutcome): boolean {
  if (outcome.kind !== 'reject') return false;
  return outcome.code === 'invalid_request' || outcome.code === 'too_many_messages';
}

function outcomeOf(sending: Sending, commit: CommitOutcome): StreamOutcome {
  if (commit.kind !== 'reject') return { kind: 'accepted', sending, commit };
  assert(
    commit.code === 'stream_not_found',
    () => `a release was rejected: ${JSON.stringify(commit)}`,
  );
  return { kind: 'streamDeleted', sending };
}

/** Returns undefined if all records are missing. */
function appendOf(
  { shard, plan, nowMs }: Execution,
  { destination, indexes, recordedBefore }: Sending,
  messages: readonly LoadedTimer[],
): Append | undefined {
  const before = new Set(recordedBefore);
  const all = indexes.map((index, place) => ({ due: dueAt(messages, index), place }));
  const left = all.filter(({ due: { record } }) => record.length > 0);
  const last = left.at(-1);
  if (last === undefined) return undefined;
  return {
    stream: destination.name,
    ifStreamId: destination.id,
    batch: {
      count: left.length,
      records: joinBytes(left.map(({ due }) => releasedRecord(due, destination.id))),
      bytes: left.reduce((sum, { due: { bytes } }) => sum + bytes, 0),
      jsonChecked: left.every(({ due: { jsonChecked } }) => jsonChecked),
    },
    // The planner's clock may run ahead, and a timestamp must not precede the due time (SPEC L11).
    timeMs: Math.max(nowMs, dueMsOf(last.due.id)),
    publisher: { name: releasePublisher(shard), ids: left.map(() => plan.seq) },
    recordedBefore: left.flatMap(({ place }, index) => (before.has(place) ? [index] : [])),
  };
}

async function deleteFromBulks(
  context: AwsContext,
  { shard, plan, defer, progressed }: ActivePlan,
): Promise<void> {
  const removal: Removal = {
    select: (index) => index.through(lastIdOf(plan)),
    anchor: () => ({ key: shardKey(shard), update: '' }),
    defer,
  };
  for (const keys of bulkBatches(plan.bulks)) {
    await removeReleased(context, keys, removal);
    await progressed?.();
  }
}

/** Deletes the messages that have items of their own. */
async function deleteItems(
  { table }: AwsContext,
  { shard, plan, isResumed }: ActivePlan,
  timers: readonly StoredTimer[],
): Promise<void> {
  const ids = isResumed
    ? plan.ids
    : timers.flatMap(({ bulk, message }) => (bulk ? [] : message.id));
  const planned = ids.map((id) => timerKey(shard, id));
  // An earlier execution may have deleted some. Deleting those again is billed, so a throttled plan would never end.
  const keys = isResumed ? await existingKeys(table, planned) : planned;
  const parts = Array.from({ length: DELETES_MAX }, (_, part) =>
    keys.filter((_key, index) => index % DELETES_MAX === part),
  );
  await Promise.all(parts.map((part) => table.deleteMany(part)));
}
