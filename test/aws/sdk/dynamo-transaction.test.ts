/** Transactions that DynamoDB cancels, loses or is still processing. */
import { expect, test } from 'vitest';
import type { TransactionStep } from '../../../lib/stores/aws/shared/table.ts';
import {
  canceled,
  type Fault,
  INTERNAL_ERROR,
  LOST_ANSWER,
  RESET,
  THROTTLED,
  untilDeadline,
} from '../../support/aws/aws-faults.ts';
import { createOfflineAws, result } from '../../support/aws/offline-aws.ts';

const STEPS: readonly TransactionStep[] = [
  {
    kind: 'update',
    key: { k: 'T', s: 't' },
    update: 'SET #n = :n',
    condition: '#n < :n',
    values: { ':n': { N: '1' } },
  },
  { kind: 'put', item: { k: { S: 'G' }, s: { S: '0' } }, condition: 'attribute_not_exists(#k)' },
];
const IN_PROGRESS: Fault = { kind: 'error', status: 400, code: 'TransactionInProgressException' };
const OTHER_CONTENT: Fault = {
  kind: 'error',
  status: 400,
  code: 'IdempotentParameterMismatchException',
};

function times(count: number, fault: Fault): Fault[] {
  return Array.from({ length: count }, () => fault);
}

async function outcomeOf(written: Promise<unknown>): Promise<unknown> {
  return await written.catch(({ name, kind, sideEffects, message }) =>
    name === 'StoreError' ? `${kind} ${sideEffects}` : message,
  );
}

interface Case {
  readonly met: string;
  readonly faults: readonly Fault[];
  readonly outcome: unknown;
  readonly sent: number;
}

const CONFLICT = canceled('TransactionConflict', 'None');
const FAILED = 'TransactWriteItems failed:';

const CASES: readonly Case[] = [
  { met: 'success', faults: [], outcome: { kind: 'done' }, sent: 1 },
  { met: 'a lost response', faults: [LOST_ANSWER], outcome: { kind: 'done' }, sent: 2 },
  {
    met: 'its own attempt in progress',
    faults: [RESET, IN_PROGRESS],
    outcome: { kind: 'done' },
    sent: 3,
  },
  {
    met: 'its own attempt staying in progress',
    faults: untilDeadline(4, IN_PROGRESS),
    outcome: 'unavailable possible',
    sent: 4,
  },
  {
    met: 'an internal error',
    faults: times(4, INTERNAL_ERROR),
    outcome: 'unavailable possible',
    sent: 4,
  },
  { met: 'throttling', faults: untilDeadline(4, THROTTLED), outcome: 'unavailable none', sent: 4 },
  { met: 'a conflict', faults: times(7, CONFLICT), outcome: { kind: 'done' }, sent: 8 },
  {
    met: 'a persistent conflict',
    faults: untilDeadline(8, CONFLICT),
    outcome: 'unavailable none',
    sent: 8,
  },
  {
    met: 'throttled steps',
    faults: [
      canceled('ThrottlingError', 'None'),
      canceled('None', 'ProvisionedThroughputExceeded'),
    ],
    outcome: { kind: 'done' },
    sent: 3,
  },
  {
    met: 'persistently throttled steps',
    faults: untilDeadline(4, canceled('ThrottlingError', 'TransactionConflict')),
    outcome: 'unavailable none',
    sent: 4,
  },
  {
    met: 'a lost response, then a persistent conflict',
    faults: [LOST_ANSWER, ...untilDeadline(7, CONFLICT)],
    outcome: 'unavailable possible',
    sent: 8,
  },
  {
    met: 'a failed condition',
    faults: [canceled('None', 'ConditionalCheckFailed')],
    outcome: { kind: 'conflict', steps: [{ conditionFailed: false }, { conditionFailed: true }] },
    sent: 1,
  },
  {
    met: 'a failed condition while its first attempt may still apply',
    faults: [RESET, THROTTLED, canceled('ConditionalCheckFailed', 'None')],
    outcome: 'unavailable possible',
    sent: 3,
  },
  {
    met: 'a failed condition and a conflict',
    faults: [
      canceled('ConditionalCheckFailed', 'TransactionConflict'),
      canceled('ConditionalCheckFailed', 'ConditionalCheckFailed'),
    ],
    outcome: { kind: 'conflict', steps: [{ conditionFailed: true }, { conditionFailed: true }] },
    sent: 2,
  },
  {
    met: 'an invalid step',
    faults: [canceled('None', 'ValidationError')],
    outcome: `${FAILED} TransactionCanceledException ValidationError`,
    sent: 1,
  },
  {
    met: 'a full partition',
    faults: [canceled('None', 'ItemCollectionSizeLimitExceeded')],
    outcome: `${FAILED} TransactionCanceledException ItemCollectionSizeLimitExceeded`,
    sent: 1,
  },
  {
    met: 'a token reused with other steps',
    faults: [OTHER_CONTENT],
    outcome: `${FAILED} IdempotentParameterMismatchException`,
    sent: 1,
  },
];

test.each(CASES)('a transaction handles $met', async ({ faults, outcome, sent }) => {
  const { table, faults: network } = createOfflineAws();
  network.next('TransactWriteItems', ...faults);

  expect(await outcomeOf(table.transact(STEPS, 'token'))).toEqual(outcome);
  expect(network.requests('TransactWriteItems')).toHaveLength(sent);
});

test.each([THROTTLED, canceled('ThrottlingError', 'None')])(
  'a throttled transaction with a perishable update is not sent again: $code',
  async (fault) => {
    const { table, faults } = createOfflineAws();
    faults.next('TransactWriteItems', fault);
    const steps = STEPS.with(0, { ...STEPS[0], isPerishable: true });

    expect(await outcomeOf(table.transact(steps, 'token'))).toBe('unavailable none');
  },
);

test('a failed condition returns the current items', async () => {
  const { table, faults } = createOfflineAws();
  const CancellationReasons = [
    { Code: 'ConditionalCheckFailed', Item: { n: { N: '7' } } },
    { Code: 'None' },
  ];
  const members = { CancellationReasons };
  faults.next('TransactWriteItems', {
    ...canceled(),
    kind: 'error',
    status: 400,
    code: 'TransactionCanceledException',
    members,
  });

  expect(await table.transact(STEPS, 'token')).toEqual({
    kind: 'conflict',
    steps: [{ conditionFailed: true, item: { n: { N: '7' } } }, { conditionFailed: false }],
  });
});

test('every attempt has the same token and the same steps', async () => {
  const { table, faults, metrics } = createOfflineAws();
  const charged = result({ ConsumedCapacity: [{ CapacityUnits: 4 }] });
  faults.next('TransactWriteItems', LOST_ANSWER, CONFLICT, charged);
  await table.transact(STEPS, 'token');
  const bodies = faults.requests('TransactWriteItems').map(({ body }) => JSON.parse(body));

  const fixed = { TableName: 'table', ReturnValuesOnConditionCheckFailure: 'ALL_OLD' };
  const body = {
    ClientRequestToken: 'token',
    ReturnConsumedCapacity: 'TOTAL',
    TransactItems: [
      {
        Update: {
          ...fixed,
          Key: { k: { S: 'T' }, s: { S: 't' } },
          UpdateExpression: 'SET #n = :n',
          ConditionExpression: '#n < :n',
          ExpressionAttributeNames: { '#n': 'n' },
          ExpressionAttributeValues: { ':n': { N: '1' } },
        },
      },
      {
        Put: {
          ...fixed,
          Item: { k: { S: 'G' }, s: { S: '0' } },
          ConditionExpression: 'attribute_not_exists(#k)',
          ExpressionAttributeNames: { '#k': 'k' },
        },
      },
    ],
  };
  expect(bodies).toEqual([body, body, body]);
  expect(metrics('varve_aws_consumed_units_total')).toContain(
    'varve_aws_consumed_units_total{kind="write"} 4',
  );
});

test('a transactional read is retried until the conflicting transaction has committed', async () => {
  const { table, faults: network } = createOfflineAws();
  network.next('TransactGetItems', CONFLICT, CONFLICT);

  expect(await table.transactGet([{ k: 'T', s: 't' }])).toEqual([]);
  expect(network.requests('TransactGetItems')).toHaveLength(3);
});
