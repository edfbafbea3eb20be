/** The spellings of a timing, its errors, and the warnings about other schedulers' readings. */
import { Cron } from 'croner';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseSchedule } from '../../../lib/core/schedules/parse-schedule.ts';
import { tryParse } from '../../../lib/core/values/field-table.ts';
import { runs } from '../../support/property-runs.ts';

const parse = (timing) => tryParse(() => parseSchedule({ queue: 'q', message: {}, ...timing }));
/** As version 0.3.0 reads a stored expression. */
const released = (cron) =>
  new Cron(cron, { utcOffset: 0, mode: '5-or-6-parts', sloppyRanges: true });
const FROM = new Date('2026-12-31T23:59:59Z');
const timesOf = (cron, count) => released(cron).nextRuns(count, FROM);
const suggestions = (reason) =>
  [...reason.matchAll(/(?:write|schedules,|" and|cron to) "(.+?)(?=")/g)].map(([, text]) => text);

function expectPlain(timing) {
  const { kind, warning } = parse(timing);
  expect({ timing, kind, warning }).toEqual({ timing, kind: 'ok' });
}

test.for([
  ['0 9 * * Monday-friday', '0 9 * * MON-FRI'],
  ['0 9 1 JANUARY,april,Sept *', '0 9 1 JAN,APR,SEP *'],
  ['0 9 * * Tues,Thursday#2,FridayL', '0 9 * * TUE,THU#2,FRIL'],
  ['0 9 * * Saturday-Sunday', '0 9 * * SAT-SUN'],
  ['0 9 1-7 * +fri-mon', '0 9 1-7 * +FRI-SAT,SUN-MON'],
  ['0 9 * * 7-2', '0 9 * * SUN-TUE'],
  ['0 9 * * 6-0', '0 9 * * SAT,SUN'],
  ['50-10/5 22-6/3 28-3 * *', '50-59/5,0-10/5 22,1-6/3 28-31,1-3 * *'],
  ['0 9 * jan-mar fri-sun,fril', '0 9 * jan-mar fri-sun,fril'],
])('SC1: %s is stored as %s', ([cron, stored]) => {
  expect(parse({ cron }).timing.cron).toBe(stored);
});

test('SC1: the released build runs a wrapped range at the values that counting onwards gives', async () => {
  const fields = fc.constantFrom(
    { size: 60, min: 0, text: (range) => `${range} 0 1 1 *`, of: (date) => date.getUTCMinutes() },
    { size: 24, min: 0, text: (range) => `0 ${range} 1 1 *`, of: (date) => date.getUTCHours() },
    { size: 12, min: 1, text: (range) => `0 0 1 ${range} *`, of: (date) => date.getUTCMonth() + 1 },
    { size: 7, min: 0, text: (range) => `0 0 * * ${range}`, of: (date) => date.getUTCDay() },
  );
  await fc.assert(
    fc.property(
      fields,
      fc.tuple(fc.nat(), fc.nat(), fc.integer({ min: 1, max: 7 })),
      ({ size, min, text, of }, [start, span, step]) => {
        const values = Array.from(
          { length: (span % size) + 1 },
          (_, n) => min + (((start % size) + n) % size),
        );
        const expected = values.filter((_, n) => n % step === 0);
        const { cron } = parse({ cron: text(`${values[0]}-${values.at(-1)}/${step}`) }).timing;
        expect(new Set(timesOf(cron, expected.length + 1).map(of))).toEqual(new Set(expected));
      },
    ),
    runs(100),
  );
});

test.for([
  ['CRON_TZ=Europe/Paris 0 9 * * *', 'set timezone to "Europe/Paris", and write "0 9 * * *"'],
  ['TZ=UTC @daily', 'set timezone to "UTC", and write "@daily"'],
  ['TZ=UTC 0 9 ? * 2', 'remove the zone from cron'],
  ['TZ=CET 0 9', 'set timezone to an IANA name'],
  ['@every 1h30m', 'set every to "1h30m"'],
  ['rate(5 minutes)', 'set every to "5m"'],
  ['@every 1ms', 'set every to an interval such as'],
  ['*/90 * * * *', 'set every instead'],
  ['at(2030-01-01T00:00:00)', 'set at instead'],
  ['0 0 9 ? * 2-6 *', 'write "0 0 9 ? * MON-FRI"'],
  ['0 0 9 ? * 6L 2027', 'write "0 0 9 ? * FRIL", which has no year and so runs every year'],
  ['0 0 9 * * 2-6 *', 'write weekdays as names'],
  ['0 0 9 ? * L', 'write "0 0 9 ? * SAT"'],
  ['cron(0 9 ? * 2#1 *)', 'write "0 9 ? * MON#1"'],
  ['0 12 * * ? *', 'write "0 12 * * ?"'],
  ['0 9 * * MON-FRI *', 'write "0 9 * * MON-FRI"'],
  ['0 9 * * 1, 3', 'write "0 9 * * 1,3"'],
  ["'0 9 * * *'", 'write "0 9 * * *"'],
  ['daily', 'write "@daily"'],
  ['@reboot', 'the short forms are @hourly'],
  ['0 24 * * *', 'the hour cannot be "24"; it takes 0 to 23'],
  ['0 0 28-3/2 * *', 'the day cannot be "28-3/2"'],
  ['0 0 0 * * Mondey', 'the weekday cannot be "Mondey"'],
  [`0 ${Array(40).fill('22-6')} * * *`, 'over 255 characters'],
])('SC1: the error for %s says: %s', ([cron, remedy]) => {
  const { field, reason } = parse({ cron });
  expect([field, reason]).toEqual(['cron', expect.stringContaining(remedy)]);
  for (const text of suggestions(reason)) expectPlain({ cron: text });
});

test.for([
  ['0 0 9 ? * 2-6', 'TUE-SAT, but Quartz', ['0 0 9 * * MON-FRI', '0 0 9 * * TUE-SAT']],
  ['0 0 9 ? * 6L', 'the last SAT, but Quartz', ['0 0 9 * * FRIL', '0 0 9 * * SATL']],
  ['0 0 9 ? * 6#3', 'SAT#3, but Quartz', ['0 0 9 * * FRI#3', '0 0 9 * * SAT#3']],
  ['0 9 ? * 2', 'TUE, but Quartz', ['0 9 * * MON', '0 9 * * TUE']],
  ['0 9 ? * 7-1', 'SUN,MON, but Quartz', ['0 9 * * SUN,SAT', '0 9 * * SUN,MON']],
  ['0 9 */1 * MON', 'all days, but crontabs', ['0 9 * * MON', '0 9 * * *']],
  ['0 9 1 * */1', 'all days, but crontabs', ['0 9 1 * *', '0 9 * * *']],
  ['0 9 */2 * 1', 'day */2 and also on MON, but crontabs', ['0 9 */2 * +MON', '0 9 1-31/2 * MON']],
  ['0 0 9 1-7 * MON', 'day 1-7 and also on MON, but Spring', ['0 0 9 1-7 * +MON', '0 9 1-7 * MON']],
  [
    '5 0 9 1 * 1',
    'day 1 and also on MON, but Spring',
    ['5 0 9 1 * +MON', '5 0 9 1 * *', '5 0 9 * * MON'],
  ],
  ['0 0 9 * * */3', 'SUN,WED,SAT, but Spring', ['0 0 9 * * SUN,MON,THU', '0 0 9 * * SUN,WED,SAT']],
])('SC4: the warning for %s says that it runs on %s', ([cron, reading, forms]) => {
  const { reason } = parse({ cron }).warning;
  expect(reason).toContain(`runs on ${reading}`);
  expect(suggestions(reason)).toEqual(forms);
});

test.for([
  ['0 9 * * 1-5 *', ['0 9 * * MON-FRI', '0 9 * * JAN-MAY *']],
  ['30 */2 * * 1,3 *', ['30 */2 * * MON,WED', '30 */2 * * JAN,MAR *']],
  ['0 9 * 6 7 *', ['0 9 * 6 SUN', '0 9 * 6 JUL *']],
])('SC4: %s may be five fields and a year', ([cron, forms]) => {
  const { code, reason } = parse({ cron }).warning;

  expect([code, suggestions(reason)]).toEqual(['timing_ambiguous', forms]);
  for (const form of forms) expectPlain({ cron: form });
  expect(timesOf(forms[1], 50)).toEqual(timesOf(cron, 50));
});

test.for([
  ['1M', ['@monthly', '1m', '30D']],
  ['P3M', ['0 0 1 */3 *', '90D']],
  ['1y', ['@yearly', '365D']],
  ['1M12h', ['732h']],
  [3_600, ['1h', '3600ms']],
])('SC4: the warning for every %s suggests %j', ([every, forms]) => {
  const { timing, warning } = parse({ every });
  expect(suggestions(warning.reason)).toEqual(forms);
  for (const form of forms) expectPlain(/[@ ]/.test(form) ? { cron: form } : { every: form });
  expect(parse({ every: forms.at(-1) }).timing).toEqual(timing);
});

test('SC1: the rarest dates are accepted', () => {
  for (let weekday = 0; weekday < 7; weekday++) expectPlain({ cron: `0 0 29 2 +${weekday}` });
});

test('SC4: ordinary timings get no warning', () => {
  const crons =
    '0 0 0 1 1 *|0 0 9 * 1-5 *|0 9 * * 8-12 *|0 30 * * 1-5 *|0 9 * * * *|@weekly|*/5 * * * *|0 9 * * 1-5|0 9 * * */2|0 9 */2 * *|30 4 1,15 * 5|0 9 * * 5L|0 0 9 * * 1-5|0 0 9 ? * MON-FRI|0 0 9 ? * FRI#3|0 0 9 1 * ?|0 9 ? * 0-4|0 9 ? * 1-7|0 0 9 1-7 * +MON';
  for (const cron of crons.split('|')) expectPlain({ cron });
  for (const every of ['1m', 'PT5M', '30D', '1w', '1500ms', 1_500, 60_000]) expectPlain({ every });
});

test('SC4: an expression of the released build is stored unchanged, and each suggestion is plain', async () => {
  const list = (...elements) =>
    fc.array(fc.constantFrom(...elements), { minLength: 1, maxLength: 2 }).map(String);
  const expressions = fc
    .tuple(
      fc.constantFrom('0 9', '0 0 9', '30 0 9'),
      fc.oneof(
        fc.constantFrom('?', '*'),
        list('*', '*/1', '*/2', '?/3', '/4', '1', '1-7', '1-31', 'L', '15W'),
      ),
      fc.constantFrom('*', '?', 'feb', '3-5'),
      list(
        ...'* ? */1 */2 1/2 7/2 0 1 7 2-6 1-7 0-7 6-2 6L 2#1 mon-sun SUN-SUN fril 0007 +1'.split(
          ' ',
        ),
      ),
    )
    .map((fields) => fields.join(' '));
  const isReleased = (cron) => {
    const fields = cron.split(' ');
    if (fields.length === 6 && fields[4] === '?') return false;
    try {
      return timesOf(cron, 1).length > 0;
    } catch {
      return false;
    }
  };
  await fc.assert(
    fc.property(expressions, (cron) => {
      const { timing, warning } = parse({ cron });
      if (isReleased(cron)) expect(timing.cron).toBe(cron);
      if (warning === undefined) return;
      const [, ...kept] = suggestions(warning.reason);
      for (const text of suggestions(warning.reason)) expectPlain({ cron: text });
      const times = new Set(kept.flatMap((text) => timesOf(text, 12)).map(Number));
      expect([...times].sort((a, b) => a - b).slice(0, 12)).toEqual(
        timesOf(timing.cron, 12).map(Number),
      );
    }),
    runs(600),
  );
});
