/** The bills of other providers, checked against explicit calculations. */
import { describe, expect, test } from 'vitest';
import { kinesisOnDemand, peerBills } from '../../../lib/cli/cost/peer-bills.ts';
import { volumeOf } from '../../../lib/cli/cost/volume.ts';
import type { Workload } from '../../../lib/cli/cost/workload.ts';
import { tracked } from './workloads.ts';

/** 1024 messages of 1 KiB a second: 1 MiB/s, 2566.4 GiB a month, read by three. */
const MIB_A_SECOND: Workload = { ...tracked(1_024), messagesPerSecond: 1_024 };
const GIB = (1_024 * 2_628_000) / 1_024 ** 2;
const MESSAGES = 1_024 * 2_628_000;
const PUBLISHES = 2_628_000;

function usdOf(name: string, workload = MIB_A_SECOND): number | undefined {
  return peerBills(workload).find((bill) => bill.name === name)?.usd;
}

test.each([
  ['Kinesis, on demand', 29.2 + GIB * 0.2],
  // 1024 records a second need a second shard, and so do three readers of 1 MiB/s.
  ['Kinesis, provisioned', 2 * 10.95 + MESSAGES * 0.014e-6],
  ['MSK Serverless', 547.5 + 1.095 + GIB * (0.1 + 3 * 0.05)],
  // Ten messages a request: a publish, and for each of three queues a receive and a delete.
  ['SNS with an SQS queue per reader', (MESSAGES / 10) * (0.5e-6 + 3 * 0.8e-6)],
  ['EventBridge', MESSAGES * 1e-6],
  ['S2', GIB * (0.05 + 3 * 0.1) + PUBLISHES * (0.1e-6 + 3 * 1e-6)],
  ['Cloudflare K2', GIB * (0.04 + 3 * 0.04)],
  ['WarpStream', 100 + GIB * 0.01],
])('%s', (name, usd) => {
  // The workload retains data for one millisecond, which leaves a tiny storage cost.
  expect(Math.abs((usdOf(name) ?? 0) / usd - 1)).toBeLessThan(1e-6);
});

test('every bill names the source and date of its prices', () => {
  const sources = peerBills(MIB_A_SECOND).map(({ source }) => source);

  expect(sources.filter(({ asOf }) => !/^2026-[01][0-9](-[0-3][0-9])?$/.test(asOf))).toEqual([]);
  expect(sources.filter(({ where }) => where === '')).toEqual([]);
});

describe('rounding', () => {
  test.each([
    [1, 1_024],
    [1_024, 1_024],
    [1_025, 2_048],
  ])('Kinesis bills records of %i bytes as %i bytes', (messageBytes, charged) => {
    const workload = { ...MIB_A_SECOND, messageBytes };
    const out = volumeOf(workload).gibOut * 0.04;

    expect(kinesisOnDemand(workload).usd - 29.2 - out).toBeCloseTo((GIB * charged * 0.08) / 1_024);
  });

  test('a request to SNS or SQS counts once for each 64 KiB', () => {
    const large = { ...MIB_A_SECOND, messageBytes: 65_536, batch: 10 };
    const small = { ...large, messageBytes: 6_553 };

    expect(usdOf('SNS with an SQS queue per reader', large)).toBeCloseTo(
      (MESSAGES / 10) * (10 * 0.5e-6 + 3 * (10 * 0.4e-6 + 0.4e-6)),
    );
    expect(usdOf('SNS with an SQS queue per reader', small)).toBeCloseTo(
      (MESSAGES / 10) * (0.5e-6 + 3 * 0.8e-6),
    );
  });

  test.each([
    [65_536, 1],
    [65_537, 2],
  ])('EventBridge bills an event of %i bytes as %i', (messageBytes, events) => {
    expect(usdOf('EventBridge', { ...MIB_A_SECOND, messageBytes })).toBeCloseTo(
      MESSAGES * events * 1e-6,
    );
  });

  test('retained data is billed per month', () => {
    const month = { ...MIB_A_SECOND, retentionMs: 730 * 3_600_000 };
    const more = (name: string) => (usdOf(name, month) ?? 0) - (usdOf(name) ?? 0);

    expect(more('MSK Serverless')).toBeCloseTo(GIB * 0.1);
    expect(more('S2')).toBeCloseTo(GIB * 0.05);
    expect(more('Cloudflare K2')).toBeCloseTo(GIB * 0.02);
    expect(more('WarpStream')).toBeCloseTo(GIB * 0.01);
  });
});

test('the peers of 0.9.0 keep their positions in the JSON', () => {
  const names = peerBills(MIB_A_SECOND).map(({ name }) => name);

  expect(names.slice(0, 7)).toEqual([
    'Kinesis, on demand',
    'Kinesis, provisioned',
    'MSK Serverless',
    'SNS with an SQS queue per reader',
    'S2',
    'Cloudflare K2',
    'WarpStream',
  ]);
});

test.for([
  { days: 1, extendedDays: 0, longDays: 0 },
  { days: 3, extendedDays: 2, longDays: 0 },
  { days: 30, extendedDays: 6, longDays: 23 },
])('Kinesis charges for a retention of $days days', ({ days, extendedDays, longDays }) => {
  const retained = { ...MIB_A_SECOND, retentionMs: days * 86_400_000 };
  const more = (name: string) => usdOf(name, retained) - usdOf(name);
  const gibADay = 86_400 / 1_024;
  const longTerm = longDays * gibADay * 0.023;
  const twoShards = extendedDays > 0 ? 2 * 730 * 0.02 : 0;

  expect(more('Kinesis, on demand')).toBeCloseTo(extendedDays * gibADay * 0.1 + longTerm);
  expect(more('Kinesis, provisioned')).toBeCloseTo(twoShards + longTerm);
});

test('a group of workers costs another provider as much as one more reader', () => {
  const withGroup = { ...MIB_A_SECOND, readers: 2, workers: { count: 4 } };

  expect(peerBills(withGroup)).toEqual(peerBills(MIB_A_SECOND));
});
