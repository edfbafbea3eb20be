/** A server on LocalStack's S3, and the stack in its CloudFormation. */
// @module-tag turn-4
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  CloudFormationClient,
  CreateStackCommand,
  DescribeStackResourcesCommand,
  waitUntilStackCreateComplete,
} from '@aws-sdk/client-cloudformation';
import { expect, test } from 'vitest';
import { findStack, osls, ownerOf, removeStage } from '../../../scripts/local/deploy.ts';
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

  expect(await runScript(['lib/programs/smoke/smoke.ts', server.url]).result).toEqual({
    code: 0,
    output: expect.stringContaining('0 failed, 0 skipped'),
  });
});

/** Removes the resources of the services that are off, and replaces references to them by constants. */
function withoutFunctionsAndTable(text: string) {
  const { Resources } = JSON.parse(text);
  const typeOf = (id) => Resources[id]?.Type ?? '';
  const isOff = (id) => /^AWS::(?:Lambda|DynamoDB)::/.test(typeOf(id));
  const arnOf = (id) =>
    typeOf(id).includes('Lambda')
      ? `arn:aws:lambda:us-east-1:000000000000:function:${id}`
      : `arn:aws:dynamodb:us-east-1:000000000000:table/${id}`;
  return JSON.parse(text, (key, value) => {
    if (isOff(key) && value.Type) return undefined;
    if (key === 'DependsOn') return [value].flat().filter((id) => !isOff(id));
    if (typeof value === 'string')
      return value.replace(/\$\{(\w+)[\w.]*\}/g, (all, id) => (isOff(id) ? arnOf(id) : all));
    if (isOff(value?.Ref)) return value.Ref;
    const [id] = [value?.['Fn::GetAtt']].flat().flatMap((part) => part?.split('.'));
    return isOff(id) ? arnOf(id) : value;
  });
}

test('CloudFormation creates the resources of varve template, except for functions and the table', async () => {
  using folder = temporaryFolder();
  await runScript(['lib/cli/varve.ts', 'template', `--out=${folder.path}`]).result;
  const template = withoutFunctionsAndTable(
    readFileSync(join(folder.path, 'template.json'), 'utf8'),
  );
  const client = new CloudFormationClient(ownerOf(endpoint));
  const stack = { StackName: 'app' };

  await client.send(
    new CreateStackCommand({
      ...stack,
      TemplateBody: JSON.stringify(template),
      Parameters: [{ ParameterKey: 'CodeBucket', ParameterValue: 'code' }],
      Capabilities: ['CAPABILITY_IAM'],
    }),
  );
  await waitUntilStackCreateComplete({ client, minDelay: 1, maxDelay: 1, maxWaitTime: 90 }, stack);

  const { StackResources } = await client.send(new DescribeStackResourcesCommand(stack));
  const created = StackResources.filter(
    ({ ResourceStatus }) => ResourceStatus === 'CREATE_COMPLETE',
  );
  const required = Object.keys(template.Resources).filter(
    (id) => !template.Resources[id].Condition,
  );
  expect(required).toContain('Bucket');
  expect(created.map(({ LogicalResourceId }) => LogicalResourceId)).toEqual(
    expect.arrayContaining(required),
  );
});

test('removing the local stage succeeds, although LocalStack has no ECR', async () => {
  using folder = temporaryFolder();
  writeFileSync(join(folder.path, 'serverless.yml'), 'service: varve\nprovider: { name: aws }\n');
  await osls(['deploy'], endpoint, { service: folder.path });
  expect(await findStack(endpoint)).toBeDefined();

  await removeStage(endpoint);

  expect(await findStack(endpoint)).toBeUndefined();
});
