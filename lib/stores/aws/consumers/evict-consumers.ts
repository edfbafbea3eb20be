/**
 * Evicts the least recently written offsets beyond a stream's limit (SPEC C6, PROTOCOL R16). It
 * spares offsets written since the read and never goes below the limit.
 */
import { LRUCache } from 'lru-cache';
import { isWaiting } from '../../../core/clock-skew.ts';
import { planRemoval } from '../../../core/consumers/stored-offset.ts';
import type { ConsumerName, StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { putDue } from '../maintenance/due-work.ts';
import { longReadMsMax } from '../maintenance/long-read.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { numberValue } from '../shared/attribute.ts';
import type { TransactionResult, TransactionStep } from '../shared/table.ts';
import { CONSUMER_PREFIX, consumerKey, consumerPartition } from '../shared/table-key.ts';
import { queryPages } from '../shared/table-reads.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import {
  type ConsumerLimit,
  countDownTo,
  loadCounter,
  setConsumerLimit,
} from './consumer-counter.ts';
import { decodeConsumer, decodeCounter, decodeTag, underTag } from './consumer-item.ts';

const FIRST_EPOCH = 1;
/** The counter takes the last of a transaction's 100 steps. */
const BATCH_SIZE_MAX = 99;
/** The eviction of a stream with more offsets than this is paced. */
const OFFSETS_PER_PAGE = 2_000;
/** About as many as one run can delete. */
const VICTIMS_MAX = 20_000;
const RETRY_MS = 3_600_000;
const PACED_STREAMS_MAX = 1_000;

/** By store and stream, when this process may read the offsets again. */
const nextReads = new WeakMap<AwsContext['streams'], LRUCache<StreamId, number>>();

interface Victim {
  readonly name: ConsumerName;
  readonly writtenMs: number;
  readonly tag: string | undefined;
}

/** Returns false if work is left that no other task covers. */
export async function evictConsumers(
  context: AwsContext,
  { tail: { streamId, epoch }, settings }: CachedStream,
): Promise<boolean> {
  const limit = { limit: effectiveSettings(settings).consumer_limit, revision: epoch };
  const counter = await setConsumerLimit(context.table, streamId, limit);
  // A later settings change has scheduled its own task.
  if (counter === undefined || counter.count <= limit.limit) return true;
  const find = counter.count > OFFSETS_PER_PAGE ? findVictimsOrPostpone : findVictims;
  const victims = await find(context, streamId, limit.limit);
  if (victims === 'postponed') return true;
  if (victims === 'unfinished') return false;
  return await removeExcess(context, { streamId, limit, victims, count: counter.count });
}

/** After a settings change, evicts unless the counter already reflects and satisfies the limit. */
export async function applyChangedLimit(
  context: AwsContext,
  stream: CachedStream,
): Promise<boolean> {
  const { streamId, epoch } = stream.tail;
  if (epoch === FIRST_EPOCH) return true;
  const { count, revision } = await loadCounter(context.table, streamId);
  const { consumer_limit } = effectiveSettings(stream.settings);
  const isKept = revision >= epoch && count <= consumer_limit;
  if (isKept) return true;
  if (count <= OFFSETS_PER_PAGE) return await evictConsumers(context, stream);
  // The stream's retention and packing must not wait for a long read.
  await putDue(context, { kind: 'consumers', streamId, dueMs: context.clock.nowMs() });
  return true;
}

/**
 * New consumers add a task every ten seconds, and a read can take longer. So a pause as long as the read follows it, and
 * the tasks that run meanwhile merge into one.
 */
async function findVictimsOrPostpone(
  context: AwsContext,
  streamId: StreamId,
  limit: number,
): Promise<readonly Victim[] | 'postponed'> {
  const { clock, streams, telemetry } = context;
  const times = nextReads.getOrInsertComputed(
    streams,
    () => new LRUCache({ max: PACED_STREAMS_MAX }),
  );
  let dueMs = times.get(streamId) ?? 0;
  if (!isWaiting(dueMs, clock.nowMs(), RETRY_MS)) {
    const beganMs = clock.elapsedMs();
    const victims = await findVictims(context, streamId, limit);
    if (victims !== 'unfinished') {
      times.set(streamId, clock.nowMs() + Math.floor(clock.elapsedMs() - beganMs));
      return victims;
    }
    dueMs = (Math.floor(clock.nowMs() / RETRY_MS) + 1) * RETRY_MS;
    times.set(streamId, dueMs);
    const error = unavailableError(
      'consumer_limit is not enforced, because the stream has too many stored offsets to read in one run; delete some, or raise the limit',
    );
    telemetry.error('maintenance_failed', { stream_id: streamId, error });
  }
  await putDue(context, { kind: 'consumers', streamId, dueMs });
  return 'postponed';
}

/** The first offsets to evict, in order. */
async function findVictims(
  context: AwsContext,
  id: StreamId,
  limit: number,
): Promise<readonly Victim[] | 'unfinished'> {
  const { table, clock } = context;
  const endMs = clock.elapsedMs() + longReadMsMax(context);
  const range = { k: consumerPartition(id), from: CONSUMER_PREFIX, limit: OFFSETS_PER_PAGE };
  let candidates: Victim[] = [];
  let count = 0;
  for await (const items of queryPages(table, range)) {
    if (count >= OFFSETS_PER_PAGE && clock.elapsedMs() >= endMs) return 'unfinished';
    for (const item of items) {
      const { name, stored } = decodeConsumer(item);
      candidates.push({ name, writtenMs: stored.writtenMs, tag: decodeTag(item) });
    }
    count += items.length;
    if (candidates.length >= 2 * VICTIMS_MAX) candidates = oldest(candidates, VICTIMS_MAX);
  }
  return oldest(candidates, Math.min(count - limit, VICTIMS_MAX));
}

function oldest(candidates: readonly Victim[], count: number): Victim[] {
  const byName = new Map(candidates.map((one) => [one.name, one]));
  return planRemoval(byName, byName.size - count).flatMap((name) => byName.get(name) ?? []);
}

interface Excess {
  readonly streamId: StreamId;
  readonly limit: ConsumerLimit;
  /** In eviction order. */
  readonly victims: readonly Victim[];
  readonly count: number;
}

async function removeExcess(context: AwsContext, excess: Excess): Promise<boolean> {
  const { limit } = excess;
  let { victims, count } = excess;
  while (count > limit.limit) {
    const batch = victims.slice(0, Math.min(count - limit.limit, BATCH_SIZE_MAX));
    if (batch.length === 0) return false;
    const result = await removeBatch(context, excess, batch);
    if (result.kind === 'done') {
      victims = victims.slice(batch.length);
      count -= batch.length;
      continue;
    }
    const counter = decodeCounter(result.steps[0]?.item ?? {});
    if (result.steps[0]?.conditionFailed && counter.revision !== limit.revision) return true;
    if (result.steps[0]?.conditionFailed) count = counter.count;
    const kept = new Set(batch.filter((_, index) => result.steps[index + 1]?.conditionFailed));
    victims = victims.filter((victim) => !kept.has(victim));
  }
  return true;
}

async function removeBatch(
  context: AwsContext,
  { streamId, limit }: Excess,
  batch: readonly Victim[],
): Promise<TransactionResult> {
  const steps = [
    countDownTo(streamId, limit, batch.length),
    ...batch.map((victim) => removeIfUnchanged(streamId, victim)),
  ];
  return await context.table.transact(steps, transactionToken(context));
}

function removeIfUnchanged(id: StreamId, { name, writtenMs, tag }: Victim): TransactionStep {
  return {
    kind: 'delete',
    key: consumerKey(id, name),
    ...underTag(tag, '#m = :written', { ':written': numberValue(writtenMs) }),
  };
}
