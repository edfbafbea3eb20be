/**
 * Parses and formats durations: `7D`, `1h30m`, `30 days`, ISO 8601, or a number of milliseconds (SPEC IN18). Each duration
 * has one canonical form. Zero is valid here; callers enforce their own minimum.
 */
import { withUnitSymbols } from '../../wire/unit-words.ts';
import { assert } from '../assert.ts';
import { describeValue, quote } from '../quote.ts';

export type ParsedDuration =
  | { readonly kind: 'ok'; readonly ms: number }
  | { readonly kind: 'reject'; readonly reason: string };

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

/** Largest first. A year is 365 days and a month 30, so that a length never depends on its start. */
const UNITS_MS: ReadonlyMap<string, number> = new Map([
  ['Y', 365 * DAY_MS],
  ['M', 30 * DAY_MS],
  ['D', DAY_MS],
  ['h', HOUR_MS],
  ['m', MINUTE_MS],
  ['s', SECOND_MS],
  ['ms', 1],
]);

/** Other spellings of units. `M` and `m` always differ. */
const ALIASES = new Map([
  ['y', 'Y'],
  ['d', 'D'],
  ['H', 'h'],
]);
const INPUT_UNITS_MS = new Map([...UNITS_MS, ['w', 7 * DAY_MS]]);

const PART = /([0-9]+)(?:\.([0-9]+))?([A-Za-z]+)/gy;
const ISO_8601 = /^P((?:[0-9.]+[YMWD])*)(?:T((?:[0-9.]+[HMS])+))?$/;
/** Bounds the exact arithmetic. Leading zeros are not counted. */
const CHARS_MAX = 1_024;

const ACCEPTED =
  'use numbers with the units Y M w D h m s ms, largest first, such as "7D", "1h30m" or "500ms"';

/** Rejects a string without a unit, other than "0", because "10" is ambiguous. */
export function parseDuration(value: string | number): ParsedDuration {
  return typeof value === 'number' ? fromNumber(value) : fromText(value);
}

/** The largest unit that divides the length exactly: 24 hours are `1D`, 25 are `25h`. */
export function formatDuration(ms: number): string {
  assert(
    Number.isSafeInteger(ms) && ms >= 0,
    () => `a duration must be an integer from 0 to 2^53 - 1, not ${ms}`,
  );

  for (const [unit, unitMs] of UNITS_MS) {
    if (ms > 0 && ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  }
  return '0ms';
}

function fromNumber(ms: number): ParsedDuration {
  if (!Number.isInteger(ms) || ms < 0) return notDuration(describeValue(ms));
  if (ms > Number.MAX_SAFE_INTEGER) return tooLong(`${ms}`);

  // Normalizes -0, which JSON allows.
  return { kind: 'ok', ms: Math.abs(ms) };
}

/** Rewrites units that are accepted in another letter case, such as `7d` to `7D`. */
export function withCanonicalUnits(text: string): string {
  return ISO_8601.test(text) ? text : text.replace(/[ydH]/g, (unit) => ALIASES.get(unit) ?? unit);
}

function fromText(text: string): ParsedDuration {
  const trimmed = text.replace(/^0+(?=[0-9])/, '');
  const ms =
    trimmed.length > CHARS_MAX
      ? undefined
      : sumParts(fromIso(withCanonicalUnits(withUnitSymbols(trimmed))));
  if (ms === undefined) return notDuration(quote(text));
  return ms > Number.MAX_SAFE_INTEGER ? tooLong(quote(text)) : { kind: 'ok', ms: Number(ms) };
}

function fromIso(text: string): string {
  const [, date, time = ''] = ISO_8601.exec(text) ?? [];
  return date === undefined ? text : date.replace('W', 'w') + time.toLowerCase();
}

/** Units must descend, so that `1h30M` is an error rather than thirty months. */
function sumParts(text: string): bigint | undefined {
  let [total, length, previousMs] = [0n, 0, Number.POSITIVE_INFINITY];
  for (const [part, whole, fraction = '', unit = ''] of text.matchAll(PART)) {
    const unitMs = INPUT_UNITS_MS.get(unit);
    if (unitMs === undefined || unitMs >= previousMs) return undefined;
    const scaled = BigInt(`${whole}${fraction}`) * BigInt(unitMs);
    const scale = 10n ** BigInt(fraction.length);
    if (scaled % scale !== 0n) return undefined;
    total += scaled / scale;
    length += part.length;
    previousMs = unitMs;
  }
  return length > 0 && length === text.length ? total : undefined;
}

/** Describes a duration as it was sent, with the unit of a bare number. */
export function describeDuration(value: string | number): string {
  return typeof value === 'number' ? `${value} milliseconds` : quote(value);
}

function notDuration(shown: string): ParsedDuration {
  return { kind: 'reject', reason: `${shown} is not a duration: ${ACCEPTED}` };
}

function tooLong(shown: string): ParsedDuration {
  return {
    kind: 'reject',
    reason: `${shown} is longer than 2^53 - 1 milliseconds: use a shorter one`,
  };
}
