/** The CloudFormation templates of a production stage, and of `varve template`. */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import {
  CloudFormationClient,
  CreateStackCommand,
  ListExportsCommand,
  waitUntilStackCreateComplete,
} from '@aws-sdk/client-cloudformation';
import {
  DeleteFunctionCommand,
  DeleteFunctionUrlConfigCommand,
  InvokeCommand,
  LambdaClient,
} from '@aws-sdk/client-lambda';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { signedFetch } from '../../../lib/client/aws.ts';
import { connect } from '../../../lib/client/connect.ts';
import { removedSettings } from '../../../lib/deploy/stage/removed-settings.ts';
import { EMULATOR_SETTINGS, parameterName, SETTINGS } from '../../../lib/deploy/stage-settings.ts';
import { resolveSettings } from '../../../lib/deploy/stages-file.ts';
import { ownerEnvironment, ownerOf, REGION } from '../../../scripts/local/deploy.ts';
import { pythonTool, run } from '../../../scripts/local/tools.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { fullTest } from '../../support/full-test.ts';
import { runScript } from '../../support/run-script.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { createUser } from './account.ts';
import { functionUrlOn, stageOfRun } from './stage.ts';

/** Stage settings become constant conditions (W1028, W8003), and osls adds redundant DependsOn (W3005). */
const IGNORED = ['W1028', 'W3005', 'W8003'];
const REGIONS = IS_FULL ? ['us-east-1', 'eu-west-1'] : ['eu-west-1'];
const cfnLint = await pythonTool({ name: 'cfn-lint', version: '1.65.0' });

/** Packages the stage and returns its template. Throws if cfn-lint reports anything. */
async function lintedTemplate(...flags: string[]) {
  using folder = temporaryFolder();
  const { code, output } = await runScript(
    ['lib/cli/varve.ts', 'deploy', '--stage=prod', `--package=${folder.path}`, ...flags],
    ownerEnvironment(stageOfRun().endpoint),
  ).result;
  if (code !== 0) throw new Error(output);
  const file = join(folder.path, 'cloudformation-template-update-stack.json');
  await run(cfnLint, [file, '--regions', ...REGIONS, '--ignore-checks', ...IGNORED]);
  return JSON.parse(readFileSync(file, 'utf8'));
}

const lintedResources = async (...flags: string[]) => (await lintedTemplate(...flags)).Resources;

const propertiesOf = (resources, type) =>
  Object.values(resources).flatMap(({ Type, Properties }) => (Type === type ? [Properties] : []));

const KEYS = ['1', '2'].map(
  (digit) => `arn:aws:kms:eu-west-1:123456789012:key/${digit}234abcd-12ab-34cd-56ef-1234567890ab`,
);
const BOUNDARY = 'arn:aws:iam::123456789012:policy/boundary';
const COMPANY = [
  '--param=vpc_subnets=subnet-0a1b2c3d, subnet-1a1b2c3d',
  '--param=vpc_security_groups=sg-0a1b2c3d',
  `--param=kms_key=${KEYS}`,
  `--param=permissions_boundary=${BOUNDARY}`,
];

function expectCompanySettings(resources) {
  for (const { VpcConfig } of propertiesOf(resources, 'AWS::Lambda::Function'))
    expect(VpcConfig).toEqual({
      SubnetIds: ['subnet-0a1b2c3d', 'subnet-1a1b2c3d'],
      SecurityGroupIds: ['sg-0a1b2c3d'],
    });
  for (const role of propertiesOf(resources, 'AWS::IAM::Role'))
    expect(role).toMatchObject({
      PermissionsBoundary: BOUNDARY,
      ManagedPolicyArns: [{ Ref: 'AccountPolicy' }],
    });
  expect(JSON.stringify(resources.Bucket.Properties.BucketEncryption)).toContain(KEYS[0]);
  expect(resources.Table.Properties.SSESpecification.KMSMasterKeyId).toBe(KEYS[0]);
  expect(resources.AccountPolicy.Properties.PolicyDocument.Statement).toMatchObject([
    { Action: expect.arrayContaining(['ec2:CreateNetworkInterface']) },
    { Resource: KEYS },
  ]);
}

test('the emulator deploys a SAM template', async () => {
  const client = new CloudFormationClient(ownerOf(stageOfRun().endpoint));
  const stack = { StackName: 'sam', Capabilities: ['CAPABILITY_AUTO_EXPAND'] };
  const Resources = { Table: { Type: 'AWS::Serverless::SimpleTable' } };
  const TemplateBody = JSON.stringify({ Transform: 'AWS::Serverless-2016-10-31', Resources });
  await client.send(new CreateStackCommand({ ...stack, TemplateBody }));
  const waiter = { client, minDelay: 1, maxDelay: 1, maxWaitTime: 60 };
  expect(await waitUntilStackCreateComplete(waiter, stack)).toMatchObject({ state: 'SUCCESS' });
});

fullTest('by default it retains data, expires throttled runs and has no dashboard', async () => {
  const resources = await lintedResources();

  const retained = { DeletionPolicy: 'RetainExceptOnCreate', UpdateReplacePolicy: 'Retain' };
  expect(resources).toMatchObject({ Bucket: retained, Table: retained });
  const expires = { MaximumEventAgeInSeconds: 900 };
  expect(propertiesOf(resources, 'AWS::Lambda::EventInvokeConfig')).toMatchObject([
    expires,
    expires,
    expires,
  ]);
  expect(resources.Dashboard).toBeUndefined();
  expect(propertiesOf(resources, 'AWS::Lambda::Url')).toMatchObject([{ AuthType: 'AWS_IAM' }]);
});

test('with undelete_days 0, earlier versions and delete markers still expire', async () => {
  const { Bucket } = await lintedResources('--param=undelete_days=0');

  expect(Bucket.Properties.LifecycleConfiguration.Rules).toContainEqual({
    Id: 'removed-objects',
    Status: 'Enabled',
    ExpiredObjectDeleteMarker: true,
    NoncurrentVersionExpiration: { NoncurrentDays: { 'Fn::If': ['KeepsRemoved', 0, 1] } },
  });
});

fullTest('DR6: parameters bring every function to 512 MB', async () => {
  const resources = await lintedResources(
    '--param=memory_mb=512',
    '--param=maintain_memory_mb=512',
    '--param=http_api=enabled',
    '--param=scoped_api=enabled',
  );

  const sizes = propertiesOf(resources, 'AWS::Lambda::Function').map((one) => one.MemorySize);
  expect(sizes).toEqual(Array(7).fill(512));
});

fullTest(
  'with all options it has a regional dashboard, and the guide lists every alarm',
  async () => {
    const resources = await lintedResources(
      '--param=dashboard=true',
      '--param=http_api=enabled',
      '--param=scoped_api=enabled',
      ...COMPANY,
    );

    expectCompanySettings(resources);
    const { DashboardName, DashboardBody } = resources.Dashboard.Properties;
    expect(DashboardName['Fn::Sub']).toContain('AWS::Region');
    const [body, { ServingTable }] = DashboardBody['Fn::Sub'];
    expect(JSON.parse(body).widgets).not.toHaveLength(0);
    expect(ServingTable).toEqual(
      resources.ApiLambdaFunction.Properties.Environment.Variables.VARVE_TABLE,
    );
    const guide = readFileSync('docs/reference/alarms.md', 'utf8');
    const alarms = propertiesOf(resources, 'AWS::CloudWatch::Alarm');
    expect(alarms.map(({ MetricName }) => MetricName)).toEqual(
      expect.arrayContaining(['Errors', 'Faults', '5xx']),
    );
    for (const { AlarmName } of alarms) {
      expect(guide).toContain(`\`${AlarmName.replace('varve-prod-', '')}\``);
    }
  },
);

fullTest('a JWT stage opens only its Function URL, and only with token settings', async () => {
  const jwt = ['--param=url_authorizer=jwt', '--param=http_api=enabled'];
  await expect(lintedResources(...jwt)).rejects.toThrow('needs jwt_issuer');

  const resources = await lintedResources(
    ...jwt,
    '--param=jwt_issuer=https://id.example',
    '--param=jwt_audience=varve',
  );
  expect(propertiesOf(resources, 'AWS::Lambda::Url')).toMatchObject([{ AuthType: 'NONE' }]);
  expect(propertiesOf(resources, 'AWS::ApiGatewayV2::Route')).toMatchObject([
    { AuthorizationType: 'AWS_IAM' },
  ]);
  expect(resources.ApiLambdaFunction.Properties.Environment.Variables).toMatchObject({
    VARVE_JWT_ISSUER: 'https://id.example',
    VARVE_JWT_REQUIRED: 'true',
  });
});

test('DR15: every setting that a deployment could remove is read back from its template', async () => {
  const given = {
    memory_mb: 2048,
    maintain_memory_mb: 512,
    function_wait_max: '20s',
    function_follow_max: '10s',
    http_api: 'enabled',
    scoped_api: 'enabled',
    dashboard: true,
    log_days: 1096,
    undelete_days: 90,
    schedules: false,
    handler: 'dist/api.buffered',
    invoke_mode: 'BUFFERED',
    url_authorizer: 'jwt',
    serving_table: 'restored',
    push_functions: 'arn:aws:lambda:*:*:function:shop-*',
    push_allow: '10.0.0.0/8',
    push_hosts: '*.shop.example',
    push_invocations: 2,
    push_memory_mb: 1024,
    auto_express: false,
    table_read_units: 5,
    table_write_units: 6,
    push_backlog_seconds: 60,
    backlog_metrics: 'orders',
    vpc_subnets: 'subnet-0a1b2c3d,subnet-1a1b2c3d',
    vpc_security_groups: 'sg-0a1b2c3d',
    kms_key: KEYS.join(),
    permissions_boundary: BOUNDARY,
    jwt_issuer: 'https://id.example',
    jwt_audience: 'varve',
    cors_origins: 'https://shop.example',
  };
  const entries = Object.entries(given);
  const template = await lintedTemplate(...entries.map((entry) => `--param=${entry.join('=')}`));

  expect(removedSettings(template, resolveSettings({ stage: 'prod' }))).toEqual(
    entries.map((entry) => expect.stringContaining(entry.join(': '))),
  );
});

test.for(['--emulator=http://127.0.0.1:4566', '--stage=local'])(
  "DR17: with %s, an emulator's settings are values of the template, which no stack keeps",
  async (flag) => {
    using folder = temporaryFolder();
    const flags = [flag, '--param=scoped_api=enabled', `--out=${folder.path}`];
    await runScript(['lib/cli/varve.ts', 'template', ...flags]).result;

    const template = JSON.parse(readFileSync(join(folder.path, 'template.json'), 'utf8'));
    for (const name of Object.keys(EMULATOR_SETTINGS).filter((one) => SETTINGS[one].description)) {
      const isUsed = JSON.stringify(template).includes(`{"Ref":"${parameterName(name)}"}`);
      expect(isUsed, name).toBe(name === 'deletion_protection');
      if (isUsed) continue;
      expect(template.Parameters[parameterName(name)].Default).toBe(String(SETTINGS[name].default));
    }
    expect(template.Resources.ApiLambdaFunction.Properties).toMatchObject({
      MemorySize: 512,
      Runtime: 'nodejs24.x',
      Environment: { Variables: { VARVE_INSECURE: 'true' } },
    });
    const urls = Object.keys(template.Outputs).filter((name) => name.endsWith('Url'));
    expect(urls).toContain('Url');
    for (const name of urls)
      expect(JSON.stringify(template.Outputs[name].Value).includes('_aws/lambda-url'), name).toBe(
        flag.includes('emulator'),
      );
  },
);

test.each([
  ['--emulator=localhost:4566', '--emulator must be'],
  ['--emulator=', '--emulator must be'],
  ['--stage=Prod', '--stage must be'],
])('varve template rejects %s', async (flag, reason) => {
  expect(await runScript(['lib/cli/varve.ts', 'template', flag]).result).toEqual({
    code: 2,
    output: expect.stringContaining(reason),
  });
});

fullTest(
  'varve template passes cfn-lint, and deploys in one step under any stage name',
  async () => {
    using folder = temporaryFolder();
    const { endpoint } = stageOfRun();
    const flags = [
      '--stage=local',
      // Keeps them parameters, as in a template for AWS.
      ...Object.entries(EMULATOR_SETTINGS).map((entry) => `--param=${entry.join('=')}`),
      '--param=scoped_api=enabled',
      // The emulator has no such key.
      ...COMPANY.filter((flag) => !flag.includes('kms')),
      '--param=dashboard=true',
      `--out=${folder.path}`,
      '--json',
    ];
    const { output } = await runScript(['lib/cli/varve.ts', 'template', ...flags]).result;
    expect(JSON.parse(output).notes.join()).toMatch(
      /PushInvocations to 2.*DeletionProtection=false.*varve upgrade --table varve-local --region REGION --status/,
    );
    const file = join(folder.path, 'template.json');
    await run(cfnLint, [file, '--regions', ...REGIONS, '--ignore-checks', 'W3005']);
    const TemplateBody = readFileSync(file, 'utf8');
    expect(TemplateBody).toContain(BOUNDARY);
    expect(TemplateBody).toContain('"MemorySize":{"Ref":"MaintainMemoryMb"}');
    expect(TemplateBody).not.toMatch(/xx[a-z]+xx|varve-local/i);
    // CloudFormation cannot read an attribute of a table that was deleted.
    expect(TemplateBody).not.toMatch(/Table(?:\.|",")Arn/);

    const s3 = new S3Client({ ...ownerOf(endpoint), forcePathStyle: true });
    await s3.send(new CreateBucketCommand({ Bucket: 'code' }));
    for (const path of JSON.parse(output).files) {
      const Key = `varve/${basename(path)}`;
      await s3.send(new PutObjectCommand({ Bucket: 'code', Key, Body: readFileSync(path) }));
    }
    const client = new CloudFormationClient(ownerOf(endpoint));
    const Parameters = Object.entries({ Stage: 'app', CodeBucket: 'code' }).map(
      ([ParameterKey, ParameterValue]) => ({ ParameterKey, ParameterValue }),
    );
    const stack = { StackName: 'app', Capabilities: ['CAPABILITY_IAM'] };
    const TemplateURL = `${endpoint}/code/varve/template.json`;
    const readsOnly = [...Parameters, { ParameterKey: 'TableReadUnits', ParameterValue: '4' }];
    await expect(
      client.send(new CreateStackCommand({ ...stack, TemplateURL, Parameters: readsOnly })),
    ).rejects.toThrow('TableWriteUnits both');
    await client.send(new CreateStackCommand({ ...stack, TemplateURL, Parameters }));
    await waitUntilStackCreateComplete(
      { client, minDelay: 1, maxDelay: 1, maxWaitTime: 60 },
      stack,
    );

    const { Exports } = await client.send(new ListExportsCommand({}));
    const exported = (name) => Exports.find(({ Name }) => Name === `varve-app-${name}`).Value;
    const credentials = await createUser(endpoint, 'app', [exported('ClientPolicyArn')]);
    const varve = connect({
      url: functionUrlOn(endpoint, exported('Url')),
      fetch: signedFetch({ region: REGION, credentials }),
    });
    await varve.stream('orders').declare();
    expect(await varve.stream('orders').publish({ text: 'one' })).toMatchObject({ start: 0 });
    expect(exported('TableName')).toBe('varve-app');

    const scoped = {
      credentials: await createUser(endpoint, 'scoped', [exported('ScopedClientPolicyArn')]),
    };
    const send = signedFetch({ region: REGION, ...scoped });
    const describeAt = (name) =>
      connect({ url: functionUrlOn(endpoint, exported(name)), fetch: send })
        .stream('orders')
        .describe();
    expect(await describeAt('ScopedUrl')).toMatchObject({ name: 'orders' });
    await expect(describeAt('Url')).rejects.toMatchObject({ status: 403 });
    const lambda = new LambdaClient({ ...ownerOf(endpoint), ...scoped });
    await expect(
      lambda.send(new InvokeCommand({ FunctionName: 'varve-app-scoped' })),
    ).rejects.toMatchObject({ $metadata: { httpStatusCode: 403 } });

    const doctor = async () =>
      (
        await runScript(['lib/cli/varve.ts', 'doctor', '--stage=app'], ownerEnvironment(endpoint))
          .result
      ).output;
    expect(await doctor()).toContain('varve-app-scoped exists');
    for (const [Command, detail] of [
      [DeleteFunctionUrlConfigCommand, 'has no Function URL'],
      [DeleteFunctionCommand, 'does not exist'],
    ]) {
      await new LambdaClient(ownerOf(endpoint)).send(
        new Command({ FunctionName: 'varve-app-scoped' }),
      );
      expect(await doctor()).toContain(`failed   function scoped: varve-app-scoped ${detail}`);
    }
  },
);
