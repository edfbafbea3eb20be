/**
 * Single-item reads, writes and queries. Updates return the new item and failed conditions the
 * current one, which saves the protocol a read.
 */
import {
  ConditionalCheckFailedException,
  DeleteItemCommand,
  GetItemCommand,
  PutItemCommand,
  QueryCommand,
  type QueryCommandInput,
  ScanCommand,
  type ScanCommandInput,
  UpdateItemCommand,
} from '@aws-sdk/client-dynamodb';
import type { Item, QueryRequest, ResendPolicy, Table, WriteResult } from '../shared/table.ts';
import { createBatches } from './dynamo-batch.ts';
import {
  type DynamoOptions,
  decodeItem,
  encodeItem,
  encodeKey,
  expressionInput,
} from './dynamo-request.ts';
import { createTransact, createTransactGet } from './dynamo-transaction.ts';

interface Charged {
  readonly ConsumedCapacity?: { readonly CapacityUnits?: number | undefined } | undefined;
}

export function createDynamoTable(options: DynamoOptions): Table {
  return {
    ...createReads(options),
    ...createWrites(options),
    ...createBatches(options),
    scan: () => scanItems(options),
    transact: createTransact(options),
    transactGet: createTransactGet(options),
  };
}

function createReads(options: DynamoOptions): Pick<Table, 'get' | 'query'> {
  const { client, table, calls, metrics } = options;
  const getItem = calls.operation('dynamodb', 'GetItem');
  const queryItems = calls.operation('dynamodb', 'Query');
  const charge = ({ ConsumedCapacity }: Charged) =>
    metrics.readUnits.add(ConsumedCapacity?.CapacityUnits ?? 0);
  return {
    async get(key) {
      const command = new GetItemCommand({
        TableName: table,
        Key: encodeKey(key),
        ConsistentRead: true,
        ReturnConsumedCapacity: 'TOTAL',
      });
      const response = await getItem({
        effect: 'none',
        send: (abortSignal) => client().send(command, { abortSignal }),
      });
      charge(response);
      return response.Item === undefined ? undefined : decodeItem(response.Item);
    },

    async query(request) {
      if (isEmptyRange(request)) return { items: [] };
      const command = new QueryCommand({ TableName: table, ...queryInput(request) });
      const response = await queryItems({
        effect: 'none',
        send: (abortSignal) => client().send(command, { abortSignal }),
      });
      charge(response);
      const items = (response.Items ?? []).map(decodeItem);
      const next = response.LastEvaluatedKey?.['s']?.S;
      return next === undefined ? { items } : { items, next };
    },
  };
}

async function* scanItems({ client, table, calls }: DynamoOptions): AsyncGenerator<Item> {
  const scan = calls.operation('dynamodb', 'Scan');
  let start: ScanCommandInput['ExclusiveStartKey'];
  do {
    const command = new ScanCommand({
      TableName: table,
      ConsistentRead: true,
      ExclusiveStartKey: start,
    });
    const response = await scan({
      effect: 'none',
      send: (abortSignal) => client().send(command, { abortSignal }),
    });
    yield* (response.Items ?? []).map(decodeItem);
    start = response.LastEvaluatedKey;
  } while (start !== undefined);
}

function createWrites(options: DynamoOptions): Pick<Table, 'update' | 'put' | 'delete'> {
  const { client, table, calls, metrics } = options;
  const updateItem = calls.operation('dynamodb', 'UpdateItem');
  const putItem = calls.operation('dynamodb', 'PutItem');
  const deleteItem = calls.operation('dynamodb', 'DeleteItem');
  const fixed = {
    TableName: table,
    ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
    ReturnConsumedCapacity: 'TOTAL',
  } as const;
  const done = ({ ConsumedCapacity }: Charged, item?: Item): WriteResult => {
    metrics.writeUnits.add(ConsumedCapacity?.CapacityUnits ?? 0);
    return item === undefined ? { kind: 'done' } : { kind: 'done', item };
  };
  return {
    update(request, resend) {
      const command = new UpdateItemCommand({
        ...fixed,
        Key: encodeKey(request.key),
        UpdateExpression: request.update,
        ReturnValues: 'ALL_NEW',
        ...expressionInput(request, request.update),
      });
      return updateItem({
        ...written(resend),
        failsIfThrottled: request.isPerishable,
        async send(abortSignal) {
          const response = await client().send(command, { abortSignal });
          return done(response, decodeItem(response.Attributes ?? {}));
        },
      });
    },

    put(request, resend) {
      const command = new PutItemCommand({
        ...fixed,
        Item: encodeItem(request.item),
        ...expressionInput(request),
      });
      return putItem({
        ...written(resend),
        send: async (abortSignal) => done(await client().send(command, { abortSignal })),
      });
    },

    delete(request, resend) {
      const command = new DeleteItemCommand({
        ...fixed,
        Key: encodeKey(request.key),
        ...expressionInput(request),
      });
      return deleteItem({
        ...written(resend),
        send: async (abortSignal) => done(await client().send(command, { abortSignal })),
      });
    },
  };
}

function written(resend: ResendPolicy) {
  const effect = resend === 'once' ? 'once' : 'repeatable';
  return { effect, recover: recoverFailedCondition } as const;
}

function recoverFailedCondition(error: unknown): { readonly response: WriteResult } | undefined {
  if (!(error instanceof ConditionalCheckFailedException)) return undefined;
  const { Item: item } = error;
  if (item === undefined) return { response: { kind: 'conflict' } };
  return { response: { kind: 'conflict', item: decodeItem(item) } };
}

/** DynamoDB rejects an inverted range. */
function isEmptyRange({ from, to }: QueryRequest): boolean {
  return from !== undefined && to !== undefined && Buffer.compare(bytes(from), bytes(to)) > 0;
}

function bytes(sortKey: string): Buffer {
  return Buffer.from(sortKey);
}

function queryInput(request: QueryRequest): Omit<QueryCommandInput, 'TableName'> {
  const { k, from, to, descending = false, limit, page } = request;
  const { ConditionExpression, ...names } = expressionInput({
    condition: `#k = :k${sortKeyCondition(request)}`,
    values: {
      ':k': { S: k },
      ...(from === undefined ? {} : { ':first': { S: from } }),
      ...(to === undefined ? {} : { ':last': { S: to } }),
    },
  });
  return {
    KeyConditionExpression: ConditionExpression,
    ...names,
    ConsistentRead: true,
    ScanIndexForward: !descending,
    ReturnConsumedCapacity: 'TOTAL',
    ...(limit === undefined ? {} : { Limit: limit }),
    ...(page === undefined ? {} : { ExclusiveStartKey: encodeKey({ k, s: page }) }),
  };
}

function sortKeyCondition({ from, to }: QueryRequest): string {
  if (from === undefined) return to === undefined ? '' : ' AND #s <= :last';
  return to === undefined ? ' AND #s >= :first' : ' AND #s BETWEEN :first AND :last';
}
