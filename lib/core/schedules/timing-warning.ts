/** Warns about a timing that means something else to other schedulers (SPEC SC4). */

import { quote } from '../quote.ts';
import { isRoundOnlyAsSeconds } from '../values/bare-durations.ts';
import { formatDuration } from '../values/duration.ts';
import { DAY_MS } from './cron.ts';
import { dialectDifference } from './cron-dialects.ts';
import type { TimingWarning } from './schedule.ts';

const MONTH_MS = 30 * DAY_MS;
const YEAR_MS = 365 * DAY_MS;

export function cronWarning(text: string): TimingWarning | undefined {
  const difference = dialectDifference(text);
  if (difference === undefined) return undefined;
  return { code: 'timing_ambiguous', field: 'cron', reason: `${quote(text)} ${difference}` };
}

/** `written` is the value that was parsed as `ms`. */
export function intervalWarning(written: unknown, ms: number): TimingWarning | undefined {
  if (typeof written === 'number') return secondsWarning(ms);
  const text = String(written);
  // After the T of ISO 8601, M means minutes.
  if (!/^[^T]*[MYy]/.test(text)) return undefined;
  const exact = ms % DAY_MS === 0 ? `${ms / DAY_MS}D` : formatDuration(ms);
  const minutes = /^\d+M$/.test(text) ? `; for minutes, write "${text.toLowerCase()}"` : '';
  return {
    code: 'timing_ambiguous',
    field: 'every',
    reason: `${quote(text)} does not follow the calendar, because a month counts as 30 days and a year as 365; to follow it, set cron ${calendarAdvice(ms)} instead${minutes}; to keep Varve's reading, write "${exact}"`,
  };
}

function calendarAdvice(ms: number): string {
  const months = ms === YEAR_MS ? 12 : ms / MONTH_MS;
  if (months === 12) return 'to "@yearly"';
  if ([2, 3, 4, 6].includes(months)) return `to "0 0 1 */${months} *"`;
  return months === 1 ? 'to "@monthly"' : 'to an expression such as "@monthly"';
}

function secondsWarning(ms: number): TimingWarning | undefined {
  if (!isRoundOnlyAsSeconds(ms) || ms * 1_000 >= MONTH_MS) return undefined;
  return {
    code: 'duration_in_milliseconds',
    field: 'every',
    reason: `${ms} means milliseconds; for seconds, write "${formatDuration(ms * 1_000)}"; to keep Varve's reading, write "${ms}ms"`,
  };
}
