/** Appends to a queue within its limits. Every route into a queue goes through here (SPEC Q5, Q6). */

import { isDefaultExchange } from '../../core/dead-letters/target.ts';
import { FOLLOW_UP_MS } from '../../core/groups/next-check.ts';
import type { CommitOutcome } from '../../core/log/commit-batch.ts';
import type { StreamId, StreamName } from '../../core/log/ids.ts';
import { admissionOf, type Origin } from '../../core/queues/admission.ts';
import { isStampedAhead } from '../../core/queues/arrivals.ts';
import { queueRulesOf } from '../../core/queues/queue-settings.ts';
import {
  indexKey,
  isBounded,
  isExpiring,
  isRegulated,
  NEW_QUEUE,
  type QueueRules,
} from '../../core/queues/queue-state.ts';
import type { Append, Batch } from '../../ports/log-store.ts';
import type { Components } from '../components.ts';
import { isGone, loadGroup, queueReference } from '../groups/load-group.ts';
import { decodeBatch, encodeBatch, mentions } from '../shared/record-headers.ts';
import { loadQueueStream, type QueueStream } from '../streams/load-stream.ts';
import { capacityOf } from './queue-capacity.ts';
import { updateDefinition } from './queue-catalog.ts';
import { deliveryProperties, STEP_MESSAGES_MAX } from './queued-messages.ts';
import { watchQueue } from './sweep-queue.ts';

export interface QueueAppend extends Append {
  readonly ifStreamId: StreamId;
}

export interface QueueAppendResult {
  readonly outcome: CommitOutcome;
  /** The outcome covers this many leading messages. The queue had no room for the rest. */
  readonly count: number;
  /** The caller must run `enforceQueue`. */
  readonly needsSweep: boolean;
  /** The queue dead-letters the messages that it has no room for. */
  readonly deadLettersRejected?: boolean;
}

export interface AppendOptions {
  readonly origin: Origin;
  /** Stores the leading messages that fit, instead of all or none. */
  readonly storesPrefix?: boolean | undefined;
  /** Saves a read if the caller has just loaded the stream. */
  readonly stream?: QueueStream;
}

/** A queue that admits nothing of this origin counts as not found. */
export async function appendToQueue(
  components: Components,
  append: QueueAppend,
  options: AppendOptions,
): Promise<QueueAppendResult> {
  const { stream: name, batch } = append;
  try {
    const stream = options.stream ?? (await loadQueueStream(components, name, append.ifStreamId));
    const admission = admissionOf(queueRulesOf(stream.definition), options.origin);
    if (admission === 'none') return notFound(batch);
    const expirationMs = shortestExpiration(batch);
    const rules = await prepareQueue(components, name, { stream, expirationMs });
    const limited =
      admission === 'within_limits'
        ? { ...append, capacity: await capacityOf(components, name, batch) }
        : append;
    const result = await submit(components, limited, options);
    const { outcome } = result;
    const needsSweep =
      outcome.kind === 'stored' &&
      isRegulated(rules) &&
      (await isSweepUrgent(components, name, { ...outcome, rules, expirationMs }).catch(
        () => true,
      ));
    return { ...result, needsSweep, deadLettersRejected: rules.deadLettersRejected };
  } catch (error) {
    if (!isGone(error)) throw error;
    return notFound(batch);
  }
}

function notFound({ count }: Batch): QueueAppendResult {
  return { outcome: { kind: 'reject', code: 'stream_not_found' }, count, needsSweep: false };
}

async function submit({ appends }: Components, whole: Append, { storesPrefix }: AppendOptions) {
  for (let append = whole; ;) {
    const outcome = await appends.submit(append);
    const fitting =
      outcome.kind === 'reject' && outcome.code === 'queue_full' ? outcome.fitting : 0;
    if (!storesPrefix || fitting === 0) return { outcome, count: append.batch.count };
    append = prefixOf(whole, fitting);
  }
}

function prefixOf(append: Append, count: number): Append {
  const { batch, publisher, delays, records, recordedBefore } = append;
  return {
    ...append,
    batch: encodeBatch(decodeBatch({ ...batch, count }), batch.jsonChecked),
    ...(publisher && { publisher: { ...publisher, ids: publisher.ids.slice(0, count) } }),
    ...(delays && { delays: delays.filter(({ index }) => index < count) }),
    ...(records && { records: records.filter(({ index }) => index < count) }),
    ...(recordedBefore && { recordedBefore: recordedBefore.filter((index) => index < count) }),
  };
}

/** Infinity if no message has an expiration. */
export function shortestExpiration(batch: Pick<Batch, 'records' | 'count'>): number {
  const records = mentions(batch, '"expiration"') ? decodeBatch(batch) : [];
  return Math.min(...records.map((record) => deliveryProperties(record).expirationMs));
}

/** Makes sure that the messages about to be appended are swept, even if this process crashes. */
export async function prepareQueue(
  components: Components,
  name: StreamName,
  { stream, expirationMs }: { readonly stream: QueueStream; readonly expirationMs: number },
): Promise<QueueRules> {
  const isFirstExpiration = Number.isFinite(expirationMs) && !stream.definition.has_expirations;
  const rules = queueRulesOf(
    isFirstExpiration
      ? await updateDefinition(components, name, (before) => ({ ...before, has_expirations: true }))
      : stream.definition,
  );
  if (isRegulated(rules)) await watchQueue(components, name);
  return rules;
}

interface Appended {
  readonly rules: QueueRules;
  readonly expirationMs: number;
  readonly start: number;
  readonly end: number;
}

/** A watch counts only if it outlasts the skew between clocks. */
const WATCH_LEFT_MS_MIN = 10_000;
/** The schedule may run a minute after a check is due, and then has a backlog to index. */
const WATCH_LATE_MS_MAX = 120_000;

/** Most publishes can leave their messages to the next receive or scheduled check, which saves a write. */
async function isSweepUrgent(
  components: Components,
  name: StreamName,
  { rules, expirationMs, start, end }: Appended,
): Promise<boolean> {
  if (isBounded(rules) && rules.dropsHead) return true;
  if (indexKey(rules) === '') return false;
  const { state, stream } = await loadGroup(components, queueReference(name));
  const { indexed, expiries, watchedUntilMs } = state.queue ?? NEW_QUEUE;
  const nowMs = components.clock.nowMs();
  if (isExpiring(rules) && isStampedAhead(stream.timeMs, nowMs)) return true;
  // Only one of many concurrent publishers starts on a backlog.
  const isMilestone = Math.floor(start / STEP_MESSAGES_MAX) < Math.floor(end / STEP_MESSAGES_MAX);
  if (isMilestone && end - indexed >= STEP_MESSAGES_MAX / 2) return true;
  const lifetimeMs = Math.min(expirationMs, rules.ttlMs ?? expirationMs);
  if (!Number.isFinite(lifetimeMs)) return false;
  const [untilCheckMs, untilWatchMs] = [(state.leaseDueMs ?? 0) - nowMs, watchedUntilMs - nowMs];
  const isCheckedInTime = untilCheckMs > 0 && untilCheckMs <= lifetimeMs && expiries.length > 0;
  const isWatchedInTime =
    untilWatchMs >= WATCH_LEFT_MS_MIN && untilWatchMs + WATCH_LATE_MS_MAX <= lifetimeMs;
  // An earlier expiry keeps the schedule running, and its check looks for new messages when it ends.
  const isBeingChecked =
    untilCheckMs <= 0 &&
    untilCheckMs > -FOLLOW_UP_MS &&
    lifetimeMs > 0 &&
    expiries.some(({ dueMs }) => dueMs <= nowMs + lifetimeMs);
  return !isCheckedInTime && !isBeingChecked && !isWatchedInTime;
}

/** Records the exchange that routed the messages. */
export function withExchange(batch: Batch, name: string | undefined): Batch {
  if (name === undefined || isDefaultExchange(name)) return batch;
  const exchange = Buffer.from(name);
  return encodeBatch(
    decodeBatch(batch).map((record) => ({ ...record, exchange })),
    batch.jsonChecked,
  );
}
