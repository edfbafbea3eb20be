/** The output of `varve cost`. */
import { expect, test } from 'vitest';
import { formatUsd } from '../../../lib/cli/cost/format-number.ts';
import { peerBills } from '../../../lib/cli/cost/peer-bills.ts';
import { costReport } from '../../../lib/cli/cost/report.ts';
import { kinesisBreakEven } from '../../../lib/cli/cost/shortcomings.ts';
import { varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { SECONDS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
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

test('lists each provider once, under a heading that says whether it is cheaper', () => {
  const { workload } = parseWorkload({});
  const [, cheaper, others] = report(100, workload).split(/Cheaper for this workload|Not cheaper/);

  for (const { name, usd } of peerBills(workload)) {
    const isCheaper = usd < varveBill(workload).usd;
    const times = (text: string) => text.split(`${name} $`).length - 1;
    expect([times(cheaper), times(others)], name).toEqual(isCheaper ? [1, 0] : [0, 1]);
  }
  expect(report(1_024, { messagesPerSecond: 1_024, readEveryMs: 1_000 })).not.toContain('Cheaper');
});

function openingOf(flags: object): string {
  const [opening] = costReport(parseWorkload(flags).workload).split('\n\n');
  return opening.replaceAll(/\s+/g, ' ');
}

const priceOf = (flags: object) => formatUsd(varveBill(parseWorkload(flags).workload).usd);
const SINGLES = { batch: '1', size: '256' };

test('opens with the price, the verdict and the setting that saves most', () => {
  const opening = openingOf(SINGLES);

  expect(opening).toContain(`Varve on S3, DynamoDB and Lambda ${priceOf(SINGLES)} a month`);
  expect(opening).toContain('A stage sustains this workload');
  expect(opening).toContain(
    `${priceOf({ ...SINGLES, 'auto-express': 'all' })} a month with auto_express: all`,
  );
});

test('a warning takes the place of the verdict, and is not repeated', () => {
  const flags = { ...SINGLES, 'messages-per-second': '900' };
  const whole = costReport(parseWorkload(flags).workload);

  expect(openingOf(flags)).toContain('900 publishes a second to one stream exceed');
  expect(whole).not.toContain('A stage sustains');
  expect(whole.split('may not sustain')).toHaveLength(2);
});

test.each([
  [{ ...SINGLES, 'auto-express': 'all' }, { provisioned: true }, '(--provisioned)'],
  [{ 'long-poll': true }, { 'long-poll': false }, '(no --long-poll)'],
  [{ push: true, ordering: 'stream' }, { 'push-batch': '100' }, '(--push-batch 100)'],
  [{ batch: '1', size: '3500' }, { express: true }, '(--express)'],
  [{ 'read-every': '100ms', readers: '50' }, { 'read-every': '1s' }, '(--read-every 1s)'],
  [{ ...SINGLES, provisioned: true }, { 'auto-express': 'all' }, 'more table_write_units'],
  [{}, { 'undelete-days': '1' }, '(--undelete-days 1)'],
])('for %j, the best setting is %j', (flags, change, words) => {
  const [, setting] = openingOf(flags).split('saves most: ');

  expect(setting.startsWith(priceOf({ ...flags, ...change })), setting).toBe(true);
  expect(setting).toContain(words);
});

test('no setting is advised that exceeds a ceiling, or that saves little', () => {
  const flags = { ...SINGLES, streams: '32', 'messages-per-second': '9000' };
  const packed = { 'messages-per-second': '700', size: '64KiB', batch: '1', streams: '1000' };

  expect(openingOf(flags)).not.toContain('express');
  expect(openingOf({ ...packed, provisioned: true })).not.toContain('can batch');
  expect(openingOf({ 'messages-per-second': '0.01', readers: '0' })).toContain('No setting saves');
});

test('prices the transfer to readers outside AWS', () => {
  // Three copies of 250.6 GiB, at $0.09.
  expect(report(1)).toContain('Readers outside AWS add $67.67 of transfer');
  expect(report(1, { readers: 0 })).not.toContain('Readers outside AWS');
});

test('prices batches that a publish can carry, except of delayed messages', () => {
  const together = priceOf({ ...SINGLES, batch: '100' });

  expect(openingOf(SINGLES)).toContain(`If producers can batch: ${together} a month with 100 `);
  expect(openingOf({ batch: '1', size: '64KiB' })).toContain('(--batch 64)');
  expect(openingOf({ batch: '1', deduplication: '1000' })).toContain('(--batch 99)');
  expect(openingOf({ batch: '100' })).not.toContain('can batch');
  expect(openingOf({ ...SINGLES, delayed: true })).not.toContain('can batch');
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

test('no service is compared with delayed messages as if it had delays', () => {
  const text = report(1, { delayed: true });

  expect(text).toContain('Cheaper, but without long delays');
  expect(text).not.toMatch(/Cheaper for this workload|is cheaper above/);
});

test.each([
  [{ push: true, readers: '16' }, 'A stage sustains this workload'],
  [{ push: true, readers: '17' }, 'A stream takes at most 16 push targets'],
  [{ push: true, readers: '17', queue: true }, 'A stage sustains this workload'],
  [{ readers: '17' }, 'A stage sustains this workload'],
])('the verdict on %j is "%s"', (flags, verdict) => {
  expect(openingOf({ 'messages-per-second': '2', batch: '1', ...flags })).toContain(verdict);
});

test('a shorter undelete_days is not advised if deleted objects are small because they compress', () => {
  const flags = { 'messages-per-second': '5000', size: '570', batch: '500', partitions: '8' };

  expect(openingOf(flags)).toContain('undelete_days: 1');
  expect(openingOf({ ...flags, compression: '5' })).not.toContain('undelete_days');
});
