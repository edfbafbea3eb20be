/** The parts of `varve qualify` that the emulator does not reach. */
import timers from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { deleteStage } from '../../lib/cli/qualify/disposable-stage.ts';
import { increase, measurements } from '../../lib/cli/qualify/figures.ts';
import { chooseInvocations, redact } from '../../lib/cli/qualify/qualify.ts';
import { SCOPED_ROLE, scopedApiFor, scopedRole } from '../../lib/cli/qualify/scoped-role.ts';
import { runTrial } from '../../lib/cli/qualify/trial.ts';
import { ALARM, ASSIST, notTried } from '../../lib/cli/qualify/trials.ts';
import { Target } from '../../lib/cli/smoke/target.ts';
import { createApi } from '../support/api.ts';
import { fetchOf } from '../support/client/client-api.ts';
import { denied, ENDPOINT, fakeStage, xml } from './fake-account.ts';

/** Runs the trial on an account whose every response is this one. */
function tryWith(trial, body, status = 200) {
  const stage = fakeStage(() => new Response(body, { status }));
  return runTrial(trial, {
    stage,
    target: { create: async () => 's' },
    signal: new AbortController().signal,
  });
}

test.each([
  ['passed', '<HistorySummary>Successfully executed action arn</HistorySummary>', 200],
  ['failed', '<HistorySummary>Failed to execute action arn</HistorySummary>', 200],
  ['not_run', '<Code>AccessDenied</Code>', 403],
])('DR4: the alarm is %s after %s', async (status, body, code) => {
  expect(await tryWith(ALARM, body, code)).toMatchObject({ status });
});

test('DR4: an alarm that never fires fails', async () => {
  expect(await tryWith({ ...ALARM, minutesMax: 0.0001 }, '<AlarmHistoryItems/>')).toMatchObject({
    status: 'failed',
    detail: expect.stringContaining('timed out'),
  });
});

test.for([
  ['passed', ' s', '{"done":0,"failed":0,"overdueMs":0}', 200],
  ['failed', '"failed":1', '{"done":0,"failed":1,"overdueMs":0}', 200],
  ['failed', 'no table', '{"errorType":"Error","errorMessage":"no table"}', 200],
  ['failed', 'does not exist', '<Code>ResourceNotFoundException</Code>', 404],
  ['not_run', 'lambda:InvokeFunction', '<Code>AccessDenied</Code>', 403],
])('DR4: the call of assist is %s with "%s"', async ([status, detail, body, code]) => {
  expect(await tryWith(ASSIST, body, code)).toMatchObject({
    status,
    detail: expect.stringContaining(detail),
  });
});

test("cold starts come from Lambda's report lines", async () => {
  const figures = [];
  const events = [900, 181.25, 95].map((ms) => ({
    message: `REPORT RequestId: a\tDuration: 3.10 ms\tInit Duration: ${ms} ms\t\n`,
  }));
  events.push({ message: 'REPORT RequestId: b\tDuration: 1.50 ms\tBilled Duration: 2 ms\t\n' });
  await tryWith(measurements(figures).coldStarts, JSON.stringify({ events }));
  expect(figures).toMatchObject([
    ...['api', 'deliver', 'maintain', 'push'].map((name) => ({
      figure: `cold start of ${name}, median ms`,
      measured: 181,
      samples: 3,
    })),
    { figure: expect.stringContaining('first request'), measured: 3.1, samples: 3 },
    { figure: expect.stringContaining('later requests'), measured: 1.5, samples: 1 },
    { figure: 'cold start of assist, median ms', measured: 181, samples: 3 },
  ]);
});

test('DR23: a transfer counts the time outside the function', async () => {
  const api = createApi();
  onTestFinished(api.close);
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const target = new Target({ url: 'http://127.0.0.1:4600' }, 'qualify', async (url, init) => {
    const response = await fetchOf(api)(url, init);
    response.headers.set('server-timing', 'total;dur=300');
    nowMs += 300 + (init.method === 'POST' ? 400 : 100);
    return response;
  });
  const figures = [];
  const subject = { target, signal: new AbortController().signal };

  expect(await runTrial(measurements(figures).transfers, subject)).toMatchObject({
    status: 'passed',
  });
  expect(figures).toMatchObject([
    { figure: 'in from this machine, median MiB/s', measured: 10, samples: 7 },
    { figure: 'out to this machine, median MiB/s', measured: 40, samples: 7 },
  ]);
});

test('counters are compared within each instance', () => {
  const scrape = (start, count) =>
    `varve_process_start_time_seconds ${start}\nvarve_a{b="c"} ${count}\n`;
  expect(increase([scrape(1, 50), scrape(2, 3), scrape(1, 54), scrape(2, 5)], 'a')).toBe(6);
});

test.each([
  'arn:aws:sts::123456789012:assumed-role/admin/ada@example.com',
  '123456789012',
  'https://b.s3.amazonaws.com/k?X-Amz-Signature=00',
  'abc.lambda-url.eu-west-1.on.aws',
  `ASIA${'A'.repeat(16)}`,
  'aB3/+'.repeat(8),
  'subnet-0a1b2c3d',
  'vpce-0a1b2c3d',
  '10.20.0.7',
])('DR4: the report omits %s', (text) => {
  expect(redact(`denied for varve-${text}, try again`)).toBe(
    'denied for varve-[removed], try again',
  );
});

test('DR4: the report omits an account id inside a name, and keeps a timestamp', () => {
  expect(redact('ci_123456789012_admin at 1798399808026')).toBe(
    'ci_[removed]_admin at 1798399808026',
  );
});

test.each([
  [10, {}, 2],
  [32, {}, 3],
  [100, {}, 100],
  ['unknown', {}, 100],
  [10, { push_invocations: '50' }, 50],
])('DR5: with a quota of %s and %j, push gets %i invocations', async (quota, param, expected) => {
  const stage = fakeStage(() =>
    quota === 'unknown' ? denied() : { AccountLimit: { UnreservedConcurrentExecutions: quota } },
  );

  expect(await chooseInvocations(stage, { stage: 'dev', param })).toBe(expected);
});

test.each([
  ['passed', ' s', {}],
  ['failed', 'returned 403', { mayCall: /^$/ }],
  ['failed', 'allowed to publish to another stream', { mayCall: /POST.*messages/ }],
  ['failed', 'allowed to read', { mayCall: /granted/ }],
  ['failed', 'allowed to call the main URL', { mayCall: /POST.*granted|GET .v1/ }],
  ['failed', 'direct invocation', { mayCall: /POST.*(?:granted|invocations)/ }],
  ['not_run', 'sts:AssumeRole', { lacks: 'AssumeRole' }],
  ['not_run', 'ssm:PutParameter', { lacks: 'PutParameter' }],
  ['not_run', 'ssm:DeleteParameter', { lacks: 'DeleteParameter' }],
  ['not_run', 'DescribeStackResource', { lacks: 'DescribeStackResource' }],
])('DR5: the scoped role is %s with "%s"', async (status, detail, rights) => {
  const { mayCall = /POST.*scoped.*granted/, lacks } = rights;
  let hasScopes = false;
  const stage = fakeStage((action, _, { method, headers }) => {
    if (headers.get('x-amz-security-token') === 'role')
      return mayCall.test(`${method} ${action}`) ? {} : denied();
    if (action === lacks) return denied();
    if (action === 'DeleteParameter') return undefined;
    if (action === 'PutParameter') hasScopes = true;
    if (action === 'DescribeStackResource') return xml({ PhysicalResourceId: 'caller' });
    if (action !== 'AssumeRole') return { FunctionUrl: 'https://scoped.example' };
    return xml({ AccessKeyId: 'c', SecretAccessKey: 'd', SessionToken: 'role' });
  });
  const target = new Target({ url: ENDPOINT }, 'test');
  const { signal } = new AbortController();

  expect(await runTrial(SCOPED_ROLE, { stage, target, signal })).toMatchObject({
    status,
    detail: expect.stringContaining(detail),
  });
  expect(hasScopes).toBe(status !== 'not_run');
});

test('DR5: the scoped role needs no permission to attach a policy', () => {
  const role = scopedRole(fakeStage(denied), { PolicyDocument: 'scoped' });

  expect(role.Properties.ManagedPolicyArns).toBeUndefined();
  expect(role.Properties.Policies).toMatchObject([{ PolicyDocument: 'scoped' }]);
});

test.each([
  [{}, 'enabled'],
  [{ vpc_subnets: [] }, 'enabled'],
  [{ vpc_subnets: ['subnet-1'] }, 'disabled'],
  [{ permissions_boundary: 'arn' }, 'disabled'],
  [{ permissions_boundary: 'arn', scoped_api: 'enabled' }, 'enabled'],
])('DR5: with the settings %j, scopes are %s', (settings, expected) => {
  expect(scopedApiFor({ scoped_api: 'disabled', ...settings })).toBe(expected);
});

test.each([
  ['not_run', true],
  ['passed', false],
  ['failed', false],
])('DR5: a scoped role that is %s is listed as not tried: %s', (status, isListed) => {
  expect(notTried([{ name: 'scoped role', status }]).includes('roles with scopes')).toBe(isListed);
});

test.each([
  ['nothing', ['DeleteParameter', 'DeleteStack']],
  ['DeleteParameter', ['DeleteStack']],
  ['DescribeStackResource', ['DeleteStack']],
])('DR3: a removal that is denied %s calls %j', async (lacks, expected) => {
  const deletions = [];
  const stage = fakeStage((action) => {
    if (action === lacks) return denied();
    if (action.startsWith('Delete')) return { count: deletions.push(action) };
    if (deletions.includes('DeleteStack')) return undefined;
    return xml({ StackStatus: 'CREATE_COMPLETE', PhysicalResourceId: 'caller' });
  });
  vi.spyOn(timers, 'setTimeout').mockResolvedValue();
  vi.spyOn(stage.account.s3, 'send').mockResolvedValue({});
  onTestFinished(() => vi.restoreAllMocks());

  await deleteStage(stage);

  expect(deletions).toEqual(expected);
});
