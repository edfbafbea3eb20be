/** The parts of `varve qualify` that the emulator does not reach. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { increase, measurements } from '../../lib/cli/qualify/figures.ts';
import { redact } from '../../lib/cli/qualify/qualify.ts';
import { runTrial } from '../../lib/cli/qualify/trial.ts';
import { ALARM } from '../../lib/cli/qualify/trials.ts';
import { Account } from '../../lib/cli/stage/account.ts';
import { Stage } from '../../lib/cli/stage/stage.ts';

/** Runs the trial on an account whose every response is this one. */
function tryWith(trial, body, status = 200) {
  vi.stubGlobal('fetch', async () => new Response(body, { status }));
  onTestFinished(() => vi.unstubAllGlobals());
  const account = new Account(
    'eu-west-1',
    { AWS_ENDPOINT_URL: 'http://127.0.0.1:1' },
    async () => ({ accessKeyId: 'a', secretAccessKey: 'b' }),
  );
  const stage = new Stage(account, '123456789012', 'q');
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

test("cold starts come from Lambda's report lines", async () => {
  const figures = [];
  const events = [900, 181.25, 95].map((ms) => ({
    message: `REPORT RequestId: a\tDuration: 3.10 ms\tInit Duration: ${ms} ms\t\n`,
  }));
  await tryWith(measurements(figures).coldStarts, JSON.stringify({ events }));
  expect(figures[0]).toMatchObject({ measured: 181, samples: 3 });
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
