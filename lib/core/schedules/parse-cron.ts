/** Accepts a cron expression, or says how to write it (SPEC SC1). */

import { asFields } from '../../wire/fields.ts';
import { withUnitSymbols } from '../../wire/unit-words.ts';
import { rethrowLoadFailure } from '../load-failure.ts';
import { quote } from '../quote.ts';
import { parseDuration } from '../values/duration.ts';
import { invalidSetting } from '../values/field-table.ts';
import { hasDates, isTimeZone } from './cron.ts';
import { dialectDifference, quartzWeekdays } from './cron-dialects.ts';
import { CRON_FIELDS, respelled } from './cron-fields.ts';

export const CRON_CHARS_MAX = 255;
const FIELD_COUNT =
  'it needs five fields (minute, hour, day, month, weekday), or six with the second first';
const NICKNAMES = '@hourly, @daily, @weekly, @monthly and @yearly';

/** Takes fields that are separated by single spaces, and returns the form to store. Throws FieldError. */
export function parseCron(text: string): string {
  const problem = problemOf(text);
  if (problem === undefined) return respelled(text);
  throw invalidSetting(
    'cron',
    `${quote(text)} is not an expression such as "30 2 * * MON-FRI": ${remedyOf(text) ?? problem}`,
  );
}

function problemOf(text: string): string | undefined {
  const fields = text.split(' ');
  if (endsWithYear(fields))
    return 'it ends with a year; remove that field, and write weekdays as names, such as MON-FRI, because schedulers number them differently';
  const isNickname = text.startsWith('@');
  if (!isNickname && (fields.length < 5 || fields.length > 6)) return FIELD_COUNT;
  const stored = respelled(text);
  try {
    if (!hasDates(stored)) return 'no date matches it';
  } catch (error) {
    rethrowLoadFailure(error);
    return isNickname ? `the short forms are ${NICKNAMES}` : fieldProblem(fields, error);
  }
  if (stored.length <= CRON_CHARS_MAX) return undefined;
  return `it has over ${CRON_CHARS_MAX} characters once its wrapped ranges are split; use fewer`;
}

/** The library would read the minutes of EventBridge's six fields as seconds. */
function endsWithYear(fields: readonly string[]): boolean {
  const [, , day, , weekday = ''] = fields;
  const last = fields.at(-1) ?? '';
  if (/^[12]\d{3}/.test(last)) return fields.length === 6 || fields.length === 7;
  if (fields.length === 7) return /^[*?]$/.test(last);
  const isNamed = last === '*' && /sun|mon|tue|wed|thu|fri|sat/i.test(weekday);
  return fields.length === 6 && (day === '?' || weekday === '?' || isNamed);
}

function fieldProblem(fields: readonly string[], error: unknown): string {
  const { field: libraryName } = asFields(error);
  const at = CRON_FIELDS.findIndex(
    ({ name }) => name === String(libraryName).replace('dayOfWeek', 'weekday'),
  );
  const field = CRON_FIELDS[at];
  const value = fields.at(at - CRON_FIELDS.length);
  if (field === undefined || value === undefined) return FIELD_COUNT;
  const isLongStep = Number(/\/(\d+)$/.exec(value)?.[1]) > field.max;
  return `the ${field.name} cannot be ${quote(value)}; it takes ${field.forms}${isLongStep ? '. For a longer interval, set every instead of cron' : ''}`;
}

/** Recognizes the notations of other schedulers. */
function remedyOf(text: string): string | undefined {
  const [, zone, rest = ''] = /^(?:CRON_)?TZ=(\S*) ?(.*)$/i.exec(text) ?? [];
  if (zone !== undefined) {
    const name = isTimeZone(zone) ? quote(zone) : 'an IANA name such as "Europe/Berlin"';
    return `set timezone to ${name}, and ${correction(rest) ?? 'remove the zone from cron'}`;
  }
  if (/^at\(/i.test(text))
    return 'set at instead of cron, to a time such as "2030-01-31T09:00:00Z"';
  const interval = /^(?:@?every\b|rate\() ?(.*?)\)?$/i.exec(text)?.[1];
  if (interval !== undefined) return `set every ${intervalAdvice(interval)} instead of cron`;
  return correction(text);
}

function intervalAdvice(text: string): string {
  const short = withUnitSymbols(text);
  const parsed = parseDuration(short);
  const isPlain = parsed.kind === 'ok' && parsed.ms >= 1_000 && !/[MYy]/.test(short);
  return isPlain ? `to ${quote(short)}` : 'to an interval such as "5m"';
}

/** Only gives an expression that is accepted without a warning. */
function correction(text: string): string | undefined {
  const bare = text
    .replace(/^cron\( ?(.*?) ?\)$/i, '$1')
    .replace(/^(['"])(.*)\1$/, '$2')
    .replace(/^(?=[a-z]+$)/i, '@')
    .replace(/ ?, ?/g, ',');
  const fields = bare.split(' ');
  const year = endsWithYear(fields) ? fields.pop() : undefined;
  const weekday = fields.pop() ?? '';
  const names = ((year || /^L$/i.test(weekday)) && quartzWeekdays(weekday)) || weekday;
  const isRenamed = names !== weekday;
  // Only Quartz's own notation shows that its numbers are meant.
  if (isRenamed && fields.at(-2) !== '?') return undefined;
  const corrected = [...fields, names].join(' ');
  if (problemOf(corrected) !== undefined || dialectDifference(corrected) !== undefined)
    return undefined;
  const notes = [
    year && (/^[*?]$/.test(year) ? 'has no year' : 'has no year and so runs every year'),
    isRenamed && 'names the weekdays as Quartz and EventBridge read them, with Sunday as 1',
  ].filter(Boolean);
  return `write "${corrected}"${notes.length > 0 ? `, which ${notes.join(', and ')}` : ''}`;
}
