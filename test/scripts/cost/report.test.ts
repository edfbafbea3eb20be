/** The output of `npm run cost`. */
import { expect, test } from 'vitest';
import { peerBills } from '../../../lib/programs/cost/peer-bills.ts';
import { costReport } from '../../../lib/programs/cost/report.ts';
import { kinesisBreakEven } from '../../../lib/programs/cost/shortcomings.ts';
import { varveBill } from '../../../lib/programs/cost/varve-bill.ts';
import { SECONDS_PER_MONTH } from '../../../lib/programs/cost/volume.ts';
import { tracked } from './workloads.ts';

/** Collapses whitespace, so that line wrapping does not matter. */
const report = (batch: number, rest = {}) =>
  costReport({ ...tracked(batch), ...rest }).replaceAll(/\s+/g, ' ');

test('lists every provider, with the source of its prices', () => {
  const text = report(100);

  for (const { name, source } of [varveBill(tracked(100)), ...peerBills(tracked(100))]) {
    expect(text).toContain(name);
    expect(text).toContain(`${source.where}, ${source.asOf}`);
  }
});

test('names the cheaper providers', () => {
  expect(report(1)).toContain('Cheaper for this workload: Kinesis, on demand ($');
  expect(report(1_024, { messagesPerSecond: 1_024, readEveryMs: 1_000 })).toContain(
    'For this workload none of the others is cheaper.',
  );
});

test('prices the transfer to readers outside AWS', () => {
  // Three copies of 250.6 GiB, at $0.09.
  expect(report(1)).toContain('Readers outside AWS add $67.67 of transfer');
  expect(report(1, { readers: 0 })).not.toContain('Readers outside AWS');
});

test('shows the cost with batching for a workload of single messages', () => {
  const together = varveBill({ ...tracked(1), batch: 100 }).usd;

  expect(report(1)).toContain(`100 per publish $${together.toFixed(2)}`);
  expect(report(2)).not.toContain('In batches');
});

test.each([1_000, 60_000])(
  'with polls every %i ms, Kinesis is cheaper only above the break-even point',
  (readEveryMs) => {
    const single = { ...tracked(1), readEveryMs };
    const messages = kinesisBreakEven(single) ?? 0;
    const difference = (share: number) => {
      const messagesPerSecond = (share * messages) / SECONDS_PER_MONTH;
      const bills = [varveBill, ...[peerBills].map((bills) => (of: typeof single) => bills(of)[0])];
      const [own, kinesis] = bills.map((bill) => bill({ ...single, messagesPerSecond })?.usd ?? 0);
      return (own ?? 0) - (kinesis ?? 0);
    };

    expect(difference(0.99)).toBeLessThan(0);
    expect(difference(1.01)).toBeGreaterThan(0);
  },
);

test('the latency of an acknowledgement includes CPU time', () => {
  // A PUT and a write take 65 ms, and 6.8 ms of CPU time are stretched by the share of a core.
  expect(report(1, { memoryMb: 1_769 })).toContain('median 72 ms');
  expect(report(1, { memoryMb: 512 })).toContain('median 88 ms');
});

test.each([
  [{ messagesPerSecond: 100 }, true],
  [{ messagesPerSecond: 100, streams: 10 }, false],
  [{ messagesPerSecond: 100, express: true }, false],
  [{ messagesPerSecond: 100, messageBytes: 20_000 }, false],
])('with %j, the note on derived bundles is %s', (change, isNoted) => {
  expect(report(1, change).includes('derived')).toBe(isNoted);
});
