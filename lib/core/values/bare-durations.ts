/** Recognizes a duration that is a number of milliseconds, but was probably meant as seconds (SPEC IN27). */
import type { DurationShape } from './field-table.ts';

const DAY_SECONDS = 86_400;

export function looksLikeSeconds(
  value: number,
  { max, plausibleMs }: Pick<DurationShape, 'max' | 'plausibleMs'>,
): boolean {
  if (!Number.isInteger(value) || value < 1) return false;
  if (value < plausibleMs) return true;
  return isRoundOnlyAsSeconds(value) && value * 1_000 <= (max ?? Number.MAX_SAFE_INTEGER);
}

/** Such as 3600 and 2592000, but neither 1500 nor 86400000. */
export function isRoundOnlyAsSeconds(value: number): boolean {
  const isMinutes = value % 60 === 0 && value % 500 !== 0;
  const isDays = value % DAY_SECONDS === 0 && value % 60_000 !== 0;
  return isMinutes || isDays;
}
