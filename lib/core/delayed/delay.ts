/**
 * Parses publish delays. An invalid delay is rejected rather than ignored, so no message is delivered early (SPEC L2,
 * L3).
 */

import { exactNumber } from '../exact-number.ts';
import { RawNumber } from '../filter/raw-json.ts';
import { describeValue } from '../quote.ts';
import { parseInstant } from '../values/instant.ts';

/** 10 years. A longer delay is probably a mistake. */
export const DELAY_MS_MAX = 315_360_000_000;

export const DELAY_HEADER = 'x-delay';

/** Relative to the message's arrival, or an absolute time. */
export type RequestedDelay =
  { readonly kind: 'after'; readonly ms: number } | { readonly kind: 'at'; readonly ms: number };

export type ParsedDelay =
  | { readonly kind: 'ok'; readonly delay: RequestedDelay }
  | { readonly kind: 'reject'; readonly reason: string };

const DIGITS = /^[0-9]{1,16}$/;

const INVALID_DELAY = `the delay must be an integer number of ms, at most ${DELAY_MS_MAX} (10 years)`;

/** Takes a `parseRawJson` value. Accepts digit strings, because some clients send only string headers. */
export function parseDelayHeader(value: unknown): ParsedDelay {
  if (typeof value === 'string' && DIGITS.test(value)) return after(Number(value));
  if (value instanceof RawNumber) return parseDelayMs(exactNumber(value.text));
  const number = typeof value === 'string' ? exactNumber(value) : Number.NaN;
  return parseDelayMs(number >= 0 ? number : value);
}

/** As RabbitMQ's plugin reads the header: a fraction is cut off, and null is no delay. */
export function truncatedDelay(value: unknown): unknown {
  return value instanceof RawNumber ? Math.trunc(Number(value.text)) : (value ?? 0);
}

export function parseDelayMs(value: unknown): ParsedDelay {
  return typeof value === 'number' && Number.isInteger(value)
    ? after(value)
    : reject(`${INVALID_DELAY}, such as 5000, not ${describeValue(value)}`);
}

/** Accepts epoch milliseconds or RFC 3339. */
export function parseDeliverAt(value: unknown): ParsedDelay {
  const text = Number.isFinite(value) ? String(value) : value;
  if (typeof text !== 'string')
    return reject('must be milliseconds since 1970 or an RFC 3339 timestamp');
  const parsed = parseInstant(text, { requireZone: true });
  return parsed.kind === 'reject' ? parsed : { kind: 'ok', delay: { kind: 'at', ms: parsed.ms } };
}

/** `dueMs` is absent for immediate delivery. Rejects a time beyond the maximum delay. */
export function planDue(
  delay: RequestedDelay,
  nowMs: number,
):
  | { readonly kind: 'ok'; readonly dueMs?: number }
  | { readonly kind: 'reject'; readonly reason: string } {
  const dueMs = delay.kind === 'at' ? delay.ms : nowMs + delay.ms;
  if (dueMs - nowMs > DELAY_MS_MAX) return reject(INVALID_DELAY);
  return dueMs > nowMs ? { kind: 'ok', dueMs } : { kind: 'ok' };
}

function after(ms: number): ParsedDelay {
  return ms <= DELAY_MS_MAX ? { kind: 'ok', delay: { kind: 'after', ms } } : reject(INVALID_DELAY);
}

function reject(reason: string) {
  return { kind: 'reject', reason } as const;
}
