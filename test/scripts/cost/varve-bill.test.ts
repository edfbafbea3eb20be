/** Varve's bill, checked against explicit calculations. */
import { expect, test } from 'vitest';
import { FLAG_DEFAULTS } from '../../../lib/cli/cost/flag-defaults.ts';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { pushUsage } from '../../../lib/cli/cost/push-usage.ts';
import { monthlyUnits, STAGE, varveBill } from '../../../lib/cli/cost/varve-bill.ts';
import { SECONDS_PER_MONTH, volumeOf } from '../../../lib/cli/cost/volume.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { DEFAULT_SETTINGS } from '../../../lib/deploy/stage-settings.ts';
import { readSource } from '../../tidy/source-files.ts';
import { tracked } from './workloads.ts';

const PUBLISHES = 100 * SECONDS_PER_MONTH;

function perGib(batch: number): number {
  const workload = tracked(batch);
  return varveBill(workload).usd / volumeOf(workload).gibIn;
}

// The reference figures use median latencies, which are 15 % below the billed means. They also include a share for
// packing chunks into segments, which is most of the difference at 1 MiB. They allow 5 ms of computing for a request.
// At 512 MB, a publish and its three polls take 59 ms more, which costs $0.41 for the million in a GiB of 1 KiB each.
// At 100 a second, 98 % of them are in derived bundles, whose PUT, 15 GETs and 254 ms add $0.82.
test.each([
  [1, 9.89 + 0.41 + 0.82],
  [64, 0.156 + 0.41 / 64],
  [256, 0.04 + 0.41 / 256],
  [1_024, 0.011 + 0.41 / 1_024],
])('publishes of %i KiB cost about $%f per GiB', (batch, usd) => {
  expect(Math.abs(perGib(batch) / usd - 1)).toBeLessThan(0.05);
});

test("the bill's lines are the units of all operations at AWS prices", () => {
  const bill = varveBill(tracked(1));
  const usd = Object.fromEntries(bill.lines.map((line) => [line.label, Math.round(line.usd)]));

  expect(usd).toEqual({
    // 262.8 million, and a derived bundle for every 16 of 98 % of them, at $5.
    'S3 PUT': Math.round(262.8 * (1 + 0.98 / 16) * 5),
    // Each of the three readers fetches each chunk, and a bundle's writer 15 of its 16, at $0.40.
    'S3 GET': Math.round(262.8 * (3 + (0.98 * 15) / 16) * 0.4),
    'S3 GiB-months': 0,
    // 1 1/8 units per publish, and 1/16 to delete its index item, at $0.625.
    'DynamoDB write units': Math.round(262.8 * 1.1875 * 0.625),
    // One poll per publish by each reader, at $0.125.
    'DynamoDB read units': Math.round((3 * 262.8 + 0.7) * 0.125),
    'DynamoDB GiB-months': 0,
    // Four times 262.8 million, at $0.20.
    'Lambda requests': 210,
    // 106 ms per publish, and 22 ms and 38 ms for each of three polls, and 254 ms per bundle, at half a GiB.
    'Lambda GiB-seconds': 531,
    'S3 noncurrent GiB-months': 0,
    'Backup GiB-months': 0,
    'Waiting GiB-seconds': 0,
    'Deliver GiB-seconds': 0,
    'Push GiB-seconds': 0,
    'CloudWatch alarms': 2,
    'CloudWatch metrics': 2,
    'CloudWatch dashboard': 0,
  });
  expect(bill.usd).toBe(bill.lines.reduce((sum, line) => sum + line.usd, 0));
});

test('a segment is sealed for each 64 MiB, or for each day', () => {
  const busy = tracked(1_024);
  const quiet = { ...busy, messagesPerSecond: 1, batch: 1, streams: 10, readers: 0 };
  const writesOfPublishes = (workload: typeof busy) => {
    const { publishes } = volumeOf(workload);
    return publishes + (publishes / 16) * 3;
  };
  const { spill, sealSegment, removeIndexItem, removeSegment } = OPERATION_UNITS;
  const { keepSegments, dropSegment, removalPass } = OPERATION_UNITS;
  const each = [spill, sealSegment, keepSegments, keepSegments, dropSegment];
  const perSegment = [...each, removeIndexItem, removeSegment].reduce(
    (sum, { writeUnits }) => sum + writeUnits,
    0,
  );

  const segments = [busy, quiet].map((workload, index) => {
    const { writeUnits } = monthlyUnits(workload, volumeOf(workload));
    // Removal runs hourly, so daily segments are removed one at a time.
    const removals = index === 0 ? 730 : (10 * 730) / 24;
    const runs = 730 * 60 * OPERATION_UNITS.recordUptime.writeUnits;
    const passes = removals * removalPass.writeUnits + runs;
    return Math.round((writeUnits - writesOfPublishes(workload) - passes) / perSegment);
  });

  expect(segments).toEqual([PUBLISHES / 64, Math.round((10 * 730) / 24)]);
});

test.each([
  ['none', 0, { writeUnits: 1, readUnits: 0 }],
  ['twelve', 12, { writeUnits: 1, readUnits: 0 }],
  ['thirty-one', 31, { writeUnits: 2, readUnits: 0 }],
  // 13 write and 4 read units per 16 publishers that leave the tail, and 3 read units for one that returns.
  ['a hundred', 100, { writeUnits: 2 + 13 / 16, readUnits: 3 + 4 / 16 }],
  // An evicted publisher has its name stored again.
  ['a thousand', 1_000, { writeUnits: 3 + 13 / 16, readUnits: 3 + 4 / 16 }],
])('a publish costs more with %s named publishers', (_what, publishers, expected) => {
  const workload = { ...tracked(1), readers: 0, publishers };
  const unnamed = { ...workload, publishers: 0 };
  const [units, least] = [workload, unnamed].map((each) => monthlyUnits(each, volumeOf(each)));
  const more = (name: 'writeUnits' | 'readUnits') =>
    ((units?.[name] ?? 0) - (least?.[name] ?? 0)) / PUBLISHES;

  expect(1 + more('writeUnits')).toBeCloseTo(expected.writeUnits, 6);
  expect(more('readUnits')).toBeCloseTo(expected.readUnits, 6);
});

test('data retained for over an hour is packed and indexed: one GET per publish, one PUT per piece', () => {
  const short = tracked(256);
  const kept = { ...short, retentionMs: 24 * 3_600_000 };
  const [packed, least] = [kept, short].map((each) => monthlyUnits(each, volumeOf(each)));
  const more = (name: 'puts' | 'gets') => (packed?.[name] ?? 0) - (least?.[name] ?? 0);

  // A segment of 64 MiB is three pieces of up to 24 MiB, and 256 publishes of 256 KiB. Its 65,536 messages get one
  // key index, which takes a GET for each piece, each MiB and one earlier index.
  expect(more('gets') / PUBLISHES).toBeCloseTo(1 + (3 + 64 + 1) / 256, 3);
  expect(more('puts') / PUBLISHES).toBeCloseTo((3 + 1) / 256, 6);
});

test('express publishes are drafted and packed by the bundle, with fewer PUTs and in less time', () => {
  const packing = (express: boolean, name: string) => {
    const [packed, least] = [86_400_000, 3_600_000].map((retentionMs) => {
      const { lines } = varveBill({
        ...tracked(1),
        messagesPerSecond: 20,
        messageBytes: 256,
        express,
        retentionMs,
      });
      return lines.find(({ label }) => label === name).quantity;
    });
    return packed - least;
  };
  const saving = (name: string) => packing(false, name) / packing(true, name);

  // Each minute has 1,200 chunks or 38 bundles, and either way the two GETs of its draft.
  expect(saving('S3 GET')).toBeCloseTo((1_200 + 2) / (38 + 2), 0);
  expect(saving('S3 PUT')).toBeGreaterThan(1);
  expect(saving('Lambda GiB-seconds')).toBeGreaterThan(10);
});

test('packed history needs no table storage, and shrinks by --compression', () => {
  const quantity = (label, flags) =>
    varveBill(parseWorkload({ batch: '1', ...flags }).workload).lines.find(
      (line) => line.label === label,
    ).quantity;
  const years = { retention: '7Y' };

  expect(quantity('DynamoDB GiB-months', years)).toBe(quantity('DynamoDB GiB-months', {}));
  expect(
    quantity('S3 GiB-months', years) / quantity('S3 GiB-months', { ...years, compression: '5' }),
  ).toBeCloseTo(5, 2);
});

test.for([
  { batch: '500', retention: '7D', factor: 5 },
  { batch: '500', retention: '1h', factor: 5 },
  // A publish under 1 KiB is stored as it is.
  { batch: '1', retention: '1h', factor: 1 },
])('--compression 5 shrinks stored and deleted objects: %j', ({ factor, ...flags }) => {
  const gib = (label: string, compression: string) =>
    varveBill(parseWorkload({ ...flags, size: '570', compression }).workload).lines.find(
      (line) => line.label === label,
    ).quantity;

  for (const label of ['S3 GiB-months', 'S3 noncurrent GiB-months'])
    expect(gib(label, '1') / gib(label, '5'), label).toBeCloseTo(factor);
});

test('retained data is billed at the S3 storage price', () => {
  const month = { ...tracked(1_024), retentionMs: SECONDS_PER_MONTH * 1_000 };
  const stored = varveBill(month).lines.find(({ label }) => label === 'S3 GiB-months');

  expect(stored?.quantity).toBeCloseTo(volumeOf(month).gibIn, 6);
  expect(stored?.usd).toBeCloseTo(volumeOf(month).gibIn * 0.023, 6);
});

test.each([
  // 3 readers of 0.5 GiB wait 94 % of 2.628 million seconds ($49.30), with a read unit a second ($0.92).
  [{ longPoll: true }, 50.2],
  // 0.5 GiB all month ($17.52) and 28 read units a second ($9.20).
  [{ deliverHours: 24 }, 26.7],
  // 8.24 GiB a day, as chunks and as pieces, for 35 days at $0.023.
  [{ undeleteDays: 35 }, 13.3],
  [{ dashboard: true }, 3],
])('%j adds %f dollars a month', (change, usd) => {
  const base = {
    ...tracked(100),
    messagesPerSecond: 100,
    readEveryMs: 1_000,
    retentionMs: 86_400_000,
  };

  expect(varveBill({ ...base, ...change }).usd - varveBill(base).usd).toBeCloseTo(usd, 1);
});

test('the model matches the deployment templates', () => {
  const alarms = readSource('infra/alarms.yml').text;
  const setting = (file, pattern) => pattern.exec(readSource(`infra/${file}`).text)[1];
  const assistMemory = setting('functions.yml', /^assist:.*?memorySize: \S+\.(\w+)\}/ms);

  expect(STAGE).toEqual({
    alarms: alarms.match(/AWS::CloudWatch::Alarm/g).length,
    metrics: new Set(
      alarms.match(/(?<=^ {10}MetricName: )(?!Dropped|Dead|Push|RetentionHeld)\w+/gm),
    ).size,
    pushMemoryMb: DEFAULT_SETTINGS.push_memory_mb,
    maintainMemoryMb: DEFAULT_SETTINGS.maintain_memory_mb,
    assistMemoryMb: DEFAULT_SETTINGS[assistMemory],
    deliverMemoryMb: Number(setting('functions.yml', /^deliver:.*?memorySize: ([0-9]+)/ms)),
  });
  expect(FLAG_DEFAULTS['undelete-days']).toBe(String(DEFAULT_SETTINGS.undelete_days));
});

test('thousands of pushed streams are billed for the invocations that they share', () => {
  const { lines } = varveBill({
    ...tracked(1),
    streams: 3_000,
    messagesPerSecond: 1_500,
    batch: 1,
    push: { batchSize: 10, handlerMs: 10_000 },
  });
  const { quantity } = lines.find(({ label }) => label === 'Push GiB-seconds');

  expect(quantity / 0.5 / SECONDS_PER_MONTH).toBeGreaterThan(52);
  expect(quantity / 0.5 / SECONDS_PER_MONTH).toBeLessThan(100);
});

test('a queue reads each batch once, and writes for its claim, its ack, a check every 30 s and an hourly removal', () => {
  const [stream, queue] = [tracked(1), { ...tracked(1), queue: true, autoExpress: false }].map(
    (workload) => monthlyUnits(workload, volumeOf(workload)),
  );
  expect(stream.gets - queue.gets).toBeCloseTo(2 * PUBLISHES);
  expect(queue.writeUnits - stream.writeUnits).toBeCloseTo(
    2 * PUBLISHES + (5 * SECONDS_PER_MONTH) / 30 + (4 * SECONDS_PER_MONTH) / 3_600,
  );
});

test.each([
  [{ streams: 99 }, 0.2],
  [{ streams: 100 }, 60],
  [{ streams: 100, messagesPerSecond: 1 }, 0.2],
  [{ streams: 100, readers: 0 }, 0],
])('queues with %j keep deliver running for %i s a minute', (change, seconds) => {
  const { lines } = varveBill({ ...tracked(1), queue: true, ...change });
  const { quantity } = lines.find(({ label }) => label === 'Deliver GiB-seconds');

  expect((60 * quantity) / 0.5 / SECONDS_PER_MONTH).toBeCloseTo(seconds, 1);
});

test.each([
  // 26,280 messages, each with 7 write units, 7 read units, a GET, an invocation, 0.29 s of runner and 49 ms of the API.
  [{ messagesPerSecond: 0.01, batch: 1 }, 0.22],
  // Half a GiB all month ($17.52), its polls ($4.91), 262.8 million calls ($394.20) and 26.28 million GETs ($10.51).
  [
    {
      messagesPerSecond: 1_000,
      batch: 100,
      push: { batchSize: 10, handlerMs: 10, ordering: 'stream' },
    },
    427.1,
  ],
  // Ten calls of 10 s are always open, so batches grow instead: only 2.6 million calls ($3.93).
  [{ messagesPerSecond: 10, batch: 1, push: { batchSize: 100, handlerMs: 10_000 } }, 36.9],
  [{ readers: 0 }, 0],
])('push with %j adds %f dollars a month', (change, usd) => {
  const workload = {
    ...tracked(1),
    readers: 1,
    push: { batchSize: 10, handlerMs: 100 },
    ...change,
  };
  const added =
    varveBill(workload).usd - varveBill({ ...workload, push: undefined, readers: 0 }).usd;

  expect(Math.abs(added - usd)).toBeLessThanOrEqual(usd / 50);
});

test("a push runner's time includes the CPU time of its calls", () => {
  const runMs = (pushMemoryMb) => {
    const push = { batchSize: 10, handlerMs: 1_000 };
    const rare = { ...tracked(1), readers: 1, messagesPerSecond: 0.001, push, pushMemoryMb };
    const { runnerSeconds, runs } = pushUsage(rare);
    return (1_000 * runnerSeconds) / runs;
  };

  // Half a core doubles the 1.4 ms of a GET, two reads, two writes and the call.
  expect(runMs(1_769 / 2) - runMs(1_769)).toBeCloseTo(6 * 1.4, 1);
});

test('the bill follows auto_express, provisioned capacity and the memory of push', () => {
  const push = { batchSize: 10, handlerMs: 100 };
  const busy = { ...tracked(1), queue: true, batch: 1, messageBytes: 256, push };
  const used = (name, change = {}) =>
    varveBill({ ...busy, ...change }).lines.find(({ label }) => label === name).quantity;

  expect(used('S3 PUT')).toBeLessThan(used('S3 PUT', { autoExpress: false }) / 10);
  expect(used('Push GiB-seconds', { pushMemoryMb: 256 }) / used('Push GiB-seconds')).toBeCloseTo(
    0.5,
  );
  expect(used('table_write_units', { provisioned: true })).toBe(
    Math.ceil(used('DynamoDB write units') / SECONDS_PER_MONTH / 0.7),
  );
});

test('idempotency keys halve the bundles of a busy stream', () => {
  const puts = (flags) => {
    const { workload } = parseWorkload({ batch: '1', 'auto-express': 'all', ...flags });
    return monthlyUnits(workload, volumeOf(workload)).puts / PUBLISHES;
  };

  expect(puts({})).toBeCloseTo(1 / 32);
  expect(puts({ 'idempotency-keys': true })).toBeCloseTo(1 / 16);
});

test('idempotency keys add their writes and reads, and storage for their window', () => {
  const lines = (flags) => {
    const { workload } = parseWorkload({ batch: '1', ...flags });
    return Object.fromEntries(varveBill(workload).lines.map((one) => [one.label, one.quantity]));
  };
  const added = (flags, label) => lines(flags)[label] - lines({})[label];
  const keys = { 'idempotency-keys': true };

  expect(added(keys, 'DynamoDB write units') / PUBLISHES).toBeCloseTo(1.06);
  expect(added(keys, 'DynamoDB read units') / PUBLISHES).toBeCloseTo(2.06);
  // 100 keys a second of 190 bytes, for the window and two days until their removal.
  expect(added({ ...keys, 'idempotency-window': '8D' }, 'DynamoDB GiB-months')).toBeCloseTo(15.29);
  expect(added(keys, 'Lambda GiB-seconds')).toBeGreaterThan(0.005 * PUBLISHES);
});

test.each([
  [{ 'idempotency-window': '1h' }, '--idempotency-window needs --idempotency-keys'],
  [{ 'idempotency-keys': true, 'idempotency-window': '31D' }, 'at most 30D'],
  [{ 'idempotency-keys': true, batch: '101' }, 'use at most --batch 100'],
  [{ deduplication: '129' }, 'use at most --batch 99'],
  [{ deduplication: '0' }, '--deduplication must be a whole number from 1 to 100000'],
])('%j is refused', (flags, reason) => {
  expect(parseWorkload(flags).reason).toContain(reason);
});
