/**
 * Batch reads and deletes. DynamoDB may return unprocessed keys because of size or throttling;
 * these are retried with backoff while there is progress.
 */
import {
  type AttributeValue,
  BatchGetItemCommand,
  BatchWriteItemCommand,
  type ConsumedCapacity,
} from '@aws-sdk/client-dynamodb';
import type { Counter } from '../../../ports/meter.ts';
import { StoreError } from '../../../ports/store-error.ts';
import type { Item, Table } from '../shared/table.ts';
import { assertDistinct, type DynamoOptions, decodeItem, encodeKey } from './dynamo-request.ts';

const GET_KEYS_MAX = 100;
const WRITES_MAX = 25;
/** Consecutive rounds without progress, about one second in total. */
const IDLE_ROUNDS_MAX = 6;

type SdkKeys = Record<string, AttributeValue>[];

interface Batch {
  readonly name: 'BatchGetItem' | 'BatchWriteItem';
  readonly sideEffects: 'none' | 'possible';
  /** Returns the unprocessed keys. */
  send(keys: SdkKeys): Promise<SdkKeys>;
}

export function createBatches(options: DynamoOptions): Pick<Table, 'getMany' | 'deleteMany'> {
  const remove = createRemove(options);
  const read = createRead(options);
  return {
    async getMany(keys) {
      assertDistinct(keys, GET_KEYS_MAX);
      const items: Item[] = [];
      await untilDone(options, read(items), keys.map(encodeKey));
      return items;
    },

    async deleteMany(keys) {
      for (let start = 0; start < keys.length; start += WRITES_MAX) {
        const part = keys.slice(start, start + WRITES_MAX);
        assertDistinct(part, WRITES_MAX);
        await untilDone(options, remove, part.map(encodeKey));
      }
    },
  };
}

function createRead({ client, table, calls, metrics }: DynamoOptions): (items: Item[]) => Batch {
  const batchGet = calls.operation('dynamodb', 'BatchGetItem');
  return (items) => ({
    name: 'BatchGetItem',
    sideEffects: 'none',
    async send(keys) {
      const command = new BatchGetItemCommand({
        RequestItems: { [table]: { Keys: keys, ConsistentRead: true } },
        ReturnConsumedCapacity: 'TOTAL',
      });
      const response = await batchGet({
        effect: 'none',
        send: (abortSignal) => client().send(command, { abortSignal }),
      });
      charge(metrics.readUnits, response.ConsumedCapacity);
      items.push(...(response.Responses?.[table] ?? []).map(decodeItem));
      const left = response.UnprocessedKeys?.[table]?.Keys ?? [];
      if (left.length > 0) calls.recordThrottledRead();
      return left;
    },
  });
}

function createRemove({ client, table, calls, metrics }: DynamoOptions): Batch {
  const batchWrite = calls.operation('dynamodb', 'BatchWriteItem');
  return {
    name: 'BatchWriteItem',
    sideEffects: 'possible',
    async send(keys) {
      const command = new BatchWriteItemCommand({
        RequestItems: { [table]: keys.map((Key) => ({ DeleteRequest: { Key } })) },
        ReturnConsumedCapacity: 'TOTAL',
      });
      const response = await batchWrite({
        effect: 'repeatable',
        send: (abortSignal) => client().send(command, { abortSignal }),
      });
      charge(metrics.writeUnits, response.ConsumedCapacity);
      const left = response.UnprocessedItems?.[table] ?? [];
      return left.flatMap(({ DeleteRequest }) => (DeleteRequest?.Key ? [DeleteRequest.Key] : []));
    },
  };
}

async function untilDone({ calls }: DynamoOptions, batch: Batch, keys: SdkKeys): Promise<void> {
  let left = keys;
  let idleRounds = 0;
  while (left.length > 0) {
    const before = left.length;
    left = await batch.send(left);
    if (left.length === 0) return;

    idleRounds = left.length < before ? 0 : idleRounds + 1;
    if (idleRounds === IDLE_ROUNDS_MAX) throw unprocessedError(batch, left.length);
    await calls.pause(idleRounds + 1);
  }
}

function unprocessedError({ name, sideEffects }: Batch, count: number): StoreError {
  return new StoreError(`${name} left ${count} items unprocessed after repeated attempts`, {
    kind: 'unavailable',
    sideEffects,
  });
}

function charge(units: Counter, consumed: readonly ConsumedCapacity[] = []): void {
  for (const { CapacityUnits = 0 } of consumed) units.add(CapacityUnits);
}
