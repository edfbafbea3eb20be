/**
 * Evicts the least recently written offsets beyond a stream's limit (SPEC C6, PROTOCOL R16). It
 * spares offsets written since the read and never goes below the limit.
 */
import { planRemoval } from '../../core/consumers/stored-offset.ts';
import type { ConsumerName, StreamId } from '../../core/log/ids.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { AwsContext } from '../aws-context.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { numberValue } from '../shared/attribute.ts';
import type { Table, TransactionResult, TransactionStep } from '../shared/table.ts';
import { CONSUMER_PREFIX, consumerKey, consumerPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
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

interface Victim {
  readonly name: ConsumerName;
  readonly writtenMs: number;
  readonly tag: string | undefined;
}

/** Returns false if concurrent writes left work for another run. */
export async function evictConsumers(
  context: AwsContext,
  { tail: { streamId, epoch }, settings }: CachedStream,
): Promise<boolean> {
  const limit = { limit: effectiveSettings(settings).consumer_limit, revision: epoch };
  const counter = await setConsumerLimit(context.table, streamId, limit);
  // A later settings change has scheduled its own task.
  if (counter === undefined || counter.count <= limit.limit) return true;
  const stored = await storedConsumers(context.table, streamId);
  const victims = planRemoval(stored, limit.limit).flatMap((name) => stored.get(name) ?? []);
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
  return isKept || (await evictConsumers(context, stream));
}

async function storedConsumers(
  table: Table,
  id: StreamId,
): Promise<ReadonlyMap<ConsumerName, Victim>> {
  const found = new Map<ConsumerName, Victim>();
  for await (const item of queryAll(table, { k: consumerPartition(id), from: CONSUMER_PREFIX })) {
    const { name, stored } = decodeConsumer(item);
    found.set(name, { name, writtenMs: stored.writtenMs, tag: decodeTag(item) });
  }
  return found;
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
