/** `varve cost --delayed`. */
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import {
  capacityWarnings,
  ceilingWarnings,
  DELAYED_CEILINGS,
} from '../../../lib/cli/cost/ceilings.ts';
import { delayedUnits, releasedWorkload } from '../../../lib/cli/cost/delayed-usage.ts';
import { varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { SECONDS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';

function workloadAt(rate: number, flags: object = {}) {
  const singles = { delayed: true, size: '256', batch: '1', readers: '0', publishers: '0' };
  return parseWorkload({ ...singles, 'messages-per-second': `${rate}`, ...flags }).workload;
}

function billed(label: string, rate: number, flags: object = {}): number {
  const { lines } = varveBill(workloadAt(rate, flags));
  return lines.find((line) => line.label === label).quantity / SECONDS_PER_MONTH;
}

test.for([
  [{}, 1 + 1],
  [{ publishers: '1' }, 4 + 1],
  [{ batch: '5' }, 12 + 5],
  [{ batch: '100' }, 8 + 9],
])('a rare publish with %j pays %i writes, a plan and a cutoff', ([flags, own]) => {
  const workload = workloadAt(0.001, flags);
  const publishes = (0.001 * SECONDS_PER_MONTH) / workload.batch;

  expect(delayedUnits(workload).writeUnits / publishes).toBeCloseTo(own + 2 + 8, 1);
});

test('frequent publishes share an append only if they go to one stream', () => {
  expect(releasedWorkload(workloadAt(0.01)).batch).toBeCloseTo(1);
  expect(releasedWorkload(workloadAt(200, { streams: '100000' })).batch).toBeCloseTo(1);
  // A plan waits for a PUT of at least 60 ms.
  expect(billed('S3 PUT', 200)).toBeLessThan(1_000 / 60);
  expect(billed('Lambda requests', 200)).toBeCloseTo(200, 0);
});

test('an idempotency key adds a transaction and its own item', () => {
  const writes = (flags) => billed('DynamoDB write units', 1, flags);

  expect(writes({ 'idempotency-keys': true }) - writes({})).toBeGreaterThanOrEqual(3 + 1);
});

test('deliver runs for a minute before each due time, or for --deliver-hours', () => {
  const share = (rate, flags) => 2 * billed('Deliver GiB-seconds', rate, flags);

  expect(share(1)).toBeCloseTo(1);
  expect(share(0.001)).toBeCloseTo(0.06);
  expect(share(0.001, { 'deliver-hours': '12' })).toBeCloseTo(0.5);
});

test.for([
  ['streamSingles', {}, 'to one stream'],
  ['streamSingles', { batch: '5' }, 'to one stream'],
  ['streamKeyedPublishes', { 'idempotency-keys': true }, 'idempotency keys'],
  ['stageSingles', { streams: '32' }, 'to the stage'],
  ['streamBulkMessages', { batch: '1000' }, 'to one stream'],
  ['stageBulkMessages', { batch: '1000', streams: '32' }, 'to the stage'],
])('%s with %j warns just above its figure', ([name, flags, words]) => {
  const ceiling = DELAYED_CEILINGS[name];

  expect(ceilingWarnings(workloadAt(ceiling, flags))).toEqual([]);
  expect(ceilingWarnings(workloadAt(ceiling + 1, flags))).toEqual([expect.stringContaining(words)]);
});

test('the command warns on standard error, and succeeds with its usual fields', () => {
  const command = 'lib/cli/varve.ts cost --delayed --json --batch 1 --messages-per-second 9000';
  const { status, stdout, stderr } = spawnSync(process.execPath, command.split(' '), {
    encoding: 'utf8',
  });

  expect(status).toBe(0);
  expect(Object.keys(JSON.parse(stdout))).toEqual(['workload', 'varve', 'peers']);
  expect(stderr).toContain('9,000 delayed messages a second to one stream');
});

test('a cancelled message pays for a request, a transaction and its marker instead of its release', () => {
  const half = { cancelled: '50%' };
  const writes = (flags) => delayedUnits(workloadAt(0.001, flags)).writeUnits;

  expect(writes(half) / (0.001 * SECONDS_PER_MONTH)).toBeCloseTo(
    1 + (7 + 2) / 2 + (1 + 2 + 8) / 2,
    1,
  );
  expect(billed('Lambda requests', 200, half)).toBeCloseTo(300, 0);
  expect(releasedWorkload(workloadAt(200, half)).messagesPerSecond).toBe(100);
  expect(varveBill(workloadAt(1, { cancelled: '0%' }))).toEqual(varveBill(workloadAt(1)));
});

test.for([
  [{ cancelled: '33%' }, '--cancelled needs --delayed'],
  [{ delayed: true, cancelled: '0.33' }, 'a percentage below 100, such as 33%, not "0.33"'],
  [{ delayed: true, cancelled: `99.${'9'.repeat(20)}%` }, 'a percentage below 100'],
  [{ delayed: true, cancelled: '100%' }, 'a percentage below 100'],
  [{ delayed: true, cancelled: '33%', batch: '10' }, 'set --batch 1'],
])('%j is refused', ([flags, words]) => {
  expect(parseWorkload(flags).reason).toContain(words);
});

test('cancellations warn just above their ceiling', () => {
  const flags = { cancelled: '50%', streams: '32' };
  const rate = 2 * DELAYED_CEILINGS.stageCancellations;

  expect(ceilingWarnings(workloadAt(rate, flags))).toEqual([]);
  expect(ceilingWarnings(workloadAt(rate + 2, flags))).toEqual([
    expect.stringContaining('301 cancellations a second'),
  ]);
});

test('messages that may be cancelled are not sent to batches, and the cancelled ones are not pushed', () => {
  const flags = { cancelled: '50%', push: true, readers: '2' };
  const warnings = capacityWarnings(workloadAt(1_160, { ...flags, 'idempotency-keys': true }));

  expect(warnings.filter((text) => text.includes('delayed'))).toHaveLength(3);
  expect(warnings.join()).not.toContain('(--batch)');
  expect(capacityWarnings(workloadAt(200, flags))).toEqual([]);
});
