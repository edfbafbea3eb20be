/** `varve remove` and `varve doctor` in states of CloudFormation that the emulator lacks. */
import timers from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Account } from '../../lib/cli/stage/account.ts';
import { accountChecks } from '../../lib/cli/stage/account-checks.ts';
import { removeStage } from '../../lib/cli/stage/remove-stage.ts';
import { Stage } from '../../lib/cli/stage/stage.ts';

const CODE = { ServerlessDeploymentBucket: {}, ServerlessDeploymentBucketPolicy: {} };
const KEPT = { DeletionPolicy: 'Retain' };
const OWN = { ...CODE, Bucket: KEPT, Table: KEPT };

function createStage(state) {
  const aws = { status: 'UPDATE_COMPLETE', Resources: OWN, hasCode: true, drops: 0, ...state };
  vi.stubGlobal('fetch', async (url, init) => {
    if (aws.drops-- > 0) throw new Error('other side closed');
    const action = new URLSearchParams(await new Request(url, init).text()).get('Action');
    if (action === aws.denied) return new Response('<Code>AccessDenied</Code>', { status: 403 });
    if (action === 'DeleteStack' && !aws.reason)
      aws.status = aws.hasCode ? 'DELETE_FAILED' : 'DELETE_COMPLETE';
    const fields = {
      StackStatus: aws.status,
      StackStatusReason: aws.reason,
      EnableTerminationProtection: aws.isProtected,
      TemplateBody: JSON.stringify({ Resources: aws.Resources }),
      PhysicalResourceId: 'code',
    };
    const xml = Object.entries(fields).map(([name, text]) => `<${name}>${text}</${name}>`);
    return new Response(xml.join(''));
  });
  vi.spyOn(timers, 'setTimeout').mockResolvedValue();
  onTestFinished(() => vi.unstubAllGlobals().restoreAllMocks());
  const credentials = async () => ({ accessKeyId: 'a', secretAccessKey: 'b' });
  const account = new Account('eu-west-1', { AWS_ENDPOINT_URL: 'http://127.0.0.1:1' }, credentials);
  vi.spyOn(account.s3, 'send').mockImplementation(async ({ input }) => {
    if (input.Delete && input.Bucket === 'code') aws.hasCode = false;
    return { Contents: [{ Key: 'api.zip' }] };
  });
  const stage = new Stage(account, '123456789012', 'prod');
  return { aws, stage, remove: () => removeStage(stage, async () => undefined) };
}

test.each([
  ['a stage', {}],
  ['a stage despite dropped connections', { drops: 3 }],
  ['the stack of a failed first deployment', { Resources: CODE }],
])('DR2: it removes %s', async (_, state) => {
  const { aws, remove } = createStage(state);
  await remove();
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
