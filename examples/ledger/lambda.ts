/** The balances as a Lambda function, with their models in DynamoDB. Each group has a model of its own. */
import process from 'node:process';
import {
  ConditionalCheckFailedException,
  DynamoDBClient,
  UpdateItemCommand,
} from '@aws-sdk/client-dynamodb';
import { Nack } from 'varve/client';
import { accounts, balanceAfter } from './ledger.ts';

const dynamodb = new DynamoDBClient();

export const handler = accounts.handler(async (event, { group = 'balances' }) => {
  const { key = '', offset, sourceId = '' } = event;
  const update = new UpdateItemCommand({
    TableName: process.env['TABLE'],
    Key: { model: { S: group }, account: { S: key } },
    UpdateExpression: 'ADD balance :change SET applied = :offset, sourceId = :sourceId',
    ConditionExpression:
      'attribute_not_exists(applied) OR (sourceId = :sourceId AND applied < :offset)',
    ExpressionAttributeValues: {
      ':change': { N: String(balanceAfter(0, event.json())) },
      ':offset': { N: String(offset) },
      ':sourceId': { S: sourceId },
    },
    ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
  });
  await dynamodb.send(update).catch((error: unknown) => {
    if (!(error instanceof ConditionalCheckFailedException)) throw error;
    // From the same source, the event is a repeat. From another, its offset means something else.
    if (error.Item?.['sourceId']?.S !== sourceId)
      throw new Nack(`rebuild ${group} under a new name`, { terminal: true });
  });
});
