/** The API takes whole milliseconds, so the client rounds a fraction up, and nothing happens early (SPEC LR29). */

import { isFields } from '../../wire/fields.ts';
import { withUnitSymbols } from '../../wire/unit-words.ts';
import { millisecondsOf } from './duration.ts';
import { timeText } from './time-text.ts';

/** The API's fields that hold a duration or a time. */
const TIME_FIELDS: ReadonlySet<string> = new Set([
  'accepted_from',
  'accepted_until',
  'at',
  'base',
  'batch_window',
  'cache_ttl',
  'cap',
  'consumer_timeout',
  'delay',
  'delete_after',
  'due_from',
  'due_until',
  'every',
  'expires',
  'idempotency_window',
  'inactive_after',
  'lease',
  'max_age',
  'message_ttl',
  'per',
  'segment_max_age',
  'timeout',
]);

/** Settings that consist of further settings. Other objects, such as filters, are user data. */
const PARENT_FIELDS: ReadonlySet<string> = new Set([
  'backoff',
  'deduplication',
  'definition',
  'rate',
  'rate_per_key',
]);

/** As in `${seconds}s`. With fewer decimals, every unit but `ms` gives whole milliseconds. */
const FINE_DURATION = /\.(?:[0-9]+ms|[0-9]{4})/;

/** Leaves any other value for the service to judge. */
export function wholeTime<Value>(given: Value): ReturnType<typeof timeText<Value>> | number {
  const value = timeText(given);
  if (typeof value === 'number') return millisecondsOf(value);
  // Digits alone can be a time.
  if (typeof value !== 'string' || /^0+$/.test(value) || Number.isNaN(millisecondsOf(value)))
    return value;
  return FINE_DURATION.test(withUnitSymbols(value)) ? millisecondsOf(value) : value;
}

/** Takes any field of the API. A policy's keys can have hyphens. */
export function withWholeTimes(name: string, value: unknown): unknown {
  if (TIME_FIELDS.has(name.replaceAll('-', '_'))) return wholeTime(value);
  if (!PARENT_FIELDS.has(name) || !isFields(value) || 'toJSON' in value) return value;
  return Object.fromEntries(
    Object.entries(value).map(([inner, one]) => [inner, withWholeTimes(inner, one)]),
  );
}
