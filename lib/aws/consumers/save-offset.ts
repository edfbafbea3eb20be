/**
 * Stores a consumer's offset (PROTOCOL R16) with one update, or a counting transaction for a new
 * name. Advancing is idempotent and may be resent; overwriting is sent only once.
 */
import type {
  OffsetChange,
  OffsetOutcome,
  StoredOffset,
} from '../../core/consumers/stored-offset.ts';
import type { ConsumerName, StreamId } from '../../core/log/ids.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import { unavailableError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { dueStep } from '../maintenance/due-work.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { numberValue } from '../shared/attribute.ts';
import type { Item, TransactionStep, WriteResult } from '../shared/table.ts';
import { consumerKey } from '../shared/table-key.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { countUp, countUpWithin } from './consumer-counter.ts';
import { decodeStored, encodeConsumer } from './consumer-item.ts';

/** A retry follows a concurrent creation or deletion of the consumer. */
const ATTEMPTS_MAX = 8;

interface Save {
  readonly stream: CachedStream;
  readonly name: ConsumerName;
  readonly change: OffsetChange;
}

/**
 * Returns undefined if the stream is known to be gone. A write that races with deletion is swept
 * (PROTOCOL R10).
 */
export async function saveOffset(
  context: AwsContext,
  id: StreamId,
  { name, change }: Omit<Save, 'stream'>,
): Promise<OffsetOutcome | undefined> {
  // `next` only increases, so a cached tail can validate the offset (PROTOCOL, invariant 6).
  const stream = await context.streams.covering(id, change.next);
  if (stream === undefined) return undefined;
  const { next } = stream.tail;
  if (change.next > next) return { kind: 'beyond', next };

  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const stored = await saveOnce(context, { stream, name, change });
    if (stored !== undefined) return { kind: 'stored', stored };
  }
  throw unavailableError(
    `saving the offset conflicted with other updates ${ATTEMPTS_MAX} times; retry the request`,
  );
}

/** Returns undefined on a conflict. */
async function saveOnce(context: AwsContext, save: Save): Promise<StoredOffset | undefined> {
  const { change } = save;
  const written = { next: change.next, writtenMs: change.nowMs };
  // A copy of this request can arrive after a rewind, so it must not replace a newer write.
  let updated = await updateStored(context, save, ['#m <= :now']);
  // This call has not returned yet, so the newer write was concurrent or its clock is ahead.
  if (isStillNeeded(change, updated)) updated = await updateStored(context, save, []);
  if (updated.kind === 'done') return written;
  // The stored offset is already at least as high.
  if (updated.item !== undefined) return decodeStored(updated.item);
  return (await storeFirst(context, save, written)) ? written : undefined;
}

function isStillNeeded(change: OffsetChange, { kind, item }: WriteResult): boolean {
  if (kind === 'done' || item === undefined) return false;
  return change.kind === 'set' || decodeStored(item).next < change.next;
}

async function updateStored(
  { table }: AwsContext,
  { stream, name, change }: Save,
  conditions: readonly string[],
): Promise<WriteResult> {
  const isAdvance = change.kind === 'advance';
  return await table.update(
    {
      key: consumerKey(stream.tail.streamId, name),
      update: 'SET #o = :next, #m = :now',
      condition: [isAdvance ? '#o < :next' : 'attribute_exists(#k)', ...conditions].join(' AND '),
      values: { ':next': numberValue(change.next), ':now': numberValue(change.nowMs) },
    },
    isAdvance ? 'monotonic' : 'once',
  );
}

/** Returns false if the consumer now exists. */
async function storeFirst(
  context: AwsContext,
  { stream, name }: Save,
  stored: StoredOffset,
): Promise<boolean> {
  const { streamId } = stream.tail;
  const put = putFirst(encodeConsumer(streamId, name, stored));
  const { consumer_limit } = effectiveSettings(stream.settings);
  const counted = await transact(context, [put, countUpWithin(streamId, consumer_limit)]);
  if (counted.kind === 'done') return true;
  if (counted.steps[0]?.conditionFailed) return false;

  // The task gets a new version, so an eviction in progress cannot mark it done (PROTOCOL R14).
  const work = { kind: 'consumers', streamId, dueMs: overLimitMs(context.clock.nowMs()) } as const;
  const left = await transact(context, [put, countUp(streamId), dueStep(context, work)]);
  return left.kind === 'done';
}

function putFirst(item: Item): TransactionStep {
  return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
}

async function transact(context: AwsContext, steps: readonly TransactionStep[]) {
  return await context.table.transact(steps, transactionToken(context));
}

/** Due immediately, rounded so that ten seconds of writes share one task. */
function overLimitMs(nowMs: number): number {
  return Math.floor(nowMs / 10_000) * 10_000;
}
