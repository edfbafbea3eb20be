/**
 * The times of a cron expression in a time zone (SPEC SC4). The library parses the expression and finds its days on the
 * wall clock. Times are listed by day, so that counting those of a long downtime does not take a step for each.
 */
// biome-ignore-all lint/style/noRestrictedGlobals: converts given times without reading the clock.
import { Cron, CronPattern } from 'croner';
import { LRUCache } from 'lru-cache';

export const DAY_MS = 86_400_000;
const OPTIONS = { utcOffset: 0, mode: '5-or-6-parts', sloppyRanges: true } as const;
/** The library searches for 400 years, or until 9999. Its last 28 years hold every calendar, so a vain search is short. */
const LAST_CYCLE_MS = Date.UTC(9972, 0, 1);

interface Expression {
  readonly calendar: Cron;
  /** Ascending ms after midnight. */
  readonly times: readonly number[];
  /** It runs in both passes through an hour that the clock repeats. */
  readonly isFrequent: boolean;
}

const expressions = new LRUCache<string, Expression>({ max: 50, memoMethod: compile });

function compile(text: string): Expression {
  const { hour, minute, second } = cronPattern(text);
  const values = (flags: number[], unitMs: number) =>
    flags.flatMap((isSet, value) => (isSet ? value * unitMs : []));
  const [hours, minutes] = [values(hour, 3_600_000), values(minute, 60_000)];
  const inHour = minutes.flatMap((m) => values(second, 1_000).map((s) => m + s));
  return {
    calendar: new Cron(text, OPTIONS),
    times: hours.flatMap((h) => inHour.map((ms) => h + ms)),
    isFrequent:
      hours.length === 24 || minutes.length === 60 || !!text.split(' ').at(-5)?.startsWith('*'),
  };
}

/** Throws the library's error, whose `field` names the mistake. */
export function cronPattern(text: string, { alternativeWeekdays = false } = {}): CronPattern {
  return new CronPattern(text, undefined, { ...OPTIONS, alternativeWeekdays });
}

/** Throws as {@link cronPattern} does. */
export function hasDates(text: string): boolean {
  return !cronDays(text, 'UTC', LAST_CYCLE_MS).next().done;
}

/** Refuses abbreviations, which are ambiguous: EST is not the time of New York in summer. */
export function isTimeZone(name: string): boolean {
  try {
    return !!wallClockAt(name, 0) && /^(?:UTC|GMT|.{4,})$/i.test(name);
  } catch {
    return false;
  }
}

/** Unlike `toZonedDateTimeISO`, the constructor does not take a whole timestamp for a zone. */
function wallClockAt(zone: string, ms: number): Temporal.ZonedDateTime {
  const { epochNanoseconds } = Temporal.Instant.fromEpochMilliseconds(ms);
  return new Temporal.ZonedDateTime(epochNanoseconds, zone);
}

function offsetOf({ offsetNanoseconds }: Temporal.ZonedDateTime): number {
  return offsetNanoseconds / 1e6;
}

/** When the zone's clocks show a time, in ascending order: never if they skip it, and twice if they repeat it. */
export function instantsAt(zone: string, wallMs: number): readonly number[] {
  const wall = wallClockAt('UTC', wallMs).toPlainDateTime();
  const instants = (['earlier', 'later'] as const)
    .map((disambiguation) => wall.toZonedDateTime(zone, { disambiguation }))
    .filter((time) => wall.equals(time))
    .map(({ epochMilliseconds }) => epochMilliseconds);
  return [...new Set(instants)];
}

export interface CronDay {
  readonly baseMs: number;
  /** Ascending, and relative to `baseMs`. */
  readonly times: readonly number[];
}

/** The matching days, from the one that contains `fromMs`. */
export function* cronDays(text: string, zone: string, fromMs: number): Generator<CronDay> {
  const expression = expressions.memo(text);
  const midnight = (ms: number) => ms - (ms % DAY_MS);
  for (let day = midnight(fromMs + offsetOf(wallClockAt(zone, fromMs))); ; day += DAY_MS) {
    const match = expression.calendar.nextRun(new Date(day - 1_000));
    if (match === null) return;
    day = midnight(match.getTime());
    yield timesOn(day, expression, zone);
  }
}

/** `day` is its midnight on the wall clock. A time that the clock skips falls on the moment of the change. */
function timesOn(day: number, { times, isFrequent }: Expression, zone: string): CronDay {
  const earlier = wallClockAt(zone, day - DAY_MS);
  const change = earlier.getTimeZoneTransition('next');
  const before = offsetOf(earlier);
  if (change === null || change.epochMilliseconds > day + 2 * DAY_MS)
    return { baseMs: day - before, times };
  const [changeMs, after] = [change.epochMilliseconds, offsetOf(change)];
  const instants = times.flatMap((time) => {
    const [first, second] = [day + time - before, day + time - after];
    if (first < changeMs) return isFrequent && second >= changeMs ? [first, second] : first;
    if (second >= changeMs) return second;
    return isFrequent ? [] : changeMs;
  });
  return { baseMs: 0, times: [...new Set(instants)].sort((a, b) => a - b) };
}
