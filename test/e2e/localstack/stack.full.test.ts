/** A server on LocalStack's S3, and the other ways to deploy in its CloudFormation. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  CloudFormationClient,
  CreateStackCommand,
  type CreateStackInput,
  DescribeStacksCommand,
  type Stack,
  waitUntilStackCreateComplete,
} from '@aws-sdk/client-cloudformation';
import { DescribeTableCommand, DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { Stack as CdkStack, Fn } from 'aws-cdk-lib';
import { expect, test } from 'vitest';
import { deployedUrlOnEmulator } from '../../../lib/core/emulator-url.ts';
import { ownerOf, stackOutput } from '../../../scripts/local/deploy.ts';
import { EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { runScript } from '../../support/run-script.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const endpoint = process.env['AWS_ENDPOINT_URL'];

test('a server passes the smoke test', async ({ onTestFinished }) => {
  const server = await startServerProcess({
    data: '',
    flags: ['--store=aws', '--bucket=smoke', '--table=smoke', '--create-store'],
    environment: {
      ...EMULATOR_ENVIRONMENT,
      // A host name, which resolves only if the bucket is in the path.
      AWS_ENDPOINT_URL_S3: endpoint.replace('127.0.0.1', 'localhost'),
    },
  });
  onTestFinished(() => server.end());

  expect(await runScript(['lib/cli/varve.ts', 'smoke', server.url]).result).toEqual({
    code: 0,
    output: expect.stringContaining('0 failed, 0 skipped'),
  });
});

async function createStack(emulator: string, input: CreateStackInput): Promise<Stack> {
  const client = new CloudFormationClient(ownerOf(emulator));
  const stack = { StackName: input.StackName };
  await client.send(new CreateStackCommand({ ...input, Capabilities: ['CAPABILITY_IAM'] }));
  await waitUntilStackCreateComplete({ client, minDelay: 1, maxDelay: 1, maxWaitTime: 240 }, stack);
  return (await client.send(new DescribeStacksCommand(stack))).Stacks[0];
}

test('CloudFormation creates the whole of varve template, with a table on demand', async () => {
  using folder = temporaryFolder();
  const settings = ['--param=schedules=false', '--param=runtime=nodejs24.x'];
  const flags = [`--out=${folder.path}`, '--stage=app', ...settings];
  await runScript(['lib/cli/varve.ts', 'template', ...flags]).result;
  const s3 = new S3Client({ ...ownerOf(endpoint), forcePathStyle: true });
  await s3.send(new CreateBucketCommand({ Bucket: 'code' }));
  for (const name of readdirSync(folder.path)) {
    const Body = readFileSync(join(folder.path, name));
    await s3.send(new PutObjectCommand({ Bucket: 'code', Key: `varve/${name}`, Body }));
  }

  const stack = await createStack(endpoint, {
    StackName: 'app',
    TemplateBody: readFileSync(join(folder.path, 'template.json'), 'utf8'),
    Parameters: [{ ParameterKey: 'CodeBucket', ParameterValue: 'code' }],
  });

  const { Table } = await new DynamoDBClient(ownerOf(endpoint)).send(
    new DescribeTableCommand({ TableName: stackOutput(stack, 'TableName') }),
  );
  expect(Table.BillingModeSummary.BillingMode).toBe('PAY_PER_REQUEST');
});

const ministack = process.env['AWS_ENDPOINT_URL_DYNAMODB'];
const OWN_URL = 'http://id.lambda-url.us-east-1.localhost:4566/';

test.each([
  { name: 'LocalStack', emulator: endpoint, reported: OWN_URL, expected: OWN_URL },
  {
    name: 'ministack',
    emulator: ministack,
    reported: 'https://id.lambda-url.us-east-1.on.aws/',
    expected: `${ministack}/_aws/lambda-url/id`,
  },
])("the construct's URL leads to $name", async ({ emulator, reported, expected }) => {
  const Value = new CdkStack().resolve(deployedUrlOnEmulator(emulator, Fn.ref('Reported')));
  const TemplateBody = JSON.stringify({
    Parameters: { Reported: { Type: 'String', Default: reported } },
    Resources: { Topic: { Type: 'AWS::SNS::Topic' } },
    Outputs: { Url: { Value } },
  });

  const stack = await createStack(emulator, { StackName: 'url', TemplateBody });

  expect(stackOutput(stack, 'Url')).toBe(expected);
});
