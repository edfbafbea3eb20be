import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { CEILINGS, ceilingWarnings, DELAYED_CEILINGS } from '../../../lib/cli/cost/ceilings.ts';
import { warningReport } from '../../../lib/cli/cost/report.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';

const GUIDE = readFileSync('docs/capacity.md', 'utf8');
const PAGE = readFileSync('docs/reference/ceilings.md', 'utf8');
const PUSH = { push: true, readers: '1' };
const LARGE_CALLS = { ...PUSH, 'push-batch': '100' };
const KEYS = { 'idempotency-keys': true };
const perSecond = (rate: number) => ({ 'messages-per-second': `${rate}` });
const mebibytes = (mib: number) => ({ ...perSecond(mib), size: '1MiB' });
const streamsOf = (rate: number) => (count: number) => ({
  ...perSecond(rate * count),
  streams: `${count}`,
});

/** How the ceiling's row begins, a workload that only it limits, a word of the remedy, and the flags for a load. */
const ROWS = {
  streamPublishes: ['Publishes |', {}, '--batch'],
  checkedPublishes: ['Publishes with an idempotency key', KEYS, '--streams'],
  namedPublishes: ['Publishes by more than 12', { publishers: '13' }, '--batch'],
  checkedMessages: ['Messages in batches of 100', { ...KEYS, batch: '100' }, 'one idempotency key'],
  streamMib: ['MiB to pack |', {}, '--streams', mebibytes],
  unorderedPush: ['Calls of 10 to', { ...PUSH, batch: '10' }, 'batch_size'],
  keyOrderPush: ['Calls of 10 to', { ...PUSH, ordering: 'key' }, 'batch_size'],
  streamOrderPush: ['Calls of 10 to', { ...PUSH, ordering: 'stream' }, 'batch_size'],
  threeTargets: ['Each of three targets', { ...PUSH, readers: '3' }, 'push_memory_mb'],
  batchedPush: ['Push in calls of 100', { ...LARGE_CALLS, batch: '100' }, 'push_memory_mb'],
  targetMessages: [
    'Calls of 100 with',
    { ...LARGE_CALLS, batch: '100', 'push-memory': '1769' },
    '--streams',
  ],
  pushedMib: ['Push to `handler()` |', PUSH, 'push_memory_mb', mebibytes],
  followedMessages: ['`follow()` |', { readers: '1', batch: '1000', size: '16' }, '--streams'],
  followedMib: [
    '`follow()` of publishes',
    { readers: '1', retention: '1h' },
    '--streams',
    mebibytes,
  ],
  workerMessages: [
    'Each worker of a queue',
    { queue: true, readers: '1', batch: '10' },
    '--readers',
  ],
  queueMessages: [
    'All workers of a queue',
    { queue: true, readers: '100', batch: '100' },
    '--streams',
  ],
  stagePublishes: ['Publishes that a whole stage', { streams: '32' }, '--batch'],
  stageMib: ['MiB to pack and collect', { streams: '32' }, 'stages', mebibytes],
  expressPublishes: ['Express publishes', { streams: '32', express: true }, '--batch'],
  expressStreams: ['Streams with an express', { express: true }, 'standard', streamsOf(0.125)],
  queues: ['Queues in use', { queue: true }, 'stages', streamsOf(0.125)],
  busyPushedStreams: ['Pushed streams', PUSH, 'push_invocations', streamsOf(10)],
  quietPushedPublishes: ['Publishes to quiet', { ...PUSH, streams: '3000' }, '--batch'],
};

/** For a row with several figures. */
const COLUMNS = { pushedMib: 3, followedMib: 3 };
const POSITIONS = { keyOrderPush: 1, streamOrderPush: 2 };

function workloadOf(flags: object) {
  return parseWorkload({ size: '256', batch: '1', readers: '0', ...flags }).workload;
}

function warningsOf(flags: object): readonly string[] {
  return ceilingWarnings(workloadOf(flags));
}

function reportFor(flags: object): string {
  return warningReport(workloadOf(flags)).replaceAll(/\s+/g, ' ');
}

test.each(Object.keys(CEILINGS))(
  '%s warns just above the figure in the manual, with a remedy',
  (name) => {
    const [start, flags, remedy, flagsAt = perSecond] = ROWS[name];
    const row = PAGE.split('\n').find((line) => line.startsWith(`| ${start}`));
    const figure = row.split('|')[COLUMNS[name] ?? 2].split(', or ')[POSITIONS[name] ?? 0];
    const ceiling = Number.parseInt(figure.replaceAll(',', ''), 10);

    expect(warningsOf({ ...flags, ...flagsAt(ceiling) })).toEqual([]);
    expect(warningsOf({ ...flags, ...flagsAt(ceiling + 1) })).toEqual([
      expect.stringContaining(remedy),
    ]);
  },
);

test.for([
  ['Publishes |', CEILINGS.streamPublishes],
  ['Publishes with an idempotency key', CEILINGS.checkedPublishes],
  ['Delayed publishes', DELAYED_CEILINGS.streamSingles],
])('the guide plans with four fifths of the ceiling in its row "%s"', ([start, ceiling]) => {
  const row = GUIDE.split('\n').find((line) => line.startsWith(`| ${start}`));

  expect(Number.parseInt(row.split('|')[2], 10)).toBe((4 * ceiling) / 5);
});

test.each([
  [KEYS, { streams: '3' }],
  [{ deduplication: '100' }, { streams: '3' }],
  [{ ...perSecond(1_000), queue: true, readers: '1', batch: '10' }, { readers: '2' }],
  [{ ...LARGE_CALLS, batch: '100', readers: '7' }, { 'push-memory': '1024' }],
  [{ ...PUSH, ...mebibytes(2), readers: '3' }, { 'push-memory': '1024' }],
  [{ ...PUSH, readers: '3' }, { 'push-memory': '1024' }],
  [{ ...PUSH, ordering: 'key' }, { 'push-batch': '100' }],
  [{ ...PUSH, ordering: 'stream' }, { 'push-batch': '500' }],
  [{ ...PUSH, handler: '1s' }, { 'push-batch': '100' }],
])('the warning for %j ends with the remedy %j', (flags, remedy) => {
  expect(warningsOf({ ...perSecond(700), ...flags })).toHaveLength(1);
  expect(warningsOf({ ...perSecond(700), ...flags, ...remedy })).toEqual([]);
});

test('a runner with a whole core is not told to get more memory', () => {
  const [warning] = warningsOf({ ...PUSH, ...mebibytes(15), 'push-memory': '4096' });

  expect(warning).toContain('ceiling of 13.8; use more partitions');
});

test.each([
  [{ ordering: 'key' }, '--ordering needs --push or --workers'],
  [
    { queue: true, workers: '2' },
    "--workers has no effect with --queue; count a queue's workers in --readers",
  ],
  [
    { queue: true, partitions: '2' },
    '--partitions has no effect with --queue; count the queues in --streams',
  ],
  [{ push: true, ordering: 'keys' }, '--ordering must be none, key or stream, not "keys"'],
])('%j is refused', (flags, reason) => {
  expect(parseWorkload(flags)).toEqual({ kind: 'reject', reason });
});

test('a warning changes neither the exit code nor the fields of the JSON', () => {
  const command = ['lib/cli/varve.ts', 'cost', '--batch', '1', '--messages-per-second', '900'];
  const text = spawnSync(process.execPath, command, { encoding: 'utf8' });
  const json = spawnSync(process.execPath, [...command, '--json'], { encoding: 'utf8' });
  const warning = expect.stringContaining('900 publishes a second to one stream exceed');

  expect(text).toMatchObject({ status: 0, stdout: warning, stderr: '' });
  expect(json).toMatchObject({ status: 0, stderr: warning });
  expect(Object.keys(JSON.parse(json.stdout))).toEqual(['workload', 'varve', 'peers']);
});

test('streams that are within the ceiling when busy are not beyond it with fewer publishes', () => {
  expect(warningsOf({ ...PUSH, ...streamsOf(9)(CEILINGS.busyPushedStreams) })).toEqual([]);
});

test('more workers do not raise the ceiling of a queue without limit', () => {
  const flags = { ...perSecond(70_000), queue: true, readers: '100', batch: '100' };

  expect(warningsOf(flags)).toEqual([expect.stringContaining('more queues')]);
});

test('a target with the largest batch_size is not told to raise it', () => {
  const flags = { ...PUSH, ...perSecond(500), 'push-batch': '1000', handler: '1m' };

  expect(warningsOf(flags)).toEqual([expect.stringContaining('; use more partitions')]);
});

test('partitions are not advised for stream order without saying that they end it', () => {
  const reportOf = (ordering: string) =>
    reportFor({ ...PUSH, ...KEYS, ...perSecond(500), ordering });

  expect(reportOf('stream')).toContain('no order across partitions');
  expect(reportOf('key')).not.toContain('no order across partitions');
});

test('more push memory is advised from the rate that the manual gives for the built function', () => {
  const rate = Number(/together get more than (\d+) events/.exec(GUIDE)[1]) / 2;
  const flags = { ...PUSH, readers: '2', ...perSecond(rate + 1) };

  expect(GUIDE).toContain(`| Pushed events | ${2 * rate} for all targets together |`);
  expect(reportFor(flags)).toContain('set push_memory_mb (--push-memory) to 1024');
  expect(reportFor({ ...flags, ...perSecond(rate) })).toBe('');
  expect(reportFor({ ...flags, 'push-memory': '1024' })).toBe('');
  expect(reportFor({ ...flags, batch: '100' })).toBe('');
});

test.for([
  ['with idempotency keys', KEYS],
  ['by many named publishers', { publishers: '13' }],
])('a warning says that the ceiling is for publishes %s', ([cause, flags]) => {
  expect(warningsOf({ ...flags, ...perSecond(500) })).toEqual([expect.stringContaining(cause)]);
});

test('smaller batches with a key for each message have the ceiling of single publishes', () => {
  expect(warningsOf({ ...KEYS, ...perSecond(500), batch: '10' })).toEqual([
    expect.stringContaining('ceiling of 300'),
  ]);
});

test('full batches with deduplication values have that ceiling too', () => {
  expect(warningsOf({ deduplication: '100', ...perSecond(500), batch: '100' })).toEqual([
    expect.stringContaining('ceiling of 300'),
  ]);
});

test('AS3: a provisioned table warns if it allows too few assistants to pack the load', () => {
  const flags = { size: '4096', batch: '256', streams: '16', retention: '7D' };
  const provisioned = (mib: number, more = {}) =>
    warningsOf({ ...flags, ...perSecond(256 * mib), provisioned: true, ...more });

  expect(provisioned(CEILINGS.streamMib)).toEqual([]);
  expect(provisioned(2.5 * CEILINGS.streamMib)).toEqual([
    expect.stringContaining('so set at least 1,000, or leave the table on demand'),
  ]);
  expect(provisioned(2.5 * CEILINGS.streamMib, { provisioned: false })).toEqual([]);
  expect(provisioned(2.5 * CEILINGS.streamMib, { batch: '8' })).toEqual([]);
});

test('partitions divide the messages and not the publishes, because a batch reaches each of them', () => {
  const flags = { ...perSecond(80_000), batch: '100', partitions: '4' };

  expect(warningsOf(flags)).toEqual([
    expect.stringContaining('800 publishes a second to one stream'),
  ]);
  expect(warningsOf({ ...flags, ...perSecond(2_000), batch: '1' })).toEqual([]);
});

test('only a target without a batch_size is told that its calls can grow', () => {
  const flags = { ...PUSH, ...perSecond(2_000), batch: '100' };

  expect(reportFor(flags)).toContain('the calls to a fast handler() grow');
  expect(reportFor({ ...flags, 'push-batch': '10' })).not.toContain('grow');
});

test('workers in key order that often hold the same keys get a warning about their price', () => {
  const flags = { ...perSecond(5_000), size: '570', batch: '500', ordering: 'key' };

  expect(reportFor({ ...flags, workers: '2' })).toBe('');
  expect(reportFor({ ...flags, workers: '4' })).toContain('cost several times this estimate');
});
