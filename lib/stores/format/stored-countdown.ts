/** Decodes the countdown of `delete_after`. A damaged one counts as missing, so it starts again. */
import type { Countdown } from '../../core/log/expiry.ts';

export function decodeCountdown(text: unknown): Countdown | undefined {
  try {
    const countdown = JSON.parse(String(text));
    return [countdown.sinceMs, countdown.checkMs].every(Number.isFinite) ? countdown : undefined;
  } catch {
    return undefined;
  }
}
