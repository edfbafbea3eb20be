import { expect, test } from 'vitest';
import { isTimeZone } from '../../lib/core/schedules/cron.ts';
import { decodeSchedule } from '../../lib/stores/format/stored-records.ts';

const KEY = { name: 'nightly', tag: 't' };

function storedIn(timezone: string) {
  const destination = { kind: 'queue', name: 'jobs' };
  const timing = { cron: '0 3 * * *', timezone };
  return decodeSchedule(
    JSON.stringify({ ...KEY, destination, timing, paused: false, missed: 0 }),
    KEY,
  );
}

test.for([
  ['US/Pacific-New', 'America/Los_Angeles'],
  ['Canada/East-Saskatchewan', 'America/Regina'],
  ['systemv/hst10', 'Etc/GMT+10'],
  ['SystemV/EST5EDT', 'America/New_York'],
  ['SystemV/YST9YDT', 'America/Anchorage'],
  ['−01:00', '-01:00'],
])('SC4: a schedule stored with the retired zone %s opens in %s', ([retired, timezone]) => {
  expect(isTimeZone(retired)).toBe(false);
  expect(storedIn(retired)).toMatchObject({ timing: { timezone } });
});

test('SC4: a current zone keeps its spelling, and an unknown one is damage', () => {
  expect(storedIn('US/Eastern')).toMatchObject({ timing: { timezone: 'US/Eastern' } });
  expect(storedIn('Europe/Nowhere')).toEqual({ ...KEY, isDamaged: true });
});
