/** A handler that only repeats recorded store calls through the plain SDK, `width` at a time. */
import {
  BatchGetItemCommand,
  BatchWriteItemCommand,
  DeleteItemCommand,
  DynamoDBClient,
  GetItemCommand,
  PutItemCommand,
  QueryCommand,
  TransactGetItemsCommand,
  TransactWriteItemsCommand,
  UpdateItemCommand,
} from '@aws-sdk/client-dynamodb';
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { withBinary } from './dynamo-protocol.ts';

export interface RecordedCall {
  readonly operation: string;
  readonly path: string;
  /** Base64. */
  readonly body: string;
}

const TABLE_COMMANDS = {
  BatchGetItem: BatchGetItemCommand,
  BatchWriteItem: BatchWriteItemCommand,
  DeleteItem: DeleteItemCommand,
  GetItem: GetItemCommand,
  PutItem: PutItemCommand,
  Query: QueryCommand,
  TransactGetItems: TransactGetItemsCommand,
  TransactWriteItems: TransactWriteItemsCommand,
  UpdateItem: UpdateItemCommand,
};
const dynamodb = new DynamoDBClient();
const s3 = new S3Client({
  forcePathStyle: true,
  requestHandler: { httpsAgent: { maxSockets: 256 } },
});

async function send({ operation, path, body }: RecordedCall): Promise<unknown> {
  const Body = Buffer.from(body, 'base64');
  const place = { Bucket: 'bucket', Key: path };
  if (operation === 'PutObject') return await s3.send(new PutObjectCommand({ ...place, Body }));
  if (operation === 'GetObject')
    return await (await s3.send(new GetObjectCommand(place))).Body.transformToByteArray();
  const command = new TABLE_COMMANDS[operation](JSON.parse(String(Body), withBinary));
  return await dynamodb.send(command).catch((error) => {
    // A failed condition is part of the recording.
    if (error.$metadata?.httpStatusCode !== 400) throw error;
  });
}

export const handler = awslambda.streamifyResponse(async ({ calls, width }, stream) => {
  const sendRest = async () => {
    while (calls.length > 0) await send(calls.shift());
  };
  await Promise.all(Array.from({ length: width }, sendRest));
  awslambda.HttpResponseStream.from(stream, { statusCode: 200, headers: {} }).end('{}');
});
