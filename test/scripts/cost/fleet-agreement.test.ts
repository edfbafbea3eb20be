/** The calculated bill against the store calls that the fleet model counts. */
import { expect, test } from 'vitest';
import { varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { volumeOf } from '../../../lib/cli/cost/volume.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { priceEvents } from '../../bench/simulated-aws/event-rows.ts';
import { measureLive } from '../../bench/simulated-aws/live-load.ts';
import { measureReminders } from '../../bench/simulated-aws/reminder-load.ts';

test('the price of single events with auto_express: all agrees with the model', async () => {
  const { workload } = parseWorkload({
    'auto-express': 'all',
    'messages-per-second': '10',
    'idempotency-keys': true,
    size: '256',
    batch: '1',
    readers: '0',
    publishers: '0',
    retention: '1h',
  });
  const requests = varveBill(workload).lines.filter(({ label }) => !/months|Watch/.test(label));
  const usd = requests.reduce((sum, line) => sum + line.usd, 0);
  const modelled = await priceEvents({ rate: 10, seconds: 120, seed: 1, autoExpress: 'all' });
  const ratio = (1e6 * usd) / volumeOf(workload).messages / modelled['$/million'];

  // Allows 10%, and 5% for the model's start on S3.
  expect(Math.abs(ratio - 1)).toBeLessThan(0.15);
});

test('the price of a stream with derived bundles agrees with the model', async () => {
  const { workload } = parseWorkload({
    'messages-per-second': '150',
    size: '256',
    batch: '1',
    readers: '0',
    publishers: '0',
    retention: '1h',
  });
  const usd = varveBill(workload).usd;
  const modelled = await measureLive({ rate: 150, seconds: 6, seed: 1, consumers: {} });
  const ratio = (1e6 * usd) / volumeOf(workload).messages / modelled['dollars/million'];

  // Half of what the bundles add.
  expect(Math.abs(ratio - 1)).toBeLessThan(0.055);
});

test('the price of reminders, a third of them cancelled, agrees with the model', async () => {
  const load = { perDay: 200_000, cancelledPercent: 33, hasKeys: true, seconds: 60, seed: 1 };
  const figures = await measureReminders(load);

  expect(Math.abs(figures['dollars/day, estimated'] / figures['dollars/day'] - 1)).toBeLessThan(
    0.2,
  );
}, 120_000);
