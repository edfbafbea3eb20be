/** The days that other schedulers take a cron expression to mean (SPEC SC4). */
import type { CronPattern } from 'croner';
import { rethrowLoadFailure } from '../load-failure.ts';
import { cronPattern, hasDates } from './cron.ts';
import { MONTH, respelled, valueText, WEEKDAY } from './cron-fields.ts';

/** A field that covers all its values is `*`, so that equal readings have equal members. */
interface Days {
  readonly day: string;
  /** As names. */
  readonly weekday: string;
  /** Whether both fields are restricted, and one match suffices. */
  readonly isEither: boolean;
}

interface Written {
  /** The fields before the day. */
  readonly time: readonly string[];
  readonly day: string;
  readonly month: string;
  readonly weekday: string;
}

interface Dialect {
  readonly name: string;
  /** Undefined if the expression is not in this dialect. */
  read(written: Written): Days | undefined;
}

const DIALECTS: readonly Dialect[] = [
  {
    name: 'Quartz and EventBridge, which count Sunday as 1,',
    read({ day, weekday }) {
      const names = day === '?' ? quartzWeekdays(weekday) : undefined;
      return names === undefined ? undefined : daysOf(day, names, false);
    },
  },
  {
    name: 'crontabs, which require both fields if one starts with *,',
    read({ time, day, weekday }) {
      const hasStar = day.startsWith('*') || weekday.startsWith('*');
      return time.length === 2 && hasStar ? daysOf(day, weekday, false) : undefined;
    },
  },
  {
    name: 'Spring expressions',
    // Both fields must match, and the week of a step runs from Monday to Sunday.
    read: ({ time, day, weekday }) =>
      time.length === 3
        ? daysOf(
            day,
            weekday.replace(/(?<=^|,)(?:\*|([1-6]))\//g, (_, from = 1) => `${from}-7/`),
            false,
          )
        : undefined,
  },
];

/** What follows a weekday for each bit of the library's flags. */
const WEEK_SUFFIXES: readonly string[] = ['#1', '#2', '#3', '#4', '#5', 'L'];
const EVERY_WEEK = 2 ** WEEK_SUFFIXES.length - 1;

/** Takes an accepted expression as it was written, because its stored form has lost the numbers of a wrapped range. */
export function dialectDifference(text: string): string | undefined {
  const fields = text.split(' ');
  const asYear = yearDifference(fields);
  if (asYear !== undefined) return asYear;
  const [day = '*', month = '*', weekday = '*'] = fields.length < 5 ? [] : fields.slice(-3);
  // No other scheduler has the + that requires both fields.
  if (/^[*?]$|^\+/.test(weekday) || (day === '*' && !weekday.includes('/'))) return undefined;
  const written = { time: fields.slice(0, -3), day, month, weekday };
  const { starDOM, starDOW } = cronPattern(respelled(text));
  const own = daysOf(day, weekday, !starDOM && !starDOW);
  for (const { name, read } of DIALECTS) {
    const other = read(written);
    if (other === undefined || describe(other) === describe(own)) continue;
    if (!spellings(written, other).every(hasDates)) continue;
    return `runs on ${describe(own)}, but ${name} mean ${describe(other)}; for that, ${advice(written, other)}; to keep Varve's reading, ${advice(written, own)}`;
  }
  return undefined;
}

/** Six fields that run every hour in some months are more likely a daily time on some weekdays, and a year. */
function yearDifference(fields: readonly string[]): string | undefined {
  const [, , hour, , month = '', last] = fields;
  if (fields.length !== 6 || hour !== '*' || last !== '*' || !/^\d[\d,/-]*$/.test(month))
    return undefined;
  const start = fields.slice(0, 4).join(' ');
  const weekdays = weekdaysAfter(start, month);
  if (weekdays === undefined) return undefined;
  const months = month.replace(/(?<![/\d])\d+/g, (value) => valueText(Number(value), MONTH));
  return `starts with the second, so it runs every hour in ${months}, but as five fields and a year it means the weekdays ${weekdays}; for that, write "${start} ${weekdays}"; to keep Varve's reading, write "${start} ${months} *"`;
}

/** The names of the weekdays. Undefined if the five fields are not an expression. */
function weekdaysAfter(start: string, weekday: string): string | undefined {
  try {
    return weekdayNames(cronPattern(respelled(`${start} ${weekday}`)));
  } catch (error) {
    rethrowLoadFailure(error);
    return undefined;
  }
}

/** The names of a field's weekdays if Sunday is 1. Undefined if the field is invalid there, as with a 0. */
export function quartzWeekdays(weekday: string): string | undefined {
  if (weekday.toUpperCase() === 'L') return 'SAT';
  if (!/(?<![#/\d])\d/.test(weekday)) return weekday;
  try {
    return weekdayNames(cronPattern(`0 0 * * ${weekday}`, { alternativeWeekdays: true }));
  } catch (error) {
    rethrowLoadFailure(error);
    return undefined;
  }
}

function daysOf(day: string, weekday: string, isEither: boolean): Days {
  const pattern = cronPattern(respelled(`0 0 ${day} * ${weekday}`));
  const days = { day: pattern.day.every(Boolean) ? '*' : day, weekday: weekdayNames(pattern) };
  if (days.day !== '*' && days.weekday !== '*') return { ...days, isEither };
  return { ...(isEither ? { day: '*', weekday: '*' } : days), isEither: false };
}

function weekdayNames({ dayOfWeek }: CronPattern): string {
  const isWeekly = (value: number): boolean => dayOfWeek[value] === EVERY_WEEK;
  if (dayOfWeek.every((_, value) => isWeekly(value))) return '*';
  return dayOfWeek
    .flatMap((weeks, value) => {
      const name = valueText(value, WEEKDAY);
      if (!isWeekly(value))
        return WEEK_SUFFIXES.flatMap((suffix, bit) => (weeks & (1 << bit) ? name + suffix : []));
      return isWeekly(value - 1) && isWeekly(value + 1) ? '-' : name;
    })
    .join(',')
    .replace(/,(?:-,)+/g, '-');
}

function describe({ day, weekday, isEither }: Days): string {
  const names = weekday.replace(/(\w{3})L/g, 'the last $1');
  if (day === '*') return weekday === '*' ? 'all days' : names;
  if (weekday === '*') return `day ${day}`;
  return isEither ? `day ${day} and also on ${names}` : `day ${day} only if it is ${names}`;
}

function advice(written: Written, days: Days): string {
  const texts = spellings(written, days).map((text) => `"${text}"`);
  return `${texts.length === 1 ? 'write' : 'set two schedules,'} ${texts.join(' and ')}`;
}

/** The expressions that together run on these days, and that no dialect reads differently. */
function spellings({ time, month }: Written, { day, weekday, isEither }: Days): string[] {
  const text = (start: readonly string[], days: string, weekdays: string): string =>
    respelled([...start, days, month, weekdays].join(' '));
  if (!isEither) return [text(time, day, day === '*' || weekday === '*' ? weekday : `+${weekday}`)];
  if (time.length === 3 && Number(time[0]) !== 0)
    return [text(time, day, '*'), text(time, '*', weekday)];
  return [text(time.slice(-2), day.replace(/^[*?]/, '1-31'), weekday)];
}
