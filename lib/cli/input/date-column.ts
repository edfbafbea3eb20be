/** Reads the dates of one column, in the order of `--date-order` or of its earlier rows (SPEC L35, L33). */

export const DATE_ORDERS = ['dmy', 'mdy', 'ymd'] as const;
export type DateOrder = (typeof DATE_ORDERS)[number];

type DateParts = readonly [string, string, string];

const ISO_DATE = /^\d{4}-\d\d?-\d\d?$/;
const YEAR_FIRST = /^(\d{4})([-/.])(\d\d?)[-/.](\d\d?)$/;
const SHORT_FIRST = /^(\d\d?)([-/.])(\d\d?)\2(\d\d?|\d{4})$/;
const WEEKDAY = /^(?:mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?|sun)(?:day)?\.?,? /i;
const ORDINAL_SUFFIX = /(?<=\d)(?:st|nd|rd|th)\b/i;
const MONTHS = [
  'january',
  'february',
  'march',
  'april',
  'may',
  'june',
  'july',
  'august',
  'september',
  'october',
  'november',
  'december',
];

export const REFORMAT = 'format the column as yyyy-mm-dd hh:mm';
const NO_DATE = `is not a date and time in digits, or with an English month name; ${REFORMAT}`;

/** Its message continues a sentence that starts with the cell. */
export class TimeError extends Error {}

/** The date casts doubt on the order in which earlier rows were read. */
class OrderError extends TimeError {}

export function contradictsOrder(error: unknown): boolean {
  return error instanceof OrderError || (error instanceof Error && contradictsOrder(error.cause));
}

export class DateColumn {
  readonly #given: DateOrder | undefined;
  readonly #proved = new Set<DateOrder>();
  #hasUsedProof = false;

  constructor(order?: DateOrder) {
    this.#given = order;
  }

  /** Returns the year, month and day. The caller checks that the month has such a day. */
  read(written: string): DateParts {
    const text = written.replace(/^ts:/, '').replace(WEEKDAY, '');
    const [year, month, day] = /[a-z]/i.test(text) ? this.#named(text) : this.#numeric(text);
    if (year.length === 4) return [year, month, day];
    if (this.#given === undefined) throw shortYear();
    return [`20${year}`, month, day];
  }

  #numeric(text: string): DateParts {
    const match = YEAR_FIRST.exec(text) ?? SHORT_FIRST.exec(text);
    if (match === null) throw new TimeError(NO_DATE);
    const [, first = '', separator = '', second = '', third = ''] = match;
    const parts = [first, second, third] as const;
    if (ISO_DATE.test(text)) return parts;
    if (this.#given === undefined) return arranged(parts, this.#infer(parts, separator));
    const date = arranged(parts, this.#given);
    if (isPlausible(date) && monthHasDay(date)) return date;
    throw new OrderError(`does not fit --date-order ${this.#given}; correct the date or the flag`);
  }

  /** With dots the day comes first by convention, which proves nothing about other rows. */
  #infer([first, second, third]: DateParts, separator: string): DateOrder {
    if (first.length === 4) return 'ymd';
    if (third.length !== 4) throw shortYear();
    if (separator === '.' || Number(first) === Number(second)) return 'dmy';
    if (Number(first) > 12 || Number(second) > 12) {
      const order = Number(first) > 12 ? 'dmy' : 'mdy';
      if (this.#hasUsedProof && !this.#proved.has(order))
        throw new OrderError(`contradicts the date order of earlier rows; ${REFORMAT}`);
      this.#proved.add(order);
      return order;
    }
    const [proved, ...others] = this.#proved;
    if (proved !== undefined && others.length === 0) {
      this.#hasUsedProof = true;
      return proved;
    }
    const remedy = proved
      ? `earlier rows have both orders, so no --date-order fits; ${REFORMAT}`
      : `add --date-order dmy or --date-order mdy, or ${REFORMAT}`;
    throw new TimeError(`could start with the day or with the month; ${remedy}`);
  }

  /** The name shows where the month is, so the flag only tells a two-digit year from the day. */
  #named(text: string): DateParts {
    const words = text.replace(ORDINAL_SUFFIX, '').split(/[-/., ]+/);
    const [first = '', second = '', third = ''] = words;
    const isYearFirst = first.length === 4 || (this.#given === 'ymd' && third.length < 4);
    const date = /^\d/.test(first)
      ? arranged([first, monthNumber(second), third], isYearFirst ? 'ymd' : 'dmy')
      : arranged([monthNumber(first), second, third], 'mdy');
    if (words.length === 3 && isPlausible(date)) return date;
    throw new TimeError(NO_DATE);
  }
}

function arranged([first, second, third]: DateParts, order: DateOrder): DateParts {
  if (order === 'ymd') return [first, second, third];
  return order === 'dmy' ? [third, second, first] : [third, first, second];
}

function isPlausible([year, month, day]: DateParts): boolean {
  const isWithin = (digits: string, max: number): boolean =>
    /^\d\d?$/.test(digits) && Number(digits) >= 1 && Number(digits) <= max;
  return /^(?:\d\d){1,2}$/.test(year) && isWithin(month, 12) && isWithin(day, 31);
}

function monthHasDay([year, month, day]: DateParts): boolean {
  const ms = Date.UTC(Number(year.padStart(4, '20')), Number(month) - 1, Number(day));
  return new Date(ms).getUTCDate() === Number(day);
}

/** Takes three or more letters of the name. Any other word gives 0. */
function monthNumber(word: string): string {
  const start = word.toLowerCase();
  return String(MONTHS.findIndex((name) => start.length >= 3 && name.startsWith(start)) + 1);
}

function shortYear(): TimeError {
  return new TimeError(
    `has no four-digit year; add --date-order with dmy, mdy or ymd to read its year as 20xx, or ${REFORMAT}`,
  );
}
