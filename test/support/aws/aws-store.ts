/**
 * Creates a private bucket and table in the emulator at AWS_ENDPOINT_URL. AWS_ENDPOINT_URL_DYNAMODB overrides the
 * table's endpoint.
 */
import { randomUUID } from 'node:crypto';
import process from 'node:process';
import { DeleteTableCommand, DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { CreateBucketCommand, DeleteBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { type Aws, type AwsOptions, createAws } from '../../../lib/stores/aws/sdk/create-aws.ts';
import { createTable } from '../../../lib/stores/aws/sdk/store-resources.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';

export interface AwsStore extends AsyncDisposable {
  readonly bucket: string;
  readonly table: string;
  /** Opens another client, as a second process would. `drop` closes it. */
  connect(options?: Partial<AwsOptions>): Aws;
  /** Deletes the bucket and the table with their contents. */
  drop(): Promise<void>;
}

const TEST_REGION = 'us-east-1';
/** Dummy credentials, so that no test picks up those of a real account. */
const TEST_CREDENTIALS = { accessKeyId: 'test', secretAccessKey: 'test' };
/** For child processes. */
export const EMULATOR_ENVIRONMENT = {
  AWS_REGION: TEST_REGION,
  AWS_ACCESS_KEY_ID: TEST_CREDENTIALS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: TEST_CREDENTIALS.secretAccessKey,
};

export async function createAwsStore(): Promise<AwsStore> {
  const name = `varve-test-${randomUUID()}`;
  const endpoint = emulatorUrl();
  const dynamodbEndpoint = process.env['AWS_ENDPOINT_URL_DYNAMODB'] ?? endpoint;
  const settings = { region: TEST_REGION, endpoint, credentials: TEST_CREDENTIALS };
  const dynamodb = new DynamoDBClient({ ...settings, endpoint: dynamodbEndpoint });
  const s3 = new S3Client({ ...settings, forcePathStyle: true });
  // Once a minute, the emulator deletes expired items by the real time, which is ahead of a test's manual clock.
  // Like AWS, it refuses to disable a time to live within an hour, so the table never gets one.
  dynamodb.middlewareStack.add((next, { commandName }) =>
    commandName === 'UpdateTimeToLiveCommand'
      ? async () => ({ output: { $metadata: {} }, response: {} })
      : next,
  );
  await createTable(dynamodb, name);
  await s3.send(new CreateBucketCommand({ Bucket: name }));

  const open: Aws[] = [];
  const connect: AwsStore['connect'] = (options) => {
    const meter = createPrometheusMeter();
    const [clock, random] = [createSystemClock(), createSystemRandom()];
    const resources = { bucket: name, table: name, meter, clock, random };
    const services = { dynamodb: { endpoint: dynamodbEndpoint } };
    const aws = createAws({ ...settings, services, ...resources, ...options });
    open.push(aws);
    return aws;
  };
  const drop = async () => {
    await emptyBucket(connect());
    await s3.send(new DeleteBucketCommand({ Bucket: name }));
    await dynamodb.send(new DeleteTableCommand({ TableName: name }));
    for (const aws of open) aws.close();
    dynamodb.destroy();
    s3.destroy();
  };
  return { bucket: name, table: name, connect, drop, [Symbol.asyncDispose]: drop };
}

function emulatorUrl(): string {
  const url = process.env['AWS_ENDPOINT_URL'];
  if (url === undefined || url === '') {
    throw new Error('AWS_ENDPOINT_URL names no emulator: run `npm test -- test/aws/emulator`');
  }
  return url;
}

async function emptyBucket({ objects }: Aws): Promise<void> {
  for (;;) {
    const { names } = await objects.list({ prefix: '' });
    if (names.length === 0) return;
    await objects.deleteMany(names);
  }
}
