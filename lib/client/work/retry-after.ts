/** Turns the header `Retry-After` into the delay of a nack (SPEC LR31). */
import { NACK_DELAY_MS_MAX } from '../../wire/request-limits.ts';
import { wallMs } from '../shared/timer.ts';

/** Other options pass unchanged. As everywhere, the API's spelling is accepted too. */
interface DelayOptions {
  readonly retryAfter?: unknown;
  readonly retry_after?: unknown;
  readonly terminal?: boolean | undefined;
}

/** Ends the warning for an unreadable `delay`, which is often that header. */
export const RETRY_AFTER_ADVICE = 'to pass the header Retry-After, use the option retryAfter';

/** Some APIs send a fraction, although RFC 9110 has none. */
const SECONDS = /^\d+(?:\.\d+)?$/;

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
const MONTH = `(?<month>${MONTHS.join('|')})`;
const TIME = String.raw`(?<hour>[01]\d|2[0-3]):(?<minute>[0-5]\d):(?<second>[0-5]\d|60)`;

/** The forms of RFC 9110, section 5.6.7. `Date.parse` would read the last as local time, and accepts much that is no date. */
const HTTP_DATES = [
  // Sun, 06 Nov 1994 08:49:37 GMT
  String.raw`[A-Z][a-z]{2}, (?<day>\d\d?) ${MONTH} (?<year>\d{4}) ${TIME} GMT`,
  // Sunday, 06-Nov-94 08:49:37 GMT
  String.raw`[A-Z][a-z]+day, (?<day>\d\d)-${MONTH}-(?<year>\d\d) ${TIME} GMT`,
  // Sun Nov  6 08:49:37 1994
  String.raw`[A-Z][a-z]{2} ${MONTH} +(?<day>\d\d?) ${TIME} (?<year>\d{4})`,
].map((form) => new RegExp(`^${form}$`));

/** Replaces `retryAfter` by the `delay` that it asks for. If it is of no use, the given `delay` stays. */
export function withRetryAfter<Options extends DelayOptions>(
  options: Options,
  nowMs: number = wallMs(),
): Omit<Options, 'retryAfter' | 'retry_after'> {
  if (!Object.hasOwn(options, 'retryAfter') && !Object.hasOwn(options, 'retry_after'))
    return options;
  const { retryAfter, retry_after, ...others } = options;
  // Whole seconds let the failures of one response share a nack.
  const delay = Math.ceil(secondsOf(retryAfter ?? retry_after, nowMs)) * 1_000;
  const isUsable = delay > 0 && delay <= NACK_DELAY_MS_MAX && !options.terminal;
  return isUsable ? { ...others, delay } : others;
}

/** NaN if the header is missing or unreadable. */
function secondsOf(header: unknown, nowMs: number): number {
  if (typeof header === 'number') return header;
  if (typeof header !== 'string') return Number.NaN;
  const text = header.trim();
  return SECONDS.test(text) ? Number(text) : (epochMsOf(text, nowMs) - nowMs) / 1_000;
}

// biome-ignore-start lint/style/noRestrictedGlobals: these use the calendar, and read no clock.
function epochMsOf(text: string, nowMs: number): number {
  const parts = HTTP_DATES.map((form) => form.exec(text)?.groups).find(Boolean);
  if (parts === undefined) return Number.NaN;
  const { year = '', month = '', day, hour, minute, second } = parts;
  const dayMs = Date.UTC(fullYearOf(year, nowMs), MONTHS.indexOf(month), Number(day));
  // 31 April would become 1 May.
  if (new Date(dayMs).getUTCDate() !== Number(day)) return Number.NaN;
  return dayMs + ((Number(hour) * 60 + Number(minute)) * 60 + Number(second)) * 1_000;
}

/** Two digits mean the nearest year that ends in them. */
function fullYearOf(digits: string, nowMs: number): number {
  const year = Number(digits);
  if (digits.length > 2) return year;
  return year + 100 * Math.round((new Date(nowMs).getUTCFullYear() - year) / 100);
}
// biome-ignore-end lint/style/noRestrictedGlobals: see above.
