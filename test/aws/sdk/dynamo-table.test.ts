/** The requests sent to DynamoDB and the mapping of its errors, without a service. */
import { expect, test } from 'vitest';
import type { ResendPolicy, WriteResult } from '../../../lib/stores/aws/shared/table.ts';
import {
  type Fault,
  INTERNAL_ERROR,
  LOST_ANSWER,
  MET_TRANSACTION,
  NO_CONNECTION,
  OVER_CAPACITY,
  RESET,
  THROTTLED,
  untilDeadline,
} from '../../support/aws/aws-faults.ts';
import { createOfflineAws, type OfflineAws, result } from '../../support/aws/offline-aws.ts';

const KEY = { k: 'T=orders', s: 't' };
const CONDITION_FAILED: Fault = {
  kind: 'error',
  status: 400,
  code: 'ConditionalCheckFailedException',
  members: { Item: { n: { N: '7' } } },
};

function bodies(
  aws: OfflineAws,
  operation: 'GetItem' | 'Query' | 'Scan' | 'UpdateItem' | 'PutItem',
) {
  return aws.faults.requests(operation).map(({ body }) => JSON.parse(body));
}

function update(aws: OfflineAws, repeat: ResendPolicy): Promise<WriteResult> {
  return aws.table.update(
    { key: KEY, update: 'SET #n = :n', condition: '#n < :n', values: { ':n': { N: '1' } } },
    repeat,
  );
}

async function outcomeOf(written: Promise<unknown>): Promise<unknown> {
  return await written.catch(({ name, kind, sideEffects }) =>
    name === 'StoreError' ? `${kind} ${sideEffects}` : name,
  );
}

test('an update defines every alias that it uses, and requests the new or the conflicting item', async () => {
  const aws = createOfflineAws();
  await aws.table.update(
    {
      key: KEY,
      update: 'SET #n = :n, #p.#q0 = :n',
      condition: '#e = :n AND #p.#q0[1] < :n',
      names: { '#q0': 'qL3-x', '#unused': 'u' },
      values: { ':n': { N: '1' } },
    },
    'once',
  );

  expect(bodies(aws, 'UpdateItem')).toEqual([
    {
      TableName: 'table',
      Key: { k: { S: 'T=orders' }, s: { S: 't' } },
      UpdateExpression: 'SET #n = :n, #p.#q0 = :n',
      ConditionExpression: '#e = :n AND #p.#q0[1] < :n',
      ExpressionAttributeNames: { '#n': 'n', '#e': 'e', '#p': 'p', '#q0': 'qL3-x' },
      ExpressionAttributeValues: { ':n': { N: '1' } },
      ReturnValues: 'ALL_NEW',
      ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
      ReturnConsumedCapacity: 'TOTAL',
    },
  ]);
});

test('a write without a condition sends no empty names or values', async () => {
  const aws = createOfflineAws();
  await aws.table.put({ item: { k: { S: 'a' }, s: { S: 'b' } } }, 'versioned');

  expect(bodies(aws, 'PutItem')).toEqual([
    {
      TableName: 'table',
      Item: { k: { S: 'a' }, s: { S: 'b' } },
      ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
      ReturnConsumedCapacity: 'TOTAL',
    },
  ]);
});

test('every read is strongly consistent', async () => {
  const aws = createOfflineAws();
  await aws.table.get(KEY);
  await aws.table.query({ k: 'I1' });

  expect([...bodies(aws, 'GetItem'), ...bodies(aws, 'Query')]).toMatchObject([
    { ConsistentRead: true },
    { ConsistentRead: true },
  ]);
});

test.each([
  [{ k: 'I' }, '#k = :k'],
  [{ k: 'I', from: 'a' }, '#k = :k AND #s >= :first'],
  [{ k: 'I', to: 'b' }, '#k = :k AND #s <= :last'],
  [{ k: 'I', from: 'a', to: 'b' }, '#k = :k AND #s BETWEEN :first AND :last'],
])('the range of %j is %s', async (request, condition) => {
  const aws = createOfflineAws();
  await aws.table.query(request);

  expect(bodies(aws, 'Query')).toMatchObject([{ KeyConditionExpression: condition }]);
});

test('a range that ends before it begins is empty, and sends no request', async () => {
  const aws = createOfflineAws();

  expect(await aws.table.query({ k: 'I', from: 'b', to: 'a' })).toEqual({ items: [] });
  expect(bodies(aws, 'Query')).toEqual([]);
});

interface Case {
  readonly fault: string;
  readonly faults: readonly Fault[];
  readonly once: string;
  readonly sent: number;
}

/** The outcome of a send-once update, and the number of requests. */
const CASES: readonly Case[] = [
  { fault: 'a lost response', faults: [LOST_ANSWER], once: 'unavailable possible', sent: 1 },
  { fault: 'a reset', faults: [RESET], once: 'unavailable possible', sent: 1 },
  { fault: 'an internal error', faults: [INTERNAL_ERROR], once: 'unavailable possible', sent: 1 },
  { fault: 'no connection', faults: [NO_CONNECTION], once: 'done', sent: 2 },
  { fault: 'throttling', faults: [THROTTLED, OVER_CAPACITY], once: 'done', sent: 3 },
  { fault: 'a transaction conflict', faults: [MET_TRANSACTION], once: 'done', sent: 2 },
  {
    fault: 'a transaction conflict, then a lost response',
    faults: [MET_TRANSACTION, LOST_ANSWER],
    once: 'unavailable possible',
    sent: 2,
  },
  {
    fault: 'persistent throttling',
    faults: untilDeadline(4, THROTTLED),
    once: 'unavailable none',
    sent: 4,
  },
];

test.each(CASES)('a send-once update handles $fault', async ({ faults, once, sent }) => {
  const aws = createOfflineAws();
  aws.faults.next('UpdateItem', ...faults);
  const written = update(aws, 'once').then(({ kind }) => kind);

  expect(await outcomeOf(written)).toBe(once);
  expect(aws.faults.requests('UpdateItem')).toHaveLength(sent);
});

test.each([
  ['a lost response', LOST_ANSWER],
  ['a reset', RESET],
  ['an internal error', INTERNAL_ERROR],
])('an idempotent update is retried after %s', async (_name, fault) => {
  const aws = createOfflineAws();
  aws.faults.next('UpdateItem', fault);

  expect(await update(aws, 'versioned')).toEqual({ kind: 'done', item: {} });
  expect(aws.faults.requests('UpdateItem')).toHaveLength(2);
});

test.each<ResendPolicy>(['once', 'versioned'])(
  'a failed condition (%s) is a result with the current item',
  async (repeat) => {
    const aws = createOfflineAws();
    aws.faults.next('UpdateItem', CONDITION_FAILED);

    expect(await update(aws, repeat)).toEqual({ kind: 'conflict', item: { n: { N: '7' } } });
    expect(aws.faults.requests('UpdateItem')).toHaveLength(1);
  },
);

test('reads are retried after any transient error, and never have side effects', async () => {
  const aws = createOfflineAws();
  aws.faults.next('GetItem', RESET, INTERNAL_ERROR, THROTTLED);
  expect(await aws.table.get(KEY)).toBeUndefined();

  aws.faults.next('GetItem', RESET, RESET, RESET, RESET);
  expect(await outcomeOf(aws.table.get(KEY))).toBe('unavailable none');
});

test('an unsupported attribute type is reported as corrupt', async () => {
  const aws = createOfflineAws();
  aws.faults.next('GetItem', result({ Item: { n: { BOOL: true } } }));

  expect(await outcomeOf(aws.table.get(KEY))).toBe('corrupt none');
});

test('consumed capacity is counted', async () => {
  const aws = createOfflineAws();
  const charged = (units: number) => result({ ConsumedCapacity: { CapacityUnits: units } });
  aws.faults.next('GetItem', charged(1.5));
  aws.faults.next('Query', charged(2));
  aws.faults.next('UpdateItem', charged(3));
  await aws.table.get(KEY);
  await aws.table.query({ k: 'I' });
  await update(aws, 'once');

  expect(aws.metrics('varve_aws_consumed_units_total')).toEqual([
    'varve_aws_consumed_units_total{kind="read"} 3.5',
    'varve_aws_consumed_units_total{kind="write"} 3',
  ]);
});

test('a scan continues after each page, also an empty one', async () => {
  const aws = createOfflineAws();
  const [a, b, c] = ['a', 'b', 'c'].map((S) => ({ k: { S }, s: { S } }));
  aws.faults.next(
    'Scan',
    result({ Items: [a], LastEvaluatedKey: a }),
    result({ Items: [], LastEvaluatedKey: b }),
    result({ Items: [c] }),
  );

  expect(await Array.fromAsync(aws.table.scan())).toEqual([a, c]);
  expect(bodies(aws, 'Scan').map((body) => body.ExclusiveStartKey)).toEqual([undefined, a, b]);
});
