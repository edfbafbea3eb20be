/** Reads a row's delivery time. A value with no reading, or with several, is an error (SPEC L28, L29). */

import { parseDeliverAt, planDue } from '../../core/delayed/delay.ts';
import { quote } from '../../core/quote.ts';
import { instantsAt } from '../../core/schedules/cron.ts';
import { type DateColumn, REFORMAT, TimeError } from './date-column.ts';

/** September 2001. A smaller number is in seconds, or is a spreadsheet's count of days. */
const NUMBER_MIN = 1e12;
/** A row may become due while its file is being prepared or sent. An earlier time is more likely a mistake. */
const PAST_MS_MAX = 3_600_000;
const NUMBER = /^(?:ts:)?([-+]?\d+(?:[.,]\d+)?(?:e[-+]?\d+)?)$/i;
const TIME_OF_DAY = /[T ](\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?([AP])\.?M\.?)?(.*)$/i;

export interface TimeField {
  readonly path: string;
  readonly timezone: string | undefined;
  readonly dates: DateColumn;
  readonly allowPast?: boolean | undefined;
}

/** Returns RFC 3339, which the service accepts for any year. */
export function rowTime(cell: string, field: TimeField, nowMs: number): string {
  try {
    const ms = parseCell(cell.trim().replace(/\s+/g, ' '), field);
    if (planDue({ kind: 'at', ms }, nowMs).kind === 'reject')
      throw new TimeError('is over 10 years ahead; correct the year, or the unit to milliseconds');
    if (ms < nowMs - PAST_MS_MAX && !field.allowPast)
      throw new TimeError(
        'is over an hour ago; correct the date, or add --allow-past to deliver such rows at once',
      );
    return new Date(ms).toISOString();
  } catch (cause) {
    if (!(cause instanceof TimeError)) throw cause;
    const where = `--deliver-at-field: ${quote(cell)} in the field "${field.path}"`;
    throw new Error(`${where} ${cause.message}`, { cause });
  }
}

function parseCell(text: string, { timezone, dates }: TimeField): number {
  if (text === '') throw new TimeError('is empty; fill in a time, or remove the row');
  const number = NUMBER.exec(text)?.[1];
  if (number !== undefined) return fromNumber(number);
  const written = withIsoFields(text, dates);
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
function withIsoFields(text: string, dates: DateColumn): string {
  const time = TIME_OF_DAY.exec(text);
  const date = dates.read(text.slice(0, time?.index).replace(/,?(?: at)?$/, ''));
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
