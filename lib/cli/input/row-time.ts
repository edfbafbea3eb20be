/** Reads a row's delivery time. A value with no reading, or with several, is an error (SPEC L28, L29). */
import { parseDeliverAt, planDue } from '../../core/delayed/delay.ts';
import { quote } from '../../core/quote.ts';
import { instantsAt } from '../../core/schedules/cron.ts';

/** September 2001. A smaller number is in seconds, or is a spreadsheet's count of days. */
const NUMBER_MIN = 1e12;
const NUMBER = /^(?:ts:)?([-+]?\d+(?:[.,]\d+)?(?:e[-+]?\d+)?)$/i;
const TIME_OF_DAY = /[T ](\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?([AP])\.?M\.?)?(.*)$/i;
const YEAR_FIRST = /^(?:ts:)?(\d{4})[-/.](\d\d?)[-/.](\d\d?)$/;
const YEAR_LAST = /^(\d\d?)([-/.])(\d\d?)\2(\d{4})$/;
const REFORMAT = 'format the column as yyyy-mm-dd hh:mm';

export interface TimeField {
  readonly path: string;
  readonly timezone: string | undefined;
}

class TimeError extends Error {}

/** Returns RFC 3339, which the service accepts for any year. */
export function rowTime(cell: string, { path, timezone }: TimeField, nowMs: number): string {
  try {
    const ms = parseCell(cell.trim().replace(/\s+/g, ' '), timezone);
    if (planDue({ kind: 'at', ms }, nowMs).kind === 'reject')
      throw new TimeError('is over 10 years ahead; correct the year, or the unit to milliseconds');
    return new Date(ms).toISOString();
  } catch (cause) {
    if (!(cause instanceof TimeError)) throw cause;
    const where = `--deliver-at-field: ${quote(cell)} in the field "${path}"`;
    throw new Error(`${where} ${cause.message}`, { cause });
  }
}

function parseCell(text: string, timezone: string | undefined): number {
  if (text === '') throw new TimeError('is empty; fill in a time, or remove the row');
  const number = NUMBER.exec(text)?.[1];
  if (number !== undefined) return fromNumber(number);
  const written = withIsoFields(text);
  const zoned = parseDeliverAt(written);
  if (zoned.kind === 'ok') return zoned.delay.ms;
  const local = parseDeliverAt(`${written}Z`);
  if (local.kind === 'reject')
    throw new TimeError(
      'is not a valid time; check its day and hour, and write a zone as an offset such as +01:00',
    );
  if (timezone === undefined)
    throw new TimeError(
      'has no time zone; add --timezone with a name such as Europe/Berlin or UTC',
    );
  return fromWallClock(local.delay.ms, timezone);
}

function fromNumber(text: string): number {
  const ms = Number(text.replace(',', '.'));
  if (ms < NUMBER_MIN)
    throw new TimeError(
      `is too small for milliseconds since 1970; multiply seconds by 1000, or ${REFORMAT}`,
    );
  if (/e/i.test(text))
    throw new TimeError('may have been rounded; write the milliseconds with all their digits');
  return Math.ceil(ms);
}

/** Rewrites the date and the hour of a spreadsheet, and keeps any zone. */
function withIsoFields(text: string): string {
  const time = TIME_OF_DAY.exec(text);
  const date = dateFields(text.slice(0, time?.index).replace(/,$/, ''));
  if (time === null) throw new TimeError('has no time of day; add one, such as 09:00');
  const [, hour = '', minutes, half, zone] = time;
  return `${date.map(twoDigits).join('-')}T${twoDigits(hourOfDay(hour, half))}${minutes}${zone}`;
}

function twoDigits(digits: string): string {
  return digits.padStart(2, '0');
}

function hourOfDay(hour: string, half: string | undefined): string {
  if (half === undefined) return hour;
  if (Number(hour) > 12) throw new TimeError('has an hour above 12; remove its AM or PM');
  return String((Number(hour) % 12) + (/p/i.test(half) ? 12 : 0));
}

/** Year, month and day. With dots the day comes first; with slashes or hyphens that depends on the country. */
function dateFields(text: string): readonly string[] {
  const ordered = YEAR_FIRST.exec(text);
  if (ordered !== null) return ordered.slice(1);
  const [, first = '', separator, second = '', year] = YEAR_LAST.exec(text) ?? [];
  if (year === undefined)
    throw new TimeError(`is not a date and time in digits, with a four-digit year; ${REFORMAT}`);
  if (separator === '.' || Number(first) > 12) return [year, second, first];
  if (Number(second) > 12 || Number(first) === Number(second)) return [year, first, second];
  throw new TimeError(`could start with the day or with the month; ${REFORMAT}`);
}

function fromWallClock(wallMs: number, timezone: string): number {
  const [first, second] = instantsAt(timezone, wallMs);
  if (first === undefined)
    throw new TimeError(`does not exist in ${timezone}, whose clocks skip it; choose another time`);
  if (second === undefined) return first;
  throw new TimeError(
    `occurs twice in ${timezone}, whose clocks go back; append ${offsetText(wallMs - first)} for the first or ${offsetText(wallMs - second)} for the second`,
  );
}

function offsetText(aheadMs: number): string {
  return `${aheadMs < 0 ? '-' : '+'}${new Date(Math.abs(aheadMs)).toISOString().slice(11, 16)}`;
}
