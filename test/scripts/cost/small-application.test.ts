/** Retries, quiet queues and `work()` loops in the estimate. */
import { expect, test } from 'vitest';
import { costReport } from '../../../lib/cli/cost/report.ts';
import { varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { SECONDS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { workerPolls } from '../../../lib/cli/cost/worker-polls.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { APPLICATIONS, priceApplication } from '../../bench/simulated-aws/application-rows.ts';
import { fullTest } from '../../support/full-test.ts';

const QUEUES = {
  'messages-per-second': '2',
  batch: '1',
  streams: '30',
  readers: '1',
  queue: true,
  retention: '1s',
  push: true,
};

const parse = (flags) => parseWorkload({ ...QUEUES, ...flags });
const used = (name: string, flags = {}) =>
  varveBill(parse(flags).workload).lines.find(({ label }) => label === name).quantity;

test('T19: on a provisioned table, quiet queues are priced in S3', () => {
  expect(used('table_write_units', { provisioned: true })).toBe(
    used('table_write_units', { provisioned: true, 'auto-express': 'false' }),
  );
});

test.each(['3', '100%', '-1%', '@30s', '3%@', '3%@soon', '3%@1s@2s'])(
  '--retries %s is refused by name',
  (retries) => {
    expect(parse({ retries }).reason).toMatch(/^--retries/);
  },
);

test('--retries is refused for readers that have no attempts', () => {
  expect(parseWorkload({ retries: '1%' }).reason).toBe('--retries needs --push or --queue');
});

test.each([
  ['0%@30s', 0],
  ['5%', 0],
  ['5%@30s', 1],
  ['5%@1m', 0],
])('--retries %s keeps about %i runs of deliver open', (retries, runs) => {
  expect(used('Deliver GiB-seconds', { retries }) / 0.5 / SECONDS_PER_MONTH).toBeCloseTo(runs, 0);
});

test('a runner is billed for a short backoff, and not for a long one', () => {
  expect(used('Push GiB-seconds', { retries: '5%@10s' })).toBeGreaterThan(
    used('Push GiB-seconds', { retries: '5%@11s' }),
  );
});

test('a runner without spare CPU time makes larger calls for more targets, and not more calls', () => {
  const bus = { queue: undefined, streams: '1', 'messages-per-second': '20' };
  const growth = (memory: string) =>
    used('DynamoDB write units', { ...bus, readers: '16', 'push-memory': memory }) /
    used('DynamoDB write units', { ...bus, readers: '8', 'push-memory': memory });

  expect(growth('512')).toBeCloseTo(1, 1);
  expect(growth('1769')).toBeGreaterThan(1.3);
});

test('quiet queues pay S3 for each publish only without auto_express', () => {
  expect(used('S3 PUT')).toBeLessThan(used('S3 PUT', { 'auto-express': 'false' }) / 10);
});

test('an idle worker polls every 5 s, and a busy one fills its receives', () => {
  expect(workerPolls(1e-6, 1).emptyPerSecond).toBeCloseTo(1 / 5);
  expect(workerPolls(100, 1).receivesPerSecond).toBe(10);
});

test('the report names what it leaves out', () => {
  const report = (flags) => costReport(parse(flags).workload).replaceAll(/\s+/g, ' ');

  expect(report({})).toContain('leaves out retries (--retries), dead letters, schedules and TTLs');
  expect(report({ retries: '3%@30s' })).toContain('leaves out dead letters');
});

fullTest(
  "the manual's price of a stream and six queues with retries is within 20% of the model",
  async () => {
    const application = APPLICATIONS['a stream and six queues'];
    const figures = await priceApplication(application, 20_261_130);
    // The manual adds $5 for each million messages of a stream.
    const [stream] = application.sources;
    const price = figures['dollars/month, estimated'] + (5 * stream.rate * SECONDS_PER_MONTH) / 1e6;

    expect(figures).toMatchObject({ unhandled: 0, duplicates: 0, 'logged errors': 0 });
    expect(Math.abs(figures['dollars/month'] / price - 1)).toBeLessThan(0.2);
  },
  600_000,
);

for (const name of ['a bus', 'a busy bus']) {
  fullTest(
    `${name} with seven filtered groups, each counted as a reader, is within 20% of the model`,
    async () => {
      const figures = await priceApplication(APPLICATIONS[name], 20_261_130);

      expect(figures).toMatchObject({ unhandled: 0, duplicates: 0, 'logged errors': 0 });
      const ratio = figures['dollars/month, estimated'] / figures['dollars/month'];
      expect(Math.abs(ratio - 1)).toBeLessThan(0.2);
    },
    600_000,
  );
}
