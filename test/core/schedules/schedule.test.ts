/** The times of schedules, around daylight saving changes and after downtime. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { comingTimes, declared, dueOccurrence } from '../../../lib/core/schedules/schedule.ts';
import { runs } from '../../support/property-runs.ts';

const [MINUTE, DAY] = [60_000, 86_400_000];
const from = (time, timing) => declared(undefined, { timing }, new Date(time).getTime());
/** Changes of half an hour, of two hours, and at or just before midnight. */
const ZONES = [
  'Europe/Berlin',
  'America/New_York',
  'Australia/Lord_Howe',
  'Antarctica/Troll',
  'America/Santiago',
  'America/Havana',
  'America/Nuuk',
];

test.for([
  ['30 2 * * *', '03-27T12:00', '03-28T01:00 03-29T00:30'],
  ['30 2 * * *', '10-30T12:00', '10-31T00:30 11-01T01:30'],
  ['30 2 * * *', '10-31T01:10', '11-01T01:30'],
  ['15 * * * *', '03-28T00:00', '03-28T00:15 03-28T01:15'],
  ['15 * * * *', '10-31T00:00', '10-31T00:15 10-31T01:15 10-31T02:15'],
  ['*/30 2 * * *', '10-31T00:10', '10-31T00:30 10-31T01:00 10-31T01:30 11-01T01:00'],
  ['0 0 L * *', '02-01T00:00', '02-27T23:00 03-30T22:00'],
  ['@weekly', '01-01T00:00', '01-02T23:00'],
])('SC4: %s in Berlin after %s UTC runs at %s', ([cron, after, expected]) => {
  const times = comingTimes(
    from(`2027-${after}Z`, { cron, timezone: 'Europe/Berlin' }),
    expected.split(' ').length,
  );
  expect(times.map((ms) => new Date(ms).toISOString().slice(5, 16)).join(' ')).toBe(expected);
});

test.for(ZONES)('SC4: in %s, a year has 365 daily runs and a run for each minute', (timezone) => {
  const startMs = Date.parse('2027-01-01T09:00Z');
  const count = (cron) =>
    dueOccurrence(from(startMs, { cron, timezone }), startMs + 365 * DAY).missed + 1;
  expect([0, 1, 2, 23].map((hour) => count(`15 ${hour} * * *`))).toEqual([365, 365, 365, 365]);
  const times = comingTimes(from(startMs, { cron: '*/15 * * * *', timezone }), 35_040);
  expect(times.findIndex((ms, at) => ms !== startMs + (at + 1) * 15 * MINUTE)).toBe(-1);
  expect(count('* * * * *')).toBe(525_600);
});

test('SC3: counting the missed occurrences equals stepping through them', async () => {
  const timings = fc.oneof(
    fc.record({ every: fc.integer({ min: 1_000, max: DAY }) }),
    fc.record({
      cron: fc.constantFrom('*/20 * * * *', '0,30 0,2,23 * * *', '5 4 * * SUN', '*/7 0 1 * * *'),
      timezone: fc.constantFrom(...ZONES),
    }),
  );
  const starts = fc.constantFrom('2027-03-27', '2027-10-30', '2027-04-03');
  await fc.assert(
    fc.property(timings, starts, fc.nat(100), (timing, start, missed) => {
      const schedule = from(start, timing);
      const [dueMs, nextMs] = comingTimes(schedule, missed + 2).slice(-2);
      for (const nowMs of [dueMs, nextMs - 1])
        expect(dueOccurrence(schedule, nowMs)).toEqual({ dueMs, missed });
    }),
    runs(60),
  );
});

test('SC3: an instance with an earlier clock does not schedule the last occurrence again', () => {
  const dueMs = Date.parse('2027-01-01');
  const before = { timing: { every: DAY }, last: { dueMs } };
  expect(declared(before, { timing: { cron: '@daily', timezone: 'UTC' } }, dueMs - 5).dueMs).toBe(
    dueMs + DAY,
  );
});
