/** Durations that the client evaluates itself. */
import { withUnitSymbols } from '../../wire/unit-words.ts';
import { type TemporalDuration, timeText } from './time-text.ts';

/** `'1m'`, `'500ms'`, `'30 days'`, a `Temporal.Duration`, or milliseconds. A fraction of a millisecond is rounded up. */
export type Duration = string | number | TemporalDuration;

const UNITS_MS: ReadonlyMap<string | undefined, number> = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
  ['w', 604_800_000],
  ['M', 30 * 86_400_000],
  ['Y', 365 * 86_400_000],
]);

/** Months and years must be words, because `5M` is often meant as minutes. */
const LONG_UNIT_SYMBOL = /^[^P]*[0-9] ?[MY](?![A-Za-z])/;

const ISO_8601 = /^P((?:[0-9.]+[WD])*)(?:T(.+))?$/;

/** NaN unless the duration has unit names, or symbols up to weeks, as in `1 month`, `1m30s`, `1.5h`, `7D` or `PT5M`. */
export function millisecondsOf(given: Duration): number {
  const duration = timeText(given);
  // A negative fraction must not become a valid 0.
  if (typeof duration === 'number' && duration > 0) return Math.ceil(duration);
  if (typeof duration !== 'string') return duration;
  if (duration.startsWith('-P')) return -millisecondsOf(duration.slice(1));
  if (LONG_UNIT_SYMBOL.test(duration)) return Number.NaN;
  const text = withUnitSymbols(duration).replace(ISO_8601, (_, days, time = '') =>
    `${days}${time}`.toLowerCase(),
  );
  let ms = 0;
  const rest = text
    .replace(/[HD]/g, (unit) => unit.toLowerCase())
    .replace(/([0-9.]+)([a-zMY]+)/g, (_, count, unit) => {
      ms += Number(count) * (UNITS_MS.get(unit) ?? Number.NaN);
      return '';
    });
  // Without its last digits, because 1.1 * 1000 is slightly over 1100.
  return rest === '' && text !== '' ? Math.ceil(Number(ms.toPrecision(15))) : Number.NaN;
}
