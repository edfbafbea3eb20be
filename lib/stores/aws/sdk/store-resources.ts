/** Verifies at server start that the bucket and the table are usable, and creates missing ones on request. */
import {
  CreateTableCommand,
  type DynamoDBClient,
  UpdateTimeToLiveCommand,
  waitUntilTableExists,
} from '@aws-sdk/client-dynamodb';
import {
  type BucketLocationConstraint,
  CreateBucketCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import type { Clock } from '../../../ports/clock.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsLocation, OpenedAws } from '../open-aws.ts';
import { TTL_ATTRIBUTE } from '../shared/table-key.ts';
import { createAwsClients, settingsFor } from './aws-clients.ts';
import { isFailedBucketRead } from './aws-error.ts';

const NOT_FOUND = { bucket: 'NoSuchBucket', table: 'ResourceNotFoundException' };
const CREATE_TIMEOUT_MS = 30_000;
/** In seconds. */
const TABLE_WAIT = { maxWaitTime: 120, minDelay: 0.1, maxDelay: 2 };

/** Throws a StoreError with one line that names each unusable resource. */
export async function requireResources(
  probes: OpenedAws['probes'],
  config: AwsLocation & { readonly createStore?: boolean },
  clock: Clock,
): Promise<void> {
  const clients = createAwsClients(config, clock);
  const create = {
    bucket: () => createBucket(clients.s3(), { ...config, ...config.services?.s3 }),
    table: () => createTable(clients.dynamodb(), config.table),
  };
  function subjectOf(kind: 'bucket' | 'table'): string {
    const { endpoint, region } = settingsFor(config, kind === 'bucket' ? 's3' : 'dynamodb');
    return `${kind} ${JSON.stringify(config[kind])} at ${endpoint ?? region}`;
  }
  async function problemsOf(kind: 'bucket' | 'table'): Promise<string[]> {
    try {
      if (!(await failsWith(NOT_FOUND[kind], probes[kind]()))) return [];
      if (!config.createStore) {
        return [
          `${subjectOf(kind)} does not exist: check --${kind}, or add --create-store to create it`,
        ];
      }
      await create[kind]();
      await probes[kind]();
      return [];
    } catch (error) {
      const { name, message } = rootError(error);
      // The table's probe can read the bucket, whose own probe reports this.
      if (kind === 'table' && name === NOT_FOUND.bucket) return [];
      const subject = subjectOf(isFailedBucketRead(error) ? 'bucket' : kind);
      return [`cannot use ${subject}: ${message || name}`];
    }
  }
  const ofBucket = problemsOf('bucket');
  // A table can move only to a bucket that exists.
  if (config.createStore) await ofBucket;
  const problems = (await Promise.all([ofBucket, problemsOf('table')])).flat();
  clients.close();
  if (problems.length === 0) return;
  throw unavailableError([...new Set(problems)].join('; '));
}

async function createBucket(client: S3Client, { bucket, region }: AwsLocation): Promise<void> {
  const location = { LocationConstraint: region as BucketLocationConstraint };
  const command = new CreateBucketCommand({
    Bucket: bucket,
    // us-east-1 is the default and not a valid constraint.
    ...(region !== 'us-east-1' && { CreateBucketConfiguration: location }),
  });
  const abortSignal = AbortSignal.timeout(CREATE_TIMEOUT_MS);
  await failsWith('BucketAlreadyOwnedByYou', client.send(command, { abortSignal }));
}

/** Returns once the table is active, even if another process created it first. */
export async function createTable(client: DynamoDBClient, name: string): Promise<void> {
  const command = new CreateTableCommand({
    TableName: name,
    BillingMode: 'PAY_PER_REQUEST',
    AttributeDefinitions: [
      { AttributeName: 'k', AttributeType: 'S' },
      { AttributeName: 's', AttributeType: 'S' },
    ],
    KeySchema: [
      { AttributeName: 'k', KeyType: 'HASH' },
      { AttributeName: 's', KeyType: 'RANGE' },
    ],
  });
  const abortSignal = AbortSignal.timeout(CREATE_TIMEOUT_MS);
  await failsWith('ResourceInUseException', client.send(command, { abortSignal }));
  await waitUntilTableExists({ client, ...TABLE_WAIT }, { TableName: name });
  const expiry = new UpdateTimeToLiveCommand({
    TableName: name,
    TimeToLiveSpecification: { AttributeName: TTL_ATTRIBUTE, Enabled: true },
  });
  // Not every compatible store or role allows it. Publishes then remove the expired keys (PROTOCOL R17).
  await client
    .send(expiry, { abortSignal: AbortSignal.timeout(CREATE_TIMEOUT_MS) })
    .catch(() => {});
}

/** Rethrows any other error. */
async function failsWith(code: string, request: Promise<unknown>): Promise<boolean> {
  try {
    await request;
    return false;
  } catch (error) {
    if (rootError(error).name === code) return true;
    throw error;
  }
}

function rootError(error: unknown): Error {
  if (!(error instanceof Error)) return new Error(String(error));
  return error.cause instanceof Error && error.cause.message !== '' ? error.cause : error;
}
