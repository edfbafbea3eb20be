/** The Consumers port on DynamoDB (PROTOCOL R16). */
import type { ConsumerName, StreamId } from '../../core/log/ids.ts';
import type { Consumers, StoredConsumer } from '../../ports/consumers.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import { corruptError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import type { Table } from '../shared/table.ts';
import { CONSUMER_PREFIX, consumerKey, consumerPartition } from '../shared/table-key.ts';
import { listByName } from '../shared/table-reads.ts';
import { countDown } from './consumer-counter.ts';
import { decodeConsumer, decodeStored } from './consumer-item.ts';
import { saveOffset } from './save-offset.ts';

/**
 * Stream existence comes from the cache, which callers have just refreshed through LogStore.tail.
 */
export function createAwsConsumers(context: AwsContext): Consumers {
  const { table, streams } = context;
  const streamExists = async (id: StreamId) => (await streams.cachedById(id)) !== undefined;
  return {
    async load(streamId, name) {
      if (!(await streamExists(streamId))) return undefined;
      const item = await table.get(consumerKey(streamId, name));
      return item && decodeStored(item);
    },
    save: (streamId, name, change) => saveOffset(context, streamId, { name, change }),
    remove: async (streamId, name) =>
      (await streamExists(streamId)) && (await remove(context, streamId, name)),
    list: async (streamId, query) =>
      (await streamExists(streamId)) ? await listConsumers(table, streamId, query) : [],
  };
}

async function remove(context: AwsContext, id: StreamId, name: ConsumerName): Promise<boolean> {
  const condition = 'attribute_exists(#k)';
  const result = await context.table.transact(
    [{ kind: 'delete', key: consumerKey(id, name), condition }, countDown(id)],
    transactionToken(context),
  );
  if (result.kind === 'done') return true;
  if (result.steps[0]?.conditionFailed) return false;
  throw corruptError(`stream ${id} has a consumer, but its consumer count is zero`);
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
