/**
 * Parses epoch milliseconds, RFC 3339 and its unambiguous variants into integer milliseconds, negative before 1970
 * (SPEC IN17). Never reads a clock.
 */
import { quote } from '../quote.ts';

export type ParsedInstant =
  | { readonly kind: 'ok'; readonly ms: number }
  | { readonly kind: 'reject'; readonly reason: string };

/**
 * 1990-01-01T00:00:00Z. A smaller integer is almost certainly in seconds (up to the year 21970), and reading it as
 * milliseconds would silently start at the first message (SPEC O8).
 */
export const EARLIEST_INTEGER_MS = 631_152_000_000;

/** Excludes leap seconds, which epoch time cannot represent. */
const RFC_3339 =
  /^\d{4}-\d{2}-\d{2}[Tt](?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:\.\d+)?(?:[Zz]|[+-](?:[01]\d|2[0-3]):[0-5]\d)$/;

const DATE_TIME =
  /^(\d{4})-(\d{2})-(\d{2})(?:[Tt ]([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(?:[.,](\d+))?)?(.*))?$/s;
/** An unescaped plus in a query arrives as a space. The suffixes of RFC 9557 add nothing to the offset. */
const ZONE = /^(?:[Zz]| UTC| ?([-+ ])([01]\d|2[0-3])(?::?([0-5]\d))?)(?:\[[^[\]]+\])*$/;

const ACCEPTED =
  'use milliseconds since 1970 such as 1795946400000, or RFC 3339 such as 2026-11-29T10:00:00Z';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

/** A date without a time is midnight UTC, unless `requireZone` is set. */
export function parseInstant(input: string, { requireZone = false } = {}): ParsedInstant {
  const text = input.replace(/^ts:/, '');
  if (/^[0-9]+$/.test(text)) return fromInteger(text);
  const match = DATE_TIME.exec(text);
  return match === null ? notTime(text) : fromDateTime(match, requireZone ? '' : 'Z');
}

export function isRfc3339(text: string): boolean {
  return RFC_3339.test(text) && parseInstant(text).kind === 'ok';
}

function fromInteger(digits: string): ParsedInstant {
  const ms = Number(digits);
  if (ms > Number.MAX_SAFE_INTEGER)
    return reject(`${quote(digits)} is beyond 2^53 - 1: ${ACCEPTED}`);
  if (ms < EARLIEST_INTEGER_MS) {
    return reject(
      `${quote(digits)} is before 1990 in milliseconds, as if given in seconds: ` +
        'send milliseconds, or RFC 3339 for earlier times',
    );
  }
  return { kind: 'ok', ms };
}

function fromDateTime(match: RegExpExecArray, dateZone: string): ParsedInstant {
  const [text] = match;
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = match
    .slice(1, 7)
    .map((digits) => Number(digits ?? 0));
  const [fraction = '', zone = dateZone] = match.slice(7);
  const dateMs = midnightMs(year, month, day);
  if (dateMs === undefined) {
    return reject(`${quote(text)} is not a valid calendar date: ${ACCEPTED}`);
  }
  if (zone === '') return reject(`${quote(text)} is missing a time zone: ${ACCEPTED}`);
  const aheadMs = zoneMs(zone);
  if (aheadMs === undefined) return notTime(text);
  const timeMs = hour * HOUR_MS + minute * MINUTE_MS + second * 1_000 + fractionMs(fraction);
  return { kind: 'ok', ms: dateMs + timeMs - aheadMs };
}

/** Rounds up: a timestamp is at or after 0.4969 s exactly when it is at or after 0.497 s (SPEC O8). */
function fractionMs(digits: string): number {
  return Number(digits.slice(0, 3).padEnd(3, '0')) + (/[1-9]/.test(digits.slice(3)) ? 1 : 0);
}

/** How far a zone's clocks are ahead of UTC: `+01:00` is 3 600 000. */
function zoneMs(zone: string): number | undefined {
  const [match, sign, hours = 0, minutes = 0] = ZONE.exec(zone) ?? [];
  if (match === undefined) return undefined;
  const aheadMs = Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS;
  return sign === '-' ? -aheadMs : aheadMs;
}

/** In UTC. Undefined if the calendar has no such day. */
function midnightMs(year: number, month: number, day: number): number | undefined {
  try {
    return new Temporal.PlainDate(year, month, day).toZonedDateTime('UTC').epochMilliseconds;
  } catch {
    return undefined;
  }
}

function notTime(text: string): ParsedInstant {
  return reject(`${quote(text)} is not a time: ${ACCEPTED}`);
}

function reject(reason: string): ParsedInstant {
  return { kind: 'reject', reason };
}
