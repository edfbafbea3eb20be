/**
 * DynamoDB transactions. The token makes a request idempotent for 10 minutes, so it can be resent
 * after a lost response.
 */
import {
  type CancellationReason,
  TransactGetItemsCommand,
  TransactionCanceledException,
  type TransactWriteItem,
  TransactWriteItemsCommand,
} from '@aws-sdk/client-dynamodb';
import { assert } from '../../../core/assert.ts';
import type { Table, TransactionResult, TransactionStep } from '../shared/table.ts';
import {
  assertDistinct,
  type DynamoOptions,
  decodeItem,
  encodeItem,
  encodeKey,
  expressionInput,
  keyOf,
} from './dynamo-request.ts';

/** AWS limits. */
const STEPS_MAX = 100;
const TOKEN_CHARACTERS_MAX = 36;

export function createTransact(options: DynamoOptions): Table['transact'] {
  const { client, table, calls, metrics } = options;
  const transactWrite = calls.operation('dynamodb', 'TransactWriteItems');
  return (steps, token) => {
    assert(
      token.length > 0 && token.length <= TOKEN_CHARACTERS_MAX,
      'invalid transaction token length',
    );
    assertDistinct(steps.map(stepKey), STEPS_MAX);
    const command = new TransactWriteItemsCommand({
      TransactItems: steps.map((step) => encodeStep(step, table)),
      ClientRequestToken: token,
      ReturnConsumedCapacity: 'TOTAL',
    });
    return transactWrite({
      effect: 'repeatable',
      failsIfThrottled: steps.some((step) => step.kind === 'update' && step.isPerishable),
      recover: recoverFailedConditions,
      // The condition may hold again by the time a delayed attempt arrives.
      isInconclusive: ({ kind }) => kind === 'conflict',
      async send(abortSignal) {
        const { ConsumedCapacity = [] } = await client().send(command, { abortSignal });
        for (const { CapacityUnits = 0 } of ConsumedCapacity) metrics.writeUnits.add(CapacityUnits);
        return { kind: 'done' };
      },
    });
  };
}

export function createTransactGet({
  client,
  table,
  calls,
  metrics,
}: DynamoOptions): Table['transactGet'] {
  const transactGet = calls.operation('dynamodb', 'TransactGetItems');
  return async (keys) => {
    assertDistinct(keys, STEPS_MAX);
    const command = new TransactGetItemsCommand({
      TransactItems: keys.map((key) => ({ Get: { TableName: table, Key: encodeKey(key) } })),
      ReturnConsumedCapacity: 'TOTAL',
    });
    const { Responses = [], ConsumedCapacity = [] } = await transactGet({
      effect: 'none',
      send: (abortSignal) => client().send(command, { abortSignal }),
    });
    for (const { CapacityUnits = 0 } of ConsumedCapacity) metrics.readUnits.add(CapacityUnits);
    return Responses.flatMap(({ Item: item }) => (item === undefined ? [] : [decodeItem(item)]));
  };
}

function stepKey(step: TransactionStep) {
  return step.kind === 'put' ? keyOf(step) : step.key;
}

function encodeStep(step: TransactionStep, table: string): TransactWriteItem {
  const fixed = { TableName: table, ReturnValuesOnConditionCheckFailure: 'ALL_OLD' } as const;
  switch (step.kind) {
    case 'update': {
      const update = { UpdateExpression: step.update, ...expressionInput(step, step.update) };
      return { Update: { ...fixed, Key: encodeKey(step.key), ...update } };
    }
    case 'put':
      return { Put: { ...fixed, Item: encodeItem(step.item), ...expressionInput(step) } };
    case 'delete':
      return { Delete: { ...fixed, Key: encodeKey(step.key), ...expressionInput(step) } };
    case 'check': {
      const { ConditionExpression, ...names } = expressionInput(step);
      assert(ConditionExpression !== undefined, 'a check without a condition');
      return {
        ConditionCheck: { ...fixed, Key: encodeKey(step.key), ConditionExpression, ...names },
      };
    }
  }
}

/** Handles failed conditions only. Other cancellation reasons say nothing about the items. */
function recoverFailedConditions(
  error: unknown,
): { readonly response: TransactionResult } | undefined {
  if (!(error instanceof TransactionCanceledException)) return undefined;
  const reasons = error.CancellationReasons ?? [];
  // Callers assume that the other steps passed, but a conflicting step was not evaluated: retry.
  if (reasons.some(({ Code }) => Code === 'TransactionConflict')) return undefined;
  const steps = reasons.map(stepResult);
  return steps.some(({ conditionFailed }) => conditionFailed)
    ? { response: { kind: 'conflict', steps } }
    : undefined;
}

function stepResult({ Code, Item: item }: CancellationReason) {
  const conditionFailed = Code === 'ConditionalCheckFailed';
  return item === undefined ? { conditionFailed } : { conditionFailed, item: decodeItem(item) };
}
