/** What a deployment does to the layout of its table. Runs late, because it deploys the stage again. */

import { execFile } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { DescribeTableCommand, DynamoDBClient, PutItemCommand } from '@aws-sdk/client-dynamodb';
import { IAM } from '@aws-sdk/client-iam';
import { S3 } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { LAYOUT_VERSION } from '../../../lib/core/layout.ts';
import { withStack } from '../../../lib/deploy/stack.ts';
import { resolveSettings } from '../../../lib/deploy/stages-file.ts';
import { LAYOUT_KEY } from '../../../lib/stores/aws/shared/table-layout.ts';
import { osls, ownerEnvironment, ownerOf, REGION } from '../../../scripts/local/deploy.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { fullTest } from '../../support/full-test.ts';
import { runScript } from '../../support/run-script.ts';
import { stageOfRun } from './stage.ts';

const OSLS = join(ROOT, 'node_modules/osls/bin/serverless.js');
const { endpoint, table } = stageOfRun();
const environment = {
  ...ownerEnvironment(endpoint),
  SLS_AWS_MONITORING_FREQUENCY: '200',
  SLS_TELEMETRY_DISABLED: '1',
  SLS_NOTIFICATIONS_MODE: 'off',
};
const varve = (...args) => runScript(['lib/cli/varve.ts', ...args], environment).result;
const layout = async () =>
  JSON.parse((await varve('upgrade', '--table', table, '--status', '--json')).output).layout;

function setLayout(version: number, more = {}) {
  const Item = { k: { S: LAYOUT_KEY.k }, s: { S: LAYOUT_KEY.s }, v: { N: `${version}` }, ...more };
  return new DynamoDBClient(ownerOf(endpoint)).send(new PutItemCommand({ TableName: table, Item }));
}

test('U3: a first deployment has the current layout at once', async () => {
  expect(await layout()).toMatchObject({ writable: LAYOUT_VERSION, writable_at: null });
});

test.each([
  [13, 'Run `varve upgrade --table varve-local --region'],
  [LAYOUT_VERSION + 1, 'supports layouts up to'],
])('U6: a deployment refuses a table of layout %i', async (version, reason) => {
  await setLayout(version);
  await expect(osls(['deploy', '--yes'], endpoint)).rejects.toThrow(reason);
});

test('FD12: a deployment without serving_table refuses a table that was replaced', async () => {
  await setLayout(9_999, { r: { S: 'restored' } });
  onTestFinished(() => setLayout(LAYOUT_VERSION));
  await expect(osls(['deploy', '--yes'], endpoint)).rejects.toThrow(
    /serving_table .* set to restored/,
  );
});

async function failDeployment(stage: string, param: Record<string, string> = {}) {
  // Fails after the functions have been updated.
  const broken = `{ Type: AWS::S3::BucketPolicy, DependsOn: ApiLambdaFunction, Properties: { Bucket: !GetAtt Bucket.Missing } }`;
  const deployed = withStack({ region: REGION, ...resolveSettings({ stage, param }) }, (cwd) => {
    appendFileSync(join(cwd, 'serverless.yml'), `  - Resources: { Broken: ${broken} }\n`);
    const args = [OSLS, 'deploy', '--yes', '--stage', stage, '--region', REGION];
    return promisify(execFile)(process.execPath, args, { cwd, env: { HOME: cwd, ...environment } });
  });

  await expect(deployed).rejects.toMatchObject({
    stdout: expect.stringContaining('UPDATE_FAILED: Broken'),
    stderr: expect.stringContaining('warning: Lambda allows 32'),
  });
  return deployed.catch(({ stderr }) => stderr);
}

fullTest('a failed first deployment leaves no table, and the second protects its own', async () => {
  const describe = () =>
    new DynamoDBClient(ownerOf(endpoint)).send(
      new DescribeTableCommand({ TableName: 'varve-first' }),
    );
  expect(await failDeployment('first')).toContain('varve doctor --stage first');
  // The emulator's rollback would also delete a protected table, so the template is checked too.
  const s3 = new S3({ ...ownerOf(endpoint), forcePathStyle: true });
  const { Name: Bucket } = (await s3.listBuckets({})).Buckets.find(({ Name }) =>
    Name.startsWith('varve-first-serverless'),
  );
  const { Key } = (await s3.listObjectsV2({ Bucket })).Contents.find((one) =>
    one.Key.endsWith('template.json'),
  );
  const { Resources } = JSON.parse(
    await (await s3.getObject({ Bucket, Key })).Body.transformToString(),
  );
  expect(Resources.Table.Properties.DeletionProtectionEnabled).toBe(false);
  await expect
    .poll(() => describe().catch(({ name }) => name), { timeout: 20_000 })
    .toBe('ResourceNotFoundException');

  await osls(['deploy'], endpoint, { stage: 'first' });
  expect((await describe()).Table.DeletionProtectionEnabled).toBe(true);

  const iam = new IAM(ownerOf(endpoint));
  const { Stacks } = await new CloudFormation(ownerOf(endpoint)).describeStacks({
    StackName: 'varve-first',
  });
  const { OutputValue } = Stacks[0].Outputs.find(
    ({ OutputKey }) => OutputKey === 'ClientPolicyArn',
  );
  const holder = { UserName: 'holder', PolicyArn: OutputValue };
  await iam.createUser(holder);
  await iam.attachUserPolicy(holder);
  expect(await varve('remove', '--stage=first', '--yes')).toEqual({
    code: 1,
    output: expect.stringContaining('is attached to user holder'),
  });
  await iam.detachUserPolicy(holder);
  await iam.deleteUser(holder);
  expect(await varve('remove', '--stage=first', '--yes')).toMatchObject({ code: 0 });
});

fullTest('U5: a failed deployment leaves the layout as it is', async () => {
  await setLayout(4);
  expect(await failDeployment('local', { check_layout: 'false' })).not.toContain(
    'first deployment',
  );
  expect(await layout()).toMatchObject({ version: 4 });
});

test('U5: a deployment without the check upgrades the table unless it is told not to', async () => {
  await setLayout(4);
  await osls(['deploy', '--yes'], endpoint, { param: { upgrade: 'false', check_layout: 'false' } });
  expect(await layout()).toMatchObject({ version: 4 });

  expect(
    await varve('deploy', '--stage', 'local', '--param', 'check_layout=false', '--yes'),
  ).toEqual({
    code: 0,
    output: expect.stringMatching(/warning: Lambda allows 32 .*can use it from/s),
  });
  expect(await layout()).toMatchObject({ version: LAYOUT_VERSION, writable: 4 });
});
