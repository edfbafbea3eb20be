/** `varve remove` and `varve doctor` in states of CloudFormation that the emulator lacks. */

import timers from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { accountChecks, tableChecks } from '../../lib/deploy/stage/account-checks.ts';
import { functionChecks } from '../../lib/deploy/stage/function-checks.ts';
import { removeStage } from '../../lib/deploy/stage/remove-stage.ts';
import { denied, fakeStage, xml } from './fake-account.ts';

const CODE = { ServerlessDeploymentBucket: {}, ServerlessDeploymentBucketPolicy: {} };
const KEPT = { DeletionPolicy: 'Retain' };
const OWN = { ...CODE, Bucket: KEPT, Table: KEPT, ClientPolicy: {}, ScopedClientPolicy: {} };

function createStage(state) {
  const aws = { status: 'UPDATE_COMPLETE', Resources: OWN, hasCode: true, drops: 0, ...state };
  const holdersPage = ({ Marker, PolicyArn }) =>
    aws.arePoliciesGone ? undefined : xml(aws.holders?.[Marker ?? PolicyArn] ?? {});
  const stage = fakeStage((action, input) => {
    if (aws.drops-- > 0) throw new Error('other side closed');
    if (action === aws.denied) return denied();
    if (action === 'ListEntitiesForPolicy') return holdersPage(input);
    if (action === 'DeleteStack' && !aws.reason)
      aws.status = aws.hasCode ? 'DELETE_FAILED' : 'DELETE_COMPLETE';
    const fields = {
      StackStatus: aws.status,
      StackStatusReason: aws.reason,
      EnableTerminationProtection: aws.isProtected,
      TemplateBody: JSON.stringify({ Resources: aws.Resources }),
      PhysicalResourceId: input.LogicalResourceId,
    };
    return xml(fields);
  });
  vi.spyOn(timers, 'setTimeout').mockResolvedValue();
  onTestFinished(() => vi.restoreAllMocks());
  const emptied = [];
  vi.spyOn(stage.account.s3, 'send').mockImplementation(async ({ input }) => {
    if (input.Delete && aws.Errors) return { Errors: aws.Errors };
    if (input.Delete) emptied.push(input.Bucket);
    if (emptied.includes('ServerlessDeploymentBucket')) aws.hasCode = false;
    return { Contents: [{ Key: 'api.zip' }] };
  });
  return { aws, emptied, stage, remove: () => removeStage(stage, async () => undefined) };
}

test.each([
  ['a stage', {}],
  ['a stage despite dropped connections', { drops: 3 }],
  ['the stack of a failed first deployment', { Resources: CODE }],
  [
    'the rest of a stage whose policies are gone',
    { status: 'DELETE_FAILED', arePoliciesGone: true },
  ],
])('DR2: it removes %s', async (_, state) => {
  const { aws, emptied, remove } = createStage(state);
  await remove();
  expect(emptied).toEqual(['ServerlessDeploymentBucket']);
  expect(aws.status).toBe('DELETE_COMPLETE');
});

test.each([
  ['did not create', { Resources: { ...CODE, Orders: {} } }],
  ['did not create', { Resources: { Bucket: KEPT, Table: KEPT } }],
  ['would delete its data', { Resources: { ...OWN, Table: {} } }],
  ['termination protection', { isProtected: true }],
  ['is being deployed', { status: 'UPDATE_IN_PROGRESS' }],
  ['need cloudformation:DeleteStack', { denied: 'DeleteStack' }],
  ['in use by audit', { reason: 'Export varve-prod-Url is in use by audit' }],
  ['cannot reach', { drops: 4 }],
])('DR2: after "%s", the stack keeps the code that a rollback needs', async (reason, state) => {
  const { aws, remove } = createStage(state);
  await expect(remove()).rejects.toThrow(reason);
  expect(aws).toMatchObject({ hasCode: true, status: expect.stringMatching(/^UPDATE/) });
});

test('DR2: it names an object that S3 refuses to delete', async () => {
  const { remove } = createStage({ Errors: [{ Key: 'api.zip', Message: 'Access Denied' }] });
  await expect(remove()).rejects.toThrow('ServerlessDeploymentBucket: api.zip: Access Denied');
});

test.each([
  ['ministack', 'https://id.lambda-url.eu-west-1.on.aws/', 'http://127.0.0.1:1/_aws/lambda-url/id'],
  [
    'LocalStack behind another port',
    'http://id.lambda-url.eu-west-1.localhost:4566/',
    'http://id.lambda-url.eu-west-1.localhost:1',
  ],
])('the URL of a stage leads to %s', async (_, FunctionUrl, url) => {
  expect(await fakeStage(() => ({ FunctionUrl })).url()).toMatchObject({ url });
});

test('DR2: without permission to list the holders, it warns before it asks, and removes', async () => {
  const { aws, stage } = createStage({ denied: 'ListEntitiesForPolicy' });
  const confirm = vi.fn();

  await removeStage(stage, confirm);

  expect(confirm).toHaveBeenCalledWith(
    expect.stringMatching(/could not check.*iam:ListEntitiesForPolicy.*after deleting the URL/),
  );
  expect(aws.status).toBe('DELETE_COMPLETE');
});

test('DR2: it names every holder of its policies before it asks', async () => {
  const holders = {
    ClientPolicy: { RoleName: 'checkout', UserName: 'ci', Marker: 'second' },
    second: { GroupName: 'operators' },
    ScopedClientPolicy: { RoleName: 'billing' },
  };
  const { aws, stage } = createStage({ holders });
  const confirm = vi.fn();

  await expect(removeStage(stage, confirm)).rejects.toThrow(
    'ClientPolicy is attached to role checkout, user ci, group operators; ScopedClientPolicy is attached to role billing. Detach',
  );
  expect(confirm).not.toHaveBeenCalled();
  expect(aws).toMatchObject({ hasCode: true, status: 'UPDATE_COMPLETE' });
});

test.each([
  ['UPDATE_IN_PROGRESS', 'warning', 'wait'],
  ['REVIEW_IN_PROGRESS', 'failed', 'change set'],
  ['UPDATE_ROLLBACK_COMPLETE', 'warning', 'deploy again'],
  ['UPDATE_ROLLBACK_FAILED', 'failed', 'continue-update-rollback'],
  ['ROLLBACK_COMPLETE', 'failed', 'remove the stack'],
])('DR1: a stack in %s is reported as %s', async (state, status, fix) => {
  let found: unknown;
  for await (found of accountChecks(createStage({ status: state }).stage))
    if (found.name === 'stack') break;
  expect(found).toMatchObject({ status, fix: expect.stringContaining(fix) });
});

const byName = async (checks) =>
  Object.fromEntries((await Array.fromAsync(checks)).map((found) => [found.name, found]));

function checkTable(backupsResponse) {
  const WarmThroughput = { ReadUnitsPerSecond: 12_000, WriteUnitsPerSecond: 4_000 };
  const stage = fakeStage((action) => {
    if (action === 'DescribeContinuousBackups') return backupsResponse();
    if (action === 'DescribeTable') return { Table: { TableStatus: 'ACTIVE', WarmThroughput } };
    return { Configuration: { Environment: { Variables: {} } } };
  });
  return tableChecks(stage, async () => stage.name);
}

test('DR1: without permission to check the backups, the table says so and passes', async () => {
  expect(await checkTable(denied)).toMatchObject([
    {
      name: 'table',
      status: 'passed',
      detail: expect.stringMatching(/backups were not checked.*dynamodb:DescribeContinuousBackups/),
    },
  ]);
});

test('DR1: after any other error, the check of the backups is not run', async () => {
  const invalid = () => new Response('<Code>ValidationException</Code>', { status: 400 });
  expect(await checkTable(invalid)).toMatchObject([
    { name: 'table', status: 'passed' },
    { name: 'backups', status: 'not_run' },
  ]);
});

test("DR1: it names the bucket that stopped a rollback, and another tool's stack that holds it", async () => {
  const stage = fakeStage((_, { PhysicalResourceId, StackName }) => {
    if (PhysicalResourceId === stage.bucket) return xml({ StackName: 'shop' });
    return StackName === 'shop' ? xml({ StackStatus: 'ROLLBACK_FAILED' }) : undefined;
  });
  const s3 = vi.spyOn(stage.account.s3, 'send').mockResolvedValue({});
  const { stack, leftovers, stage: missing } = await byName(accountChecks(stage));

  expect(stack.fix).toContain('delete-stack --stack-name shop --region eu-west-1');
  expect(leftovers.fix).toMatch(
    new RegExp(`object versions.*delete-bucket --bucket ${stage.bucket}`),
  );
  // That command would create a second stack with the same resource names.
  expect(missing.fix).not.toContain('run varve deploy');
  expect(leftovers.fix).not.toContain('delete-table');
  expect(s3.mock.calls.map(([command]) => command.constructor.name)).toEqual(['HeadBucketCommand']);
});

const GATEWAY = '/2015-03-31/functions/varve-prod-gateway';
const SCOPED = '/2015-03-31/functions/varve-prod-scoped';
const SCOPED_URL = '/2021-10-31/functions/varve-prod-scoped/url';
const ROUTES = '/v2/apis/a1b2/routes';
const withVariables = (Variables) => ({
  Configuration: { Role: 'api', Environment: { Variables } },
});
const GATEWAY_PERMISSION = {
  Effect: 'Allow',
  Action: 'lambda:InvokeFunction',
  Principal: { Service: 'apigateway.amazonaws.com' },
  Condition: { ArnLike: { 'AWS:SourceArn': 'arn:aws:execute-api:eu-west-1:123456789012:a1b2/*' } },
};

test.for([
  ['gateway', 'passed', 'a1b2 may invoke', {}],
  ['gateway', 'passed', 'not enabled', { [GATEWAY]: undefined }],
  [
    'gateway',
    'failed',
    'does not exist',
    { [GATEWAY]: undefined, DescribeStacks: xml({ ExportName: 'sls-varve-prod-HttpApiUrl' }) },
  ],
  [
    'gateway',
    'failed',
    'concurrency of 0',
    { [GATEWAY]: { Configuration: {}, Concurrency: { ReservedConcurrentExecutions: 0 } } },
  ],
  ['gateway', 'failed', 'no permission', { [`${GATEWAY}/policy`]: undefined }],
  ['gateway', 'failed', 'is missing', { [ROUTES]: undefined }],
  [
    'gateway',
    'failed',
    'no route with AWS_IAM',
    { [ROUTES]: { items: [{ authorizationType: 'NONE' }] } },
  ],
  ['gateway', 'not_run', 'apigateway:GET', { [ROUTES]: denied() }],
  ['scoped', 'passed', 'may read the scopes', {}],
  [
    'scoped',
    'failed',
    'does not exist',
    { [SCOPED]: undefined, DescribeStacks: xml({ ExportName: 'varve-prod-ScopedUrl' }) },
  ],
  ['scoped', 'failed', 'no Function URL', { [SCOPED_URL]: undefined }],
  ['scoped', 'failed', 'applies no scopes', { [SCOPED]: withVariables({}) }],
  [
    'scoped',
    'failed',
    'no permission',
    { SimulatePrincipalPolicy: xml({ EvalDecision: 'implicitDeny' }) },
  ],
  [
    'scoped',
    'warning',
    'control policy',
    { SimulatePrincipalPolicy: xml({ AllowedByOrganizations: false }) },
  ],
])('DR1: the function %s is reported as %s with "%s"', async ([name, status, detail, changes]) => {
  const responses = {
    '/2015-03-31/functions/varve-prod-api': withVariables({}),
    [GATEWAY]: withVariables({}),
    [`${GATEWAY}/policy`]: { Policy: JSON.stringify({ Statement: [GATEWAY_PERMISSION] }) },
    [ROUTES]: { items: [{ authorizationType: 'AWS_IAM' }] },
    [SCOPED]: withVariables({ VARVE_ROLES_PATH: '/varve/prod/roles' }),
    [SCOPED_URL]: { FunctionUrl: 'https://scoped.example', AuthType: 'AWS_IAM' },
    SimulatePrincipalPolicy: xml({ EvalDecision: 'allowed' }),
    DescribeStacks: xml({}),
    ...changes,
  };
  const found = await byName(functionChecks(fakeStage((action) => responses[action])));

  expect(found[`function ${name}`]).toMatchObject({
    status,
    detail: expect.stringContaining(detail),
  });
});
