/**
 * Stores a consumer's offset (PROTOCOL R16) with one update, or a counting transaction for a new
 * name. An update is planned against the item as last seen, and a failed condition returns the current one.
 */

import type { LRUCache } from 'lru-cache';
import {
  applyOffsetChange,
  changedOffset,
  isRewound,
  type OffsetChange,
  type OffsetOutcome,
} from '../../../core/consumers/stored-offset.ts';
import { type ConsumerName, offset, type StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { dueStep } from '../maintenance/due-work.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { underGeneration } from '../shared/generations.ts';
import type { Item, TransactionStep, WriteResult } from '../shared/table.ts';
import { consumerKey } from '../shared/table-key.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { countUp, countUpWithin } from './consumer-counter.ts';
import {
  decodeOffsetItem,
  encodeConsumer,
  isRewind,
  type OffsetItem,
  offsetUpdate,
} from './consumer-item.ts';

/** A retry follows a concurrent `set`, creation or deletion of the consumer. */
export const ATTEMPTS_MAX = 32;
/** The third tag that a call sees replaced the second, so its writer was running during the call. */
const TAGS_UNTIL_OVERWRITTEN = 3;

/** Stands in for an item that this instance has not seen. */
const UNSEEN: OffsetItem = {
  stored: { next: offset(0), writtenMs: 0, generation: 0, hasUnfencedReader: true },
  tag: undefined,
};

/** By stream id and name. */
export type SeenOffsets = LRUCache<string, OffsetItem>;

interface SaveRequest {
  readonly name: ConsumerName;
  readonly change: OffsetChange;
  readonly seen: SeenOffsets;
}

interface Save extends SaveRequest {
  readonly stream: CachedStream;
  /** The tag that a `set` or a creation stores. */
  readonly tag: string;
}

/** How one write ends. `current` is the item afterwards. */
type Attempt =
  | { readonly kind: 'saved' | 'created'; readonly current: OffsetItem }
  /** Without `current`, another request has just created the consumer. */
  | { readonly kind: 'conflict'; readonly current?: OffsetItem };

/**
 * Returns undefined if the stream is known to be gone. A write that races with deletion is swept
 * (PROTOCOL R10).
 */
export async function saveOffset(
  context: AwsContext,
  id: StreamId,
  request: SaveRequest,
): Promise<OffsetOutcome | undefined> {
  const { change } = request;
  // `next` only increases, so a cached tail can validate the offset (PROTOCOL, invariant 6).
  const stream = await context.streams.covering(id, change.next);
  if (stream === undefined) return undefined;
  const { next } = stream.tail;
  if (change.next > next) return { kind: 'beyond', next };

  return await saveUntilDecided(context, {
    ...request,
    stream,
    tag: context.random.hex128(),
  });
}

/** Steps 3 and 4 of "A stored offset" in the architecture: writes the change, and decides again after each conflict. */
async function saveUntilDecided(context: AwsContext, save: Save): Promise<OffsetOutcome> {
  const { stream, name, change, seen } = save;
  const seenKey = stream.tail.streamId + name;
  let expected = expectedItem(seen.get(seenKey), change);
  const tags = new Set<string | undefined>();
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    const { kind, current } = await attemptSave(context, save, expected);
    if (current === undefined) continue;
    seen.set(seenKey, current);
    const { stored } = current;
    if (kind === 'created') return { kind: 'stored', stored };
    if (kind === 'saved')
      return { kind: 'stored', stored, ...(isRewind(change, expected) && { isRewind: true }) };
    const outcome = withoutWrite(save, current, tags.add(current.tag).size);
    if (outcome !== undefined) return outcome;
    expected = current;
  }
  throw unavailableError(
    `saving the offset conflicted with other updates ${ATTEMPTS_MAX} times; retry the request`,
  );
}

/** The item that the first update assumes. A wrong guess costs one conflict, which returns the current item. */
function expectedItem(cached: OffsetItem | undefined, change: OffsetChange): OffsetItem {
  // Other instances advance the offset under the same tag, so only the write's condition can judge it.
  const isUsable = cached && !isRewound({ ...cached.stored, next: change.next }, change.generation);
  return isUsable ? cached : UNSEEN;
}

/** Updates the item if it is as expected, or creates it if there is none. */
async function attemptSave(
  context: AwsContext,
  save: Save,
  expected: OffsetItem,
): Promise<Attempt> {
  const { kind, item } = await updateStored(context, save, expected);
  if (item === undefined) return await createOffset(context, save);
  const current = decodeOffsetItem(item);
  // A resent update conflicts with its own first copy.
  const isSaved = kind === 'done' || current.tag === save.tag;
  return isSaved ? { kind: 'saved', current } : { kind: 'conflict', current };
}

/** The outcome, if the change needs no write in view of the current item. */
function withoutWrite(
  { stream, change }: Save,
  { stored }: OffsetItem,
  tagsSeen: number,
): OffsetOutcome | undefined {
  // It counts as overwritten by a concurrent request, so that many of them do not take turns.
  if (change.kind === 'set')
    return tagsSeen < TAGS_UNTIL_OVERWRITTEN ? undefined : { kind: 'stored', stored };
  const outcome = applyOffsetChange(stored, change, stream.tail);
  return outcome.kind === 'stored' && outcome.stored !== stored ? undefined : outcome;
}

async function updateStored(
  { table }: AwsContext,
  { stream, name, change, tag }: Save,
  expected: OffsetItem,
): Promise<WriteResult> {
  const key = consumerKey(stream.tail.streamId, name);
  return await table.update({ key, ...offsetUpdate(change, expected, tag) }, 'versioned');
}

async function createOffset(context: AwsContext, save: Save): Promise<Attempt> {
  const {
    stream: { tail },
    name,
    change,
  } = save;
  const item = encodeConsumer(tail.streamId, name, {
    stored: changedOffset(undefined, change),
    tag: save.tag,
  });
  const guarded = underGeneration(context, consumerKey(tail.streamId, name));
  const isCreated = await storeFirst(guarded, save, item);
  return isCreated ? { kind: 'created', current: decodeOffsetItem(item) } : { kind: 'conflict' };
}

/** Returns false if the consumer now exists. */
async function storeFirst(context: AwsContext, { stream }: Save, item: Item): Promise<boolean> {
  const { streamId } = stream.tail;
  const put = putFirst(item);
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
