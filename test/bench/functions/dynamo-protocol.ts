/** DynamoDB's JSON protocol in front of in-memory tables. */
import { createMemoryTable, type MemoryTable } from '../../simulation/memory-table.ts';
import type { Reply } from './stand-ins.ts';

const STEP_KINDS = { Update: 'update', Put: 'put', Delete: 'delete', ConditionCheck: 'check' };

const keyOf = ({ k, s }) => ({ k: k.S, s: s.S });
const stepOf = (input) => ({
  ...(input.Key && { key: keyOf(input.Key) }),
  item: input.Item,
  update: input.UpdateExpression,
  condition: input.ConditionExpression,
  names: input.ExpressionAttributeNames,
  values: input.ExpressionAttributeValues,
});
const failure = (type: string, members: object) => ({
  __type: `com.amazonaws.dynamodb.v20120810#${type}`,
  message: type,
  ...members,
});
const written = ({ kind, item }) =>
  kind === 'done'
    ? { Attributes: item }
    : failure('ConditionalCheckFailedException', { Item: item });

const OPERATIONS: Record<string, (table: MemoryTable, input) => Promise<object>> = {
  GetItem: async (table, { Key }) => ({ Item: await table.get(keyOf(Key)) }),
  UpdateItem: async (table, input) => written(await table.update(stepOf(input), 'once')),
  PutItem: async (table, input) => written(await table.put(stepOf(input), 'once')),
  DeleteItem: async (table, input) => written(await table.delete(stepOf(input), 'once')),
  async BatchGetItem(table, { RequestItems }) {
    const [[name, { Keys }]] = Object.entries(RequestItems);
    return { Responses: { [name]: await table.getMany(Keys.map(keyOf)) }, UnprocessedKeys: {} };
  },
  async BatchWriteItem(table, { RequestItems }) {
    const [requests] = Object.values(RequestItems);
    await table.deleteMany(requests.map(({ DeleteRequest }) => keyOf(DeleteRequest.Key)));
    return { UnprocessedItems: {} };
  },
  async TransactGetItems(table, { TransactItems }) {
    const read = async ({ Get }) => ({ Item: await table.get(keyOf(Get.Key)) });
    return { Responses: await Promise.all(TransactItems.map(read)) };
  },
  async Query(table, { ExpressionAttributeValues: values, ...input }) {
    const { items, next } = await table.query({
      k: values[':k'].S,
      from: values[':first']?.S,
      to: values[':last']?.S,
      descending: input.ScanIndexForward === false,
      limit: input.Limit,
      page: input.ExclusiveStartKey?.s.S,
    });
    return { Items: items, LastEvaluatedKey: next && { k: values[':k'], s: { S: next } } };
  },
  async TransactWriteItems(table, { TransactItems, ClientRequestToken }) {
    const wanted = TransactItems.flatMap(Object.entries).map(([name, step]) => ({
      kind: STEP_KINDS[name],
      ...stepOf(step),
    }));
    const { kind, steps } = await table.transact(wanted, ClientRequestToken);
    if (kind === 'done') return {};
    const CancellationReasons = steps.map(({ conditionFailed, item }) => ({
      Code: conditionFailed ? 'ConditionalCheckFailed' : 'None',
      Item: item,
    }));
    return failure('TransactionCanceledException', { CancellationReasons });
  },
};

/** A reviver for `JSON.parse`. */
export function withBinary(name: string, value: unknown): unknown {
  const decode = (text: string) => Buffer.from(text, 'base64');
  if (name === 'BS' && Array.isArray(value)) return value.map(decode);
  return name === 'B' && typeof value === 'string' ? decode(value) : value;
}

/** A replacer for `JSON.stringify` is too slow for many full pages at once. */
function withBase64(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (Array.isArray(value)) return value.map(withBase64);
  const encoded: Record<string, unknown> = {};
  for (const name of Object.keys(value)) encoded[name] = withBase64(value[name]);
  return encoded;
}

/** Creates a table on its first use. */
export function createDynamoProtocol(
  tables: Map<string, MemoryTable>,
): (operation: string, json: string) => Promise<Reply> {
  return async (operation, json) => {
    const input = JSON.parse(json, withBinary);
    const TableName =
      input.TableName ??
      Object.keys(input.RequestItems ?? {})[0] ??
      Object.values(input.TransactItems[0])[0].TableName;
    const table = tables.get(TableName) ?? createMemoryTable();
    tables.set(TableName, table);
    const output = await OPERATIONS[operation](table, input);
    const units = { TableName, CapacityUnits: 1 };
    const ConsumedCapacity = input.TableName ? units : [units];
    return {
      status: '__type' in output ? 400 : 200,
      headers: { 'content-type': 'application/x-amz-json-1.0' },
      body: JSON.stringify(withBase64({ ...output, ConsumedCapacity })),
    };
  };
}
