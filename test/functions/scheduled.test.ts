/** Scheduled functions write one log line per run, which the alarms depend on. */
import { beforeAll, expect, test, vi } from 'vitest';
import { scheduled } from '../../functions/scheduled.ts';
import { builtFunctions } from '../support/lambda/built-functions.ts';

type Handler = (event: object, context: object) => Promise<unknown>;

beforeAll(() => {
  Object.assign(process.env, { VARVE_BUCKET: 'b', VARVE_TABLE: 't', AWS_REGION: 'local' });
});

test.each([
  ['maintain', 'maintained', { done: 3, failed: 1, overdue_ms: 250 }],
  [
    'deliver',
    'delivered',
    { done: 0, failed: 0, overdue_ms: 0, checks_overdue_ms: 0, push_overdue_ms: 0 },
  ],
] as const)('%s logs its report', async (name, event, report) => {
  const written = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const handler = (await builtFunctions()).load(name)['handler'] as Handler;
  await handler({}, { getRemainingTimeInMillis: () => 55_000 });
  const lines = written.mock.calls.map(([line]) => JSON.parse(String(line)));
  written.mockRestore();

  expect(lines).toEqual([{ level: 'info', event, ...report, took_ms: expect.any(Number) }]);
});

test('L11: a run that fails logs an error for the faults alarm, and still fails the invocation', async () => {
  const written = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const handler = scheduled('delivered', () => Promise.reject(new Error('a check failed')));
  const error = await handler({}, { getRemainingTimeInMillis: () => 55_000 }).catch((one) => one);
  const lines = written.mock.calls.map(([line]) => JSON.parse(String(line)));
  written.mockRestore();

  expect(error.message).toBe('a check failed');
  expect(lines).toMatchObject([{ level: 'error', event: 'run_failed' }]);
});
