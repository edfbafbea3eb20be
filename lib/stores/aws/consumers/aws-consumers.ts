/** The Consumers port on DynamoDB (PROTOCOL R16). */
import type { ConsumerName, StreamId } from '../../../core/log/ids.ts';
import type { Consumers, StoredConsumer } from '../../../ports/consumers.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { corruptError, unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { underGeneration } from '../shared/generations.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { Table } from '../shared/table.ts';
import { CONSUMER_PREFIX, consumerKey, consumerPartition } from '../shared/table-key.ts';
import { listByName } from '../shared/table-reads.ts';
import { countDown } from './consumer-counter.ts';
import { decodeConsumer, decodeOffsetItem, decodeTag, underTag } from './consumer-item.ts';
import { ATTEMPTS_MAX, type SeenOffsets, saveOffset } from './save-offset.ts';

const SEEN_OFFSETS_MAX = 10_000;

/**
 * Stream existence comes from the cache, which callers have just refreshed through LogStore.tail.
 */
export function createAwsConsumers(context: AwsContext): Consumers {
  const { table, streams } = context;
  const streamExists = async (id: StreamId) => (await streams.cachedById(id)) !== undefined;
  const seen: SeenOffsets = recentEntries(SEEN_OFFSETS_MAX);
  return {
    async load(streamId, name) {
      if (!(await streamExists(streamId))) return undefined;
      const item = await table.get(consumerKey(streamId, name));
      const found = item && decodeOffsetItem(item);
      seen.set(streamId + name, found);
      return found?.stored;
    },
    save: (streamId, name, change) => saveOffset(context, streamId, { name, change, seen }),
    remove: async (streamId, name) =>
      (await streamExists(streamId)) && (await remove(context, streamId, name)),
    list: async (streamId, query) =>
      (await streamExists(streamId)) ? await listConsumers(table, streamId, query) : [],
  };
}

async function remove(context: AwsContext, id: StreamId, name: ConsumerName): Promise<boolean> {
  const key = consumerKey(id, name);
  const { table } = underGeneration(context, key);
  let item = await table.get(key);
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const condition = underTag(item && decodeTag(item), 'attribute_exists(#k)');
    const result = await table.transact(
      [{ kind: 'delete', key, ...condition }, countDown(id)],
      transactionToken(context),
    );
    if (result.kind === 'done') return true;
    if (!result.steps[0]?.conditionFailed)
      throw corruptError(`stream ${id} has a consumer, but its consumer count is zero`);
    item = result.steps[0].item;
    if (item === undefined) return false;
  }
  throw unavailableError('deleting the offset conflicted with other updates; retry the request');
}

async function listConsumers(
  table: Table,
  id: StreamId,
  query: ListQuery,
): Promise<readonly StoredConsumer[]> {
  return await listByName(
    table,
    {
      k: consumerPartition(id),
      keyPrefix: CONSUMER_PREFIX,
      entriesOf: (items) => items.map(decodeConsumer),
    },
    query,
  );
}
