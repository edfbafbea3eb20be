/** `varve doctor` on the deployed stage with faults that each test undoes, and `varve remove`. */
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { EventBridge } from '@aws-sdk/client-eventbridge';
import { IAM } from '@aws-sdk/client-iam';
import { Lambda } from '@aws-sdk/client-lambda';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { signedFetch } from '../../../lib/client/aws.ts';
import { connect } from '../../../lib/client/connect.ts';
import { Account } from '../../../lib/deploy/stage/account.ts';
import { OWNER, ownerEnvironment, ownerOf, REGION, STACK } from '../../../scripts/local/deploy.ts';
import { runCli } from '../../support/cli.ts';
import { stageOfRun } from './stage.ts';

const { endpoint, functionUrl, client } = stageOfRun();
const owner = ownerOf(endpoint);
const env = ownerEnvironment(endpoint);
const [lambda, events, iam, stacks] = [Lambda, EventBridge, IAM, CloudFormation].map(
  (Client) => new Client(owner),
);
const queue = connect({ url: functionUrl, fetch: signedFetch(owner) }).queue('examined');
const find = (name) => lambda.getFunction({ FunctionName: `${STACK}-${name}` });

function varve(command, { as = OWNER, ...options } = {}) {
  vi.stubEnv('AWS_PROFILE', undefined);
  vi.stubEnv('AWS_ACCESS_KEY_ID', as.accessKeyId);
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', as.secretAccessKey);
  return runCli(command, { env, ...options });
}

/** The details and fixes, by status and name. */
async function doctor({ stage = 'local', as } = {}) {
  const { code, out } = await varve(`doctor --stage ${stage} --json`, { as });
  const found = { code, passed: {}, failed: {}, warning: {}, not_run: {} };
  for (const { status, name, detail, fix } of JSON.parse(out).checks)
    found[status][name] = `${detail}; ${fix}`;
  return found;
}

async function expectFailure(name, pattern) {
  const { code, failed } = await doctor();
  expect({ code, failed }).toEqual({ code: 1, failed: { [name]: expect.stringMatching(pattern) } });
}

async function copyOf(name) {
  const { Configuration, Code } = await find(name);
  return { ...Configuration, Code: { ZipFile: await (await fetch(Code.Location)).bytes() } };
}

async function ruleOf(name) {
  const TargetArn = (await find(name)).Configuration.FunctionArn;
  const { RuleNames } = await events.listRuleNamesByTarget({ TargetArn });
  return events.describeRule({ Name: RuleNames[0] });
}

async function schedulePermission(FunctionName) {
  const [{ Sid, Action, Principal, Condition }] = JSON.parse(
    (await lambda.getPolicy({ FunctionName })).Policy,
  ).Statement;
  return {
    FunctionName,
    StatementId: Sid,
    Action,
    Principal: Principal.Service,
    SourceArn: Condition.ArnLike['AWS:SourceArn'],
  };
}

const recover = (PointInTimeRecoveryEnabled: boolean) =>
  new DynamoDB(owner).updateContinuousBackups({
    TableName: STACK,
    PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled },
  });

beforeAll(async () => {
  // The emulator's CloudFormation ignores this property.
  await recover(true);
  await events.enableRule(await ruleOf('maintain'));
  // On a busy machine, the emulator can store an invocation's last line only with the next one.
  await lambda.invoke({ FunctionName: `${STACK}-maintain` });
  await lambda.invoke({ FunctionName: `${STACK}-maintain` });
  await lambda.createFunction({ ...(await copyOf('push')), FunctionName: 'billing', Timeout: 60 });
  await queue.declare();
  await queue.push.set({ function: 'billing', timeout: '65s', paused: true });
});

afterAll(async () => {
  vi.unstubAllEnvs();
  await queue.delete();
  await lambda.deleteFunction({ FunctionName: 'billing' });
  await events.disableRule(await ruleOf('maintain'));
});

test('DR1: a sound stage passes, with warnings of its quota and until an alarm has a subscriber', async () => {
  const { code, failed, warning, passed } = await doctor();
  expect({ code, failed }).toEqual({ code: 0, failed: {} });
  expect(Object.keys(warning)).toEqual(['concurrency', 'alarm subscriber']);
  for (const name of [
    'backups',
    'layout',
    'function gateway',
    'function assist',
    'sharing work',
    'last run of maintain',
    'permission of examined',
    'timeout of examined',
  ])
    expect(passed).toHaveProperty(name);

  const account = new Account(REGION, env);
  const TopicArn = /arn:\S+/.exec(warning['alarm subscriber'])[0];
  const Endpoint = (await lambda.getFunctionConfiguration({ FunctionName: 'billing' })).FunctionArn;
  const made = await account.query('sns', 'Subscribe', { TopicArn, Protocol: 'lambda', Endpoint });
  onTestFinished(() =>
    account.query('sns', 'Unsubscribe', { SubscriptionArn: made('SubscriptionArn')[0] }),
  );
  expect((await varve('doctor --stage local')).out).toMatch(
    /^passed +alarm subscriber: 1 confirmed$/m,
  );
});

test('DR1: a check that lacks permission is not run', async () => {
  const { passed, failed, not_run } = await doctor({ as: client });
  expect({ passed, failed }).toEqual({ passed: {}, failed: {} });
  for (const detail of Object.values(not_run)) expect(detail).toMatch(/credentials need \w+:\w+/);
  expect(not_run['function push']).toContain('lambda:GetFunction');
});

test('DR1: it warns of a serving table without point-in-time recovery', async () => {
  await recover(false);
  onTestFinished(() => recover(true));
  expect((await doctor()).warning['backups']).toMatch(
    `cannot be restored; run aws dynamodb update-continuous-backups --table-name ${STACK}`,
  );
});

test('DR1 FD12: it names the successor of a table that was replaced', async () => {
  const item = { TableName: STACK, Key: { k: { S: 'Layout' }, s: { S: 'version' } } };
  const dynamodb = new DynamoDB(owner);
  await dynamodb.updateItem({
    ...item,
    UpdateExpression: 'SET r = :r',
    ExpressionAttributeValues: { ':r': { S: 'restored' } },
  });
  onTestFinished(() => dynamodb.updateItem({ ...item, UpdateExpression: 'REMOVE r' }));
  expect((await doctor()).failed['layout']).toMatch(/serving_table .* set to restored/);
});

test("DR1 FD18: it fails for a copy in its original's bucket that has not taken over", async () => {
  const { bucket } = stageOfRun();
  const setStanding = (originals: string[], storedBucket: string) =>
    new DynamoDB(owner).updateItem({
      TableName: STACK,
      Key: { k: { S: 'Layout' }, s: { S: 'version' } },
      UpdateExpression: 'SET o = :o, c = :c',
      ExpressionAttributeValues: {
        ':o': { L: originals.map((S) => ({ S })) },
        ':c': { S: storedBucket },
      },
    });
  onTestFinished(() => setStanding([], bucket));
  await setStanding(['original'], bucket);
  await expectFailure('layout', /has not taken over.*varve audit --replaces original/);
  await setStanding(['original'], 'another-bucket');
  expect((await doctor()).failed).toEqual({});
});

test('DR1: it names a disabled schedule', async () => {
  const rule = await ruleOf('deliver');
  await events.disableRule(rule);
  onTestFinished(() => events.enableRule(rule));
  await expectFailure('schedule deliver', `disabled.*enable-rule --name ${rule.Name}`);
});

test('DR1: it names a schedule that may not invoke its function', async () => {
  const permission = await schedulePermission(`${STACK}-maintain`);
  await lambda.removePermission(permission);
  onTestFinished(() => lambda.addPermission(permission));
  await expectFailure('schedule maintain', /no permission.*add-permission/);
});

test('DR1: it names a schedule without a recent run', async () => {
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 600_000);
  onTestFinished(() => now.mockRestore());
  expect((await doctor()).failed['last run of maintain']).toContain('no run for five minutes');
});

test("DR1: it names a missing invoke permission, unless the target's own policy grants it", async () => {
  const { Role } = (await find('push')).Configuration;
  const policy = { RoleName: Role.split('/').at(-1), PolicyName: 'push' };
  const document = decodeURIComponent((await iam.getRolePolicy(policy)).PolicyDocument);
  await iam.putRolePolicy({
    ...policy,
    PolicyDocument: document.replace('function:*', 'function:other'),
  });
  onTestFinished(() => iam.putRolePolicy({ ...policy, PolicyDocument: document }));
  await expectFailure(
    'permission of examined',
    /no permission.*allow lambda:InvokeFunction on \S+:billing/,
  );

  await lambda.addPermission({
    FunctionName: 'billing',
    StatementId: 'push',
    Action: 'lambda:InvokeFunction',
    Principal: Role,
  });
  expect((await doctor()).passed).toHaveProperty('permission of examined');
});

test("DR1: it names a target timeout below its function's", async () => {
  await queue.push.update({ timeout: null });
  onTestFinished(() => queue.push.update({ timeout: '65s' }));
  await expectFailure('timeout of examined', /30 s.*60 s.*--timeout 65s/);
});

test.each(['push', 'maintain', 'assist'])('DR1: it names a deleted %s', async (name) => {
  const copy = await copyOf(name);
  const permission = name === 'maintain' && (await schedulePermission(copy.FunctionName));
  await lambda.deleteFunction(copy);
  onTestFinished(async () => {
    await lambda.createFunction(copy);
    if (permission) await lambda.addPermission(permission);
  });
  await expectFailure(`function ${name}`, `${STACK}-${name} does not exist; create it again`);
});

test('DR1: it names the commands that delete the table of a failed first deployment', async () => {
  const [tables, TableName] = [new DynamoDB(owner), 'varve-failed'];
  const { KeySchema, AttributeDefinitions } = (await tables.describeTable({ TableName: STACK }))
    .Table;
  await tables.createTable({
    TableName,
    KeySchema,
    AttributeDefinitions,
    BillingMode: 'PAY_PER_REQUEST',
  });
  onTestFinished(() => tables.deleteTable({ TableName }));
  expect((await doctor({ stage: 'failed' })).failed.leftovers).toMatch(
    /--no-deletion-protection-enabled.*delete-table --table-name varve-failed/,
  );
});

test.each([
  ['qualify', 2, 'add --yes'],
  ['qualify --remove varve-local --yes', 2, 'a stack that qualify created'],
  ['qualify --param serving_table=varve-local --yes', 2, 'sets serving_table itself'],
  ['qualify --like prdo --yes', 2, '--like prdo has no settings'],
  ['remove --stage local', 2, 'add --yes'],
  ['remove --stage local --yes', 1, 'would delete its data'],
  ['remove --stage absent --yes', 1, 'has no stack varve-absent'],
  ['doctor --stage a/b', 2, '--stage must be'],
  ['doctor --region Ireland', 2, '--region must be'],
])('DR2: varve %s is refused', async (command, code, reason) => {
  expect(await varve(command)).toMatchObject({ code, err: expect.stringContaining(reason) });
});

test('DR2: varve remove asks first and keeps the data, which doctor then lists', async () => {
  const [s3, tables] = [new S3({ ...owner, forcePathStyle: true }), new DynamoDB(owner)];
  const [name, Bucket] = ['varve-kept', `varve-kept-000000000000-${REGION}`];
  const { Table } = JSON.parse(
    (await stacks.getTemplate({ StackName: STACK })).TemplateBody,
  ).Resources;
  const DeletionPolicy = 'RetainExceptOnCreate';
  const bucket = (BucketName) => ({ Type: 'AWS::S3::Bucket', Properties: { BucketName } });
  const Resources = {
    ServerlessDeploymentBucket: bucket('kept-code'),
    Bucket: { ...bucket(Bucket), DeletionPolicy },
    Table: { ...Table, DeletionPolicy, Properties: { ...Table.Properties, TableName: name } },
  };
  await stacks.createStack({ StackName: name, TemplateBody: JSON.stringify({ Resources }) });
  const status = async () =>
    (await stacks.describeStacks({ StackName: name })).Stacks[0].StackStatus;
  await expect.poll(status, { timeout: 30_000 }).toBe('CREATE_COMPLETE');
  const [data, code] = [Bucket, 'kept-code'].map((one) => ({ Bucket: one, Key: 'a' }));
  for (const object of [data, code]) await s3.putObject({ ...object, Body: 'a' });
  onTestFinished(async () => {
    await s3.deleteObject(data);
    await s3.deleteBucket({ Bucket });
    await tables.deleteTable({ TableName: name });
  });
  const answer = (reply) =>
    varve('remove --stage kept', { isTTY: true, isInputTTY: true, input: [reply] });

  expect(await answer('n\n')).toMatchObject({ code: 1, err: expect.stringContaining('cancelled') });
  expect(await s3.headObject(code)).toMatchObject({ ContentLength: 1 });
  expect(await answer('y\n')).toMatchObject({ code: 0, out: expect.stringContaining(Bucket) });

  await expect(status()).rejects.toThrow('does not exist');
  expect(await s3.headObject(data)).toMatchObject({ ContentLength: 1 });
  expect((await doctor({ stage: 'kept' })).failed.leftovers).toContain(
    `table ${name}, bucket ${Bucket}`,
  );
});
