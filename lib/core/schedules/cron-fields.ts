/** The fields of a cron expression, and their usual spellings that the library lacks (SPEC SC1). */

export interface CronField {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The English names of the values, from `min`. */
  readonly words?: readonly string[];
  /** Completes "it takes …". */
  readonly forms: string;
}

const WEEKDAYS: readonly string[] =
  'SUNDAY MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY'.split(' ');
const MONTHS: readonly string[] =
  'JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER'.split(
    ' ',
  );
const SHORT_NAME_CHARS = 3;

export const WEEKDAY: CronField = {
  name: 'weekday',
  min: 0,
  max: 6,
  words: WEEKDAYS,
  forms: 'SUN to SAT or 0 to 7, as in MON-FRI, MON#2 for the second or FRIL for the last',
};

export const MONTH: CronField = {
  name: 'month',
  min: 1,
  max: 12,
  words: MONTHS,
  forms: 'JAN to DEC or 1 to 12, as in JAN,JUL or */3',
};

const DAY: CronField = {
  name: 'day',
  min: 1,
  max: 31,
  forms: '1 to 31, as in 1,15 or 28-31,1-3, L for the last, or 15W for the nearest weekday',
};

/** In the order of an expression with seconds. */
export const CRON_FIELDS: readonly CronField[] = [
  { name: 'second', min: 0, max: 59, forms: '0 to 59, as in 0,30 or */15' },
  { name: 'minute', min: 0, max: 59, forms: '0 to 59, as in 0,30 or */15' },
  { name: 'hour', min: 0, max: 23, forms: '0 to 23, as in 9-17 or */6' },
  DAY,
  MONTH,
  WEEKDAY,
];

/** A weekday's or month's short name, or else the number. */
export function valueText(value: number, { min, words }: CronField): string {
  return words?.[value - min]?.slice(0, SHORT_NAME_CHARS) ?? String(value);
}

/**
 * Shortens names, and splits the ranges that wrap around. This is the stored form, because every build on a table must
 * be able to run it. An expression that the library accepts stays as it is.
 */
export function respelled(text: string): string {
  const parts = text.split(' ');
  return parts
    .map((part, at) => {
      const field = CRON_FIELDS[CRON_FIELDS.length - parts.length + at];
      if (field === undefined) return part;
      return part
        .replace(/[a-z]{4,}/gi, (word) => shortName(word, field))
        .replace(/[^+,]+/g, (element) => unwrapped(element, field));
    })
    .join(' ');
}

/** Takes any start of a name, such as `Tues`, and keeps the `L` of a last weekday. */
function shortName(word: string, { words = [] }: CronField): string {
  const upper = word.toUpperCase();
  const startsName = (start: string): boolean => words.some((name) => name.startsWith(start));
  const short = upper.slice(0, SHORT_NAME_CHARS);
  if (startsName(upper)) return short;
  const isLongLast = /^.{4,}L$/.test(upper) && startsName(upper.slice(0, -1));
  return isLongLast ? `${short}L` : word;
}

function unwrapped(element: string, field: CronField): string {
  const [, first = '', last = '', stepText = ''] = /^(\w+)-(\w+)(\/\d+)?$/.exec(element) ?? [];
  const start = numberOf(first, field);
  const end = numberOf(last, field);
  const step = stepText ? Number(stepText.slice(1)) : 1;
  const size = field.max - field.min + 1;
  if (start === undefined || end === undefined || start <= end) return element;
  if (step === 0 || step > size) return element;
  // The library reads a final SUN as 7. Months differ in length, so a step cannot cross their end.
  if (last.toUpperCase() === 'SUN' || (field === DAY && step > 1)) return element;
  const restart = start + Math.ceil((field.max + 1 - start) / step) * step - size;
  const range = (from: number, to: number): string[] => {
    if (from > to) return [];
    if (from + step > to) return [valueText(from, field)];
    return [`${valueText(from, field)}-${valueText(to, field)}${stepText}`];
  };
  return [...range(start, field.max), ...range(restart, end)].join(',');
}

/** Undefined unless it is a value of the field. Sunday is also 7. */
function numberOf(text: string, field: CronField): number | undefined {
  const { min, max, words = [] } = field;
  const named = words.findIndex((name) => name.slice(0, SHORT_NAME_CHARS) === text.toUpperCase());
  const value = /^\d+$/.test(text) ? Number(text) : min + named;
  return value >= min && value <= (field === WEEKDAY ? max + 1 : max) ? value : undefined;
}
