/**
 * Releases one batch of a shard's due messages: steps 4 to 9 of "A delay" in the architecture (PROTOCOL R12). The batch
 * is stored as a numbered plan before anything is sent, and any process that finds the plan open executes it. Every step
 * can be repeated, so each message is released once despite crashes, lost responses and concurrent processes.
 */

import { assert } from '../../../core/assert.ts';
import { streamId } from '../../../core/log/ids.ts';
import type { DueMessage, Released, ReleaseOptions } from '../../../ports/timers.ts';
import { releasedRecord } from '../../format/stored-queue.ts';
import type { AwsContext } from '../aws-context.ts';
import { mintUlid, transactionToken } from '../publish/mint-ulid.ts';
import type { Item, UpdateRequest } from '../shared/table.ts';
import { shardKey } from '../shared/table-key.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';
import { decodeEntry } from './bulk-item.ts';
import type { ChosenPlan, PlanChooser } from './choose-plan.ts';
import { putDelayedObject, timerPuts } from './delayed-bodies.ts';
import type { RecordReader } from './due-messages.ts';
import {
  closePlan,
  type Damaged,
  deleteMessages,
  dueAt,
  type Execution,
  isAccepted,
  type Sent,
  sendMessages,
} from './execute-plan.ts';
import type { PlanOwnership } from './plan-ownership.ts';
import { findLost, reachedBy, summarizePlan, summarizeStep } from './plan-summary.ts';
import type { ShardPoll } from './poll-shard.ts';
import {
  decodeShard,
  newShard,
  type OpenPlan,
  planUpdate,
  type ShardState,
  stepUpdate,
} from './shard-item.ts';

/** The state that the batches of one shard share during a release. */
export interface ShardRun {
  readonly context: AwsContext;
  readonly shard: number;
  readonly options: ReleaseOptions;
  readonly chooser: PlanChooser;
  readonly ownership: PlanOwnership;
  readonly records: RecordReader;
  /** Takes over the wait for work that the next batch does not depend on. */
  readonly defer: (work: Promise<unknown>) => void;
}

export type BatchResult =
  /** This process closed the plan, or replaced it with a plan for what remains. */
  | { readonly kind: 'released'; readonly released: Released }
  /** Another process is executing the open plan. */
  | { readonly kind: 'taken' }
  /** The next plan would exceed `options.targetsMax`. Nothing was stored. */
  | { readonly kind: 'tooWide' }
  /** The shard changed meanwhile. The next poll shows what is left to do. */
  | { readonly kind: 'changed' };

/**
 * Takes one plan from its choice to its close.
 *
 * If the response to the update that stores, replaces or closes a plan is lost, the table sends the update again. If it
 * had applied, it now fails its own condition, and the batch ends as `changed`. If a step throws instead, a stored plan
 * stays open. Either way, the next batch starts at step 4 and continues from what is stored.
 */
export async function releaseBatch(run: ShardRun, poll: ShardPoll): Promise<BatchResult> {
  const { context, ownership } = run;

  // Step 4: read the shard. If another process is executing its open plan, leave the shard to that process.
  if (ownership.isTaken(poll)) return { kind: 'taken' };
  const shard = await readShard(run);
  if (ownership.isTaken(shard)) return { kind: 'taken' };

  // Step 5: resume the open plan, or else choose the messages and streams of a new one.
  const next = shard.plan ? resumePlan(shard.plan) : await choosePlan(run, shard, poll);
  if (next.kind === 'tooWide' || next.kind === 'changed') return next;

  // Step 6: store a new plan, unless another plan or a cancellation has changed the shard since step 4.
  if (next.kind === 'new' && !(await storeNewPlan(run, shard, next))) return { kind: 'changed' };
  const execution = startExecution(run, next);
  const { plan } = execution;

  // Step 7: send the messages to their streams. A stream that has seen the plan's number ignores them.
  const sent = await sendMessages(context, execution);
  // In two cases the messages stay, and a plan for the remaining streams replaces this one.
  if (sent.kind === 'damaged') return await postponeDamaged(run, plan, sent);
  const hasFurtherStreams = Boolean(plan.sentThrough);
  if (sent.kind === 'sent' && hasFurtherStreams) return await continueFanOut(run, plan, sent);

  // Step 8: delete the messages. From now on, a repeat of step 7 ends as `alreadyDone`.
  const messages = sent.kind === 'sent' ? sent.messages : [];
  const lost = await findLost(context, messages);
  const timers = messages.map(({ timer }) => timer);
  await deleteMessages(context, execution, timers);

  // Step 9: close the plan. Only the process that sees its close succeed reports the messages.
  if (!(await closePlan(context, execution))) return { kind: 'changed' };
  return { kind: 'released', released: summarizePlan(plan, sent, lost) };
}

interface StoredShard extends ShardState {
  /** Undefined before the shard's first plan or cancellation. */
  readonly item: Item | undefined;
}

/** Reads the shard's item. This must precede the listing, or a plan that closed in between would be repeated. */
async function readShard({ context, shard }: ShardRun): Promise<StoredShard> {
  const item = await context.table.get(shardKey(shard));
  return { ...decodeShard(item), item };
}

interface ResumedPlan {
  readonly kind: 'resumed';
  readonly plan: OpenPlan;
}

interface NewPlan extends ChosenPlan {
  readonly kind: 'new';
  readonly plan: OpenPlan;
}

function resumePlan(plan: OpenPlan): ResumedPlan {
  return { kind: 'resumed', plan };
}

/** Lists the due messages, reads their records, routes them, and numbers the plan. */
async function choosePlan(
  { context, options, chooser, ownership, records }: ShardRun,
  shard: StoredShard,
  poll: ShardPoll,
): Promise<NewPlan | { readonly kind: 'tooWide' } | { readonly kind: 'changed' }> {
  // The listing could otherwise see a message whose cancellation is still committing (PROTOCOL R20).
  await awaitTracked(context, shard.item);
  const followsOtherProcess = shard.seq > 0 && !ownership.isOwn(shard.seq);
  if (poll.first && followsOtherProcess)
    chooser.continueRound(decodeEntry(poll.first), options.nowMs());
  const chosen = await chooser.choose(options, records);
  if (chosen === undefined) return { kind: 'changed' };
  if (chosen === 'too_wide') return { kind: 'tooWide' };
  return { ...chosen, kind: 'new', plan: { seq: shard.seq + 1, ...chosen.plan } };
}

/**
 * Writes the plan under the shard's version. Returns false after a conflict. A plan that is then found open counts as
 * another process's, even if the conflict came from resending this write. It is executed after the wait for a takeover.
 */
async function storeNewPlan(run: ShardRun, shard: StoredShard, next: NewPlan): Promise<boolean> {
  const { context, options, ownership } = run;
  if (shard.item === undefined) await context.table.put(newShard(run.shard), 'versioned');
  // This precedes the write, which can apply and still throw. The next release then resumes the plan at once.
  ownership.own(next.plan.seq);
  const postponed = next.postponed ? options.postpone(next.postponed) : [];
  const isStored = await storePlan(context, planUpdate(run.shard, shard, next.plan), postponed);
  if (isStored) next.stored();
  else ownership.disown();
  return isStored;
}

function startExecution(run: ShardRun, next: ResumedPlan | NewPlan): Execution {
  const { shard, options, ownership, defer } = run;
  const { plan } = next;
  return {
    shard,
    plan,
    nowMs: options.nowMs(),
    progressed: ownership.progressReporter(plan.seq),
    defer,
    ...(next.kind === 'new' ? { isResumed: false, messages: next.covered } : { isResumed: true }),
  };
}

/** Routes the messages to the next streams of their fan-out, and stores that step as the next plan (SPEC X11). */
async function continueFanOut(run: ShardRun, plan: OpenPlan, sent: Sent): Promise<BatchResult> {
  const { options } = run;
  const { ids, bulks, sentThrough } = plan;
  const { messages, outcomes } = sent;
  assert(sentThrough !== undefined, 'the last step of a fan-out has no successor');
  const { count, postponed, ...routed } = await options.plan(
    messages.map(({ due }) => ({ ...due, sentThrough })),
  );
  assert(count === messages.length, 'a step must cover every message of its fan-out');
  const reached = ascending(reachedBy(plan, outcomes));
  return await replacePlan(run, {
    successor: { ...routed, seq: plan.seq + 1, ids, bulks, count, reached },
    postponed: postponed ? options.postpone(postponed.map((index) => dueAt(messages, index))) : [],
    released: summarizeStep(plan, outcomes),
  });
}

/** Delays the copies for one damaged stream again, and stores a plan for the other unfinished streams (SPEC L15). */
async function postponeDamaged(
  run: ShardRun,
  plan: OpenPlan,
  { messages, outcomes, damaged }: Damaged,
): Promise<BatchResult> {
  const { destination, indexes } = damaged.sending;
  const copies = indexes
    .map((index) => dueAt(messages, index))
    .filter(({ record }) => record.length > 0)
    .map((message) => ({ ...message, record: releasedRecord(message, destination.id) }));
  const sendings = outcomes
    .filter((one) => one !== damaged && !isAccepted(one))
    .map(({ sending }) => sending);
  const reached = ascending(reachedBy(plan, outcomes).union(new Set(indexes)));
  return await replacePlan(run, {
    successor: { ...plan, seq: plan.seq + 1, sendings, reached },
    postponed: run.options.postpone(copies, destination),
    released: summarizeStep(plan, outcomes),
  });
}

interface Replacement {
  /** The plan for the same messages that the next batch resumes. */
  readonly successor: OpenPlan;
  readonly postponed: readonly DueMessage[];
  /** The messages that the replaced plan has sent. */
  readonly released: Released;
}

/** Replaces the open plan in one write, under its number, so that its messages are never outside a plan. */
async function replacePlan(
  { context, shard, ownership }: ShardRun,
  { successor, postponed, released }: Replacement,
): Promise<BatchResult> {
  if (!(await storePlan(context, stepUpdate(shard, successor), postponed)))
    return { kind: 'changed' };
  ownership.own(successor.seq);
  return { kind: 'released', released };
}

/** Writes a plan together with the messages that it postpones, which share a target. Returns false after a conflict. */
async function storePlan(
  context: AwsContext,
  update: UpdateRequest,
  postponed: readonly DueMessage[],
): Promise<boolean> {
  const { table } = context;
  const [first] = postponed;
  if (first === undefined) return (await table.update(update, 'versioned')).kind === 'done';
  const ulid = mintUlid(context);
  const timers = postponed.map((message) => ({ ...message, message }));
  await putDelayedObject(context, timers, { streamId: streamId(first.target.id), ulid });
  const steps = [{ ...update, kind: 'update' } as const, ...timerPuts(timers, ulid)];
  // After a conflict, the object is deleted with its target.
  return (await table.transact(steps, transactionToken(context))).kind === 'done';
}

function ascending(indexes: ReadonlySet<number>): readonly number[] {
  return [...indexes].sort((a, b) => a - b);
}
