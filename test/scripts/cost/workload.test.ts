/** Parsing and validating the flags of `varve cost`. */
import { expect, test } from 'vitest';
import { FLAG_DEFAULTS } from '../../../lib/cli/cost/flag-defaults.ts';
import { type Flags, parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { DEFAULT_SETTINGS } from '../../../lib/deploy/stage-settings.ts';

test('the default workload is a hundred messages a second in batches of a hundred', () => {
  expect(parseWorkload({})).toEqual({
    kind: 'ok',
    workload: {
      messagesPerSecond: 100,
      messageBytes: 1_024,
      batch: 100,
      streams: 1,
      readers: 3,
      readEveryMs: 1_000,
      retentionMs: 7 * 86_400_000,
      publishers: 1,
      memoryMb: 1_024,
      longPoll: false,
      undeleteDays: 35,
      deliverHours: 0,
      dashboard: false,
    },
  });
});

test("the default function memory matches the stage's", () => {
  expect(FLAG_DEFAULTS.memory).toBe(String(DEFAULT_SETTINGS.memory_mb));
});

test.each<[Flags, object]>([
  [{ 'messages-per-second': '0.01' }, { messagesPerSecond: 0.01 }],
  [
    { 'deliver-hours': '0.5', 'long-poll': true, dashboard: true },
    { deliverHours: 0.5, longPoll: true, dashboard: true },
  ],
  [{ size: '512' }, { messageBytes: 512 }],
  [{ size: '4KiB' }, { messageBytes: 4_096 }],
  [
    { size: '1MiB', batch: '4' },
    { messageBytes: 1_048_576, batch: 4 },
  ],
  [
    { readers: '0', publishers: '0' },
    { readers: 0, publishers: 0 },
  ],
  [
    { 'read-every': '200ms', retention: '30D' },
    { readEveryMs: 200, retentionMs: 2_592_000_000 },
  ],
])('%o is accepted', (flags, fields) => {
  expect(parseWorkload(flags)).toMatchObject({ kind: 'ok', workload: fields });
});

test.each<[Flags, string]>([
  [{ 'messages-per-second': '0' }, '--messages-per-second must be a number above 0'],
  [{ 'messages-per-second': '-1' }, '--messages-per-second must be a number above 0'],
  [{ 'messages-per-second': 'many' }, '--messages-per-second must be a number above 0'],
  [{ 'messages-per-second': '1e3' }, '--messages-per-second must be a number above 0'],
  [{ size: '0' }, '--size must be the bytes of a message from 1 to 1MiB'],
  [{ size: '2MiB' }, '--size must be the bytes of a message from 1 to 1MiB'],
  [{ size: '1 kbit' }, '--size must be the bytes of a message from 1 to 1MiB'],
  [{ batch: '0' }, '--batch must be a whole number from 1 to 10000'],
  [{ batch: '10001', size: '1' }, '--batch must be a whole number from 1 to 10000'],
  [{ batch: '1.5' }, '--batch must be a whole number from 1 to 10000'],
  [{ batch: '5000' }, '--batch 5000 of --size 1024 exceeds the publish limit of 4 MiB'],
  [{ streams: '0' }, '--streams must be a whole number from 1'],
  [{ readers: '-1' }, '--readers must be a whole number from 0'],
  [{ 'read-every': '1ms' }, '--read-every must be at least 10ms'],
  [{ 'read-every': 'always' }, '--read-every: "always" is not a duration'],
  [{ retention: '7' }, '--retention: "7" is not a duration'],
  [{ retention: '0ms' }, '--retention must be at least 1ms'],
  [{ publishers: 'x' }, '--publishers must be a whole number from 0'],
  [{ memory: '64' }, '--memory must be a whole number from 128 to 10240'],
])('%o is rejected by name', (flags, reason) => {
  const parsed = parseWorkload(flags);

  expect(parsed.kind === 'reject' ? parsed.reason : parsed).toContain(reason);
});

test.each([
  ['deliver-hours', '25'],
  ['deliver-hours', ''],
  ['undelete-days', '-1'],
])('--%s %j is rejected by name', (name, text) => {
  expect(parseWorkload({ [name]: text }).reason).toContain(`--${name} must be`);
});

test.each([
  [{ handler: '1s' }, '--handler needs --push'],
  [{ push: true, 'long-poll': true }, '--long-poll has no effect with --push'],
  [{ push: true, 'push-batch': '1001' }, '--push-batch must be a whole number from 1 to 1000'],
])('rejects the push flags %j', (flags, reason) => {
  expect(parseWorkload(flags)).toEqual({ kind: 'reject', reason: expect.stringContaining(reason) });
});

test.each([
  [{ 'auto-express': 'streams' }, '--auto-express must be true, false or all, not "streams"'],
])('%j is rejected', (flags, reason) => {
  expect(parseWorkload(flags).reason).toContain(reason);
});
