/**
 * Reads a stream's tail and targets for its runner (PROTOCOL R28). A process remembers where the targets of a stream
 * are, so that its next run reads everything in one request. It remembers only keys, never a target or its status.
 */
import type { StreamId, StreamName } from '../../../core/log/ids.ts';
import type { PushStatus } from '../../../core/push/push-status.ts';
import type { GroupRead, Push, StoredTarget, Survey } from '../../../ports/push.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { decodePushStatus } from '../../format/push-status.ts';
import type { AwsContext } from '../aws-context.ts';
import { decodeGroupItem } from '../groups/group-item.ts';
import { decodeHot } from '../groups/hot-item.ts';
import { textIn, textOf } from '../shared/attribute.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { Item, ItemKey } from '../shared/table.ts';
import { groupListPartition, hotKey, tailKey } from '../shared/table-key.ts';
import { getAll, queryAll } from '../shared/table-reads.ts';
import { awaitTracked, getConfirmed, keyOf } from '../shared/transaction-visibility.ts';
import { streamIdOf, streamStateOf } from '../streams/stream-loader.ts';
import { decodeTail } from '../streams/tail-item.ts';

const KNOWN_STREAMS_MAX = 1_000;

/** Where the entries and hot items of a stream's targets are. */
interface KnownTargets {
  /** The groups counter at which they were listed. This process has waited for every transaction up to it. */
  readonly revision: number;
  readonly keys: readonly ItemKey[];
}

export function createSurvey(context: AwsContext): Push['survey'] {
  const { streams, clock } = context;
  const knownTargets = recentEntries<StreamId, KnownTargets>(KNOWN_STREAMS_MAX);

  return async (streamId, previous): Promise<Survey | undefined> => {
    const stream = previous?.stream ?? (await streams.cachedById(streamId))?.name;
    if (stream === undefined) return undefined;
    const beganMs = clock.elapsedMs();
    const known = previous ? undefined : knownTargets.get(streamId);
    const { tail, batch } = await readTail(context, stream, known);
    if (tail === undefined || streamIdOf(tail) !== streamId) return undefined;
    const { next, groups: revision, generation, isAsleep } = decodeTail(tail);
    const head = {
      streamId,
      stream,
      next,
      revision,
      generation,
      ...(isAsleep && { awaitsAppend: true }),
    };
    if (previous?.revision === revision) return { ...head, targets: previous.targets };

    let items = batch;
    if (known?.revision !== revision) {
      items = await listTargetItems(context, tail);
      knownTargets.set(streamId, { revision, keys: items.map(keyOf) });
    }
    const targets = targetsIn(items, streamId);
    // The receive's own load reports damage.
    const cached = await streams.adopt(stream, tail).catch(ignoreCorrupt);
    if (cached?.tail.streamId !== streamId) return { ...head, targets };
    const read = { stream: streamStateOf(cached), beganMs };
    return { ...head, targets: targets.map((target) => withGroupRead(target, items, read)) };
  };
}

/** The `batch` has the items of the known targets, from the same request as the tail. */
async function readTail(
  { table }: AwsContext,
  stream: StreamName,
  known: KnownTargets | undefined,
): Promise<{ readonly tail: Item | undefined; readonly batch: readonly Item[] }> {
  const key = tailKey(stream);
  const batch = known ? await getAll(table, [key, ...known.keys]) : [];
  return { batch, tail: itemAt(batch, key) ?? (await getConfirmed(table, key)) };
}

/** Waits for the transactions that the tail reflects: a plain read of a group could still miss a redrive (R20). */
async function listTargetItems(context: AwsContext, tail: Item): Promise<readonly Item[]> {
  const { table } = context;
  const streamId = streamIdOf(tail);
  await awaitTracked(context, tail);
  const entries: Item[] = [];
  // A damaged entry stays in the list, so that a later survey sees its repair.
  for await (const item of queryAll(table, { k: groupListPartition(streamId) }))
    if (item['p'] !== undefined) entries.push(item);
  const hotKeys = targetsIn(entries, streamId).map(({ entry }) => hotKey(entry.groupId));
  return [...entries, ...(await getAll(table, hotKeys, 'transactGet'))];
}

function targetsIn(items: readonly Item[], streamId: StreamId): readonly StoredTarget[] {
  const entries = items.filter((item) => textOf(item, 'k') === groupListPartition(streamId));
  return entries.flatMap((item) => {
    try {
      const { push, ...entry } = decodeGroupItem(item, streamId);
      return push ? { entry: { ...entry, push }, status: statusOf(item) } : [];
    } catch (error) {
      return ignoreCorrupt(error) ?? [];
    }
  });
}

/** Leaves a group that is changing, seeking or damaged to the receive's own load. */
function withGroupRead(
  target: StoredTarget,
  items: readonly Item[],
  read: Omit<GroupRead, 'state'>,
): StoredTarget {
  const item = itemAt(items, hotKey(target.entry.groupId));
  try {
    const hot = item && decodeHot(item);
    const isUsable = hot?.revision === target.entry.revision && hot.state.seeking === undefined;
    return isUsable ? { ...target, read: { ...read, state: hot.state } } : target;
  } catch (error) {
    return ignoreCorrupt(error) ?? target;
  }
}

function itemAt(items: readonly Item[], { k, s }: ItemKey): Item | undefined {
  return items.find((item) => textOf(item, 'k') === k && textOf(item, 's') === s);
}

export function statusOf(item: Item | undefined): PushStatus {
  return decodePushStatus(textIn(item, 'u')) ?? {};
}
