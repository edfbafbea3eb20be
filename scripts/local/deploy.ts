/** Deploys the `local` stage to an emulator. The credentials are dummies, so no real account can be changed. */
import process from 'node:process';
import {
  CloudFormationClient,
  DeleteStackCommand,
  DescribeStackResourcesCommand,
  DescribeStacksCommand,
  type Stack,
  waitUntilStackDeleteComplete,
} from '@aws-sdk/client-cloudformation';
import { DeleteBucketCommand, S3Client } from '@aws-sdk/client-s3';
import { OSLS_QUIET, withStack } from '../../lib/deploy/stack.ts';
import { emptyBucket, ignoreMissingBucket } from '../../lib/deploy/stage/empty-bucket.ts';
import { resolveSettings } from '../../lib/deploy/stages-file.ts';
import { osls as findOsls } from '../../lib/system/tools.ts';
import { run } from './tools.ts';

export const STACK = 'varve-local';
export const REGION = 'us-east-1';
/** The root user of the emulated account. IAM policies do not restrict it. */
export const OWNER = { accessKeyId: 'test', secretAccessKey: 'test' };

/** SDK client options for the root user. */
export function ownerOf(endpoint: string): {
  endpoint: string;
  region: string;
  credentials: typeof OWNER;
} {
  return { endpoint, region: REGION, credentials: OWNER };
}

export function ownerEnvironment(endpoint: string): Record<string, string> {
  return {
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: REGION,
    AWS_ACCESS_KEY_ID: OWNER.accessKeyId,
    AWS_SECRET_ACCESS_KEY: OWNER.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}

interface OslsOptions {
  readonly stage?: string;
  readonly param?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** The folder of another service than Varve. */
  readonly service?: string;
}

export async function osls(
  args: readonly string[],
  endpoint: string,
  { stage = 'local', param, signal, service }: OslsOptions = {},
): Promise<void> {
  const env = {
    PATH: process.env['PATH'],
    HOME: process.env['HOME'],
    ...ownerEnvironment(endpoint),
    SLS_AWS_MONITORING_FREQUENCY: '200',
    ...OSLS_QUIET,
  };
  const command = [await findOsls(), ...args, '--stage', stage, '--region', REGION];
  const runIn = (cwd: string) => run(process.execPath, command, { cwd, env, signal });
  if (service !== undefined) return await runIn(service);
  await withStack({ region: REGION, ...resolveSettings({ stage, param }) }, runIn);
}

export async function findStack(endpoint: string): Promise<Stack | undefined> {
  const client = new CloudFormationClient(ownerOf(endpoint));
  try {
    const { Stacks } = await client.send(new DescribeStacksCommand({ StackName: STACK }), {
      abortSignal: AbortSignal.timeout(20_000),
    });
    return Stacks?.[0];
  } catch (error) {
    if (error instanceof Error && error.message.includes('does not exist')) return undefined;
    throw error;
  }
}

export function stackOutput(stack: Stack | undefined, name: string): string | undefined {
  return stack?.Outputs?.find(({ OutputKey }) => OutputKey === name)?.OutputValue;
}

/** Removes the stage with its data, if it exists. */
export async function removeStage(endpoint: string): Promise<void> {
  if ((await findStack(endpoint)) === undefined) return;
  const s3 = new S3Client({ ...ownerOf(endpoint), forcePathStyle: true });
  const buckets = await bucketsOfStack(endpoint);
  // CloudFormation cannot delete a bucket that has objects.
  for (const Bucket of buckets) await emptyBucket(s3, { Bucket }, 'versioned');
  await deleteStack(endpoint);
  // A function can write until it is deleted. LocalStack then keeps the bucket, and still reports success.
  for (const Bucket of buckets) {
    await emptyBucket(s3, { Bucket }, 'versioned');
    await s3.send(new DeleteBucketCommand({ Bucket })).catch(ignoreMissingBucket);
  }
}

async function deleteStack(endpoint: string): Promise<void> {
  const client = new CloudFormationClient(ownerOf(endpoint));
  await client.send(new DeleteStackCommand({ StackName: STACK }));
  const waiting = { client, minDelay: 0.2, maxDelay: 1, maxWaitTime: 300 };
  await waitUntilStackDeleteComplete(waiting, { StackName: STACK });
}

/** Also after a failed deployment, which has no outputs. A bucket that it could not create is not its own. */
async function bucketsOfStack(endpoint: string): Promise<string[]> {
  const { StackResources = [] } = await new CloudFormationClient(ownerOf(endpoint)).send(
    new DescribeStackResourcesCommand({ StackName: STACK }),
  );
  return StackResources.filter(
    ({ ResourceType, ResourceStatus }) =>
      ResourceType === 'AWS::S3::Bucket' && ResourceStatus !== 'CREATE_FAILED',
  ).flatMap(({ PhysicalResourceId }) => PhysicalResourceId || []);
}
