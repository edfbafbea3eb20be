/** The `x-death` history of a message and the cycle rule (SPEC DL4, DL5). */

import { asFields } from '../../wire/fields.ts';
import type { RoutedHeaders } from '../exchanges/headers-matcher.ts';
import type { RawNumber } from '../filter/raw-json.ts';
import { type DeliveryRow, partsOfRow, REASONS, runsOfRows } from '../groups/delivery-row.ts';
import { isLastFailure } from '../groups/fail-delivery.ts';
import {
  causeOf,
  type Explanation,
  explanationOf,
  storedReason,
  withoutResponse,
} from '../groups/failure-reason.ts';
import type { RetryPolicy } from '../groups/group.ts';
import { common, type OffsetRuns } from '../groups/offset-runs.ts';
import type { Fields } from '../values/field-table.ts';
import { type CopyPlan, DEATH_REASONS, type DeathReason } from './outbox.ts';

export interface Death {
  readonly queue: string;
  /** Set if the message died in a group of the stream named by `queue`. */
  readonly group?: string;
  /** The offset in that stream, which a publish never keeps. It is text, because older builds garble unknown numbers. */
  readonly offset?: string;
  readonly reason: DeathReason;
  /** The reason that the last nack stated. */
  readonly error?: string;
  /** The error of the function that the message was last pushed to. */
  readonly 'error-type'?: string;
  readonly 'error-message'?: string;
  readonly 'request-id'?: string;
  readonly count: number;
  readonly exchange: string;
  readonly 'routing-keys': readonly string[];
  readonly time: number;
  readonly 'original-expiration'?: string;
  /** The entry came with an AMQP publish or a copy. `unverified` if its publisher could not use `queue` (SPEC DL14). */
  readonly republished?: true | 'unverified';
}

/** The well-formed entries of a published `x-death`, whose times are in seconds. Repeats are added up (SPEC DL7). */
export function republishedDeaths(published: unknown, nowMs: number): readonly Death[] {
  const deaths = new Map<string, Death>();
  for (const entry of Array.isArray(published) ? published : []) {
    const death = republishedDeath(asFields(entry), nowMs);
    if (death === undefined) continue;
    const key = JSON.stringify([death.queue, death.group, death.reason]);
    const same = deaths.get(key);
    deaths.set(key, same ? { ...same, count: same.count + death.count } : death);
  }
  return [...deaths.values()];
}

/** The same for the `x-death` of a stored message, whose times are in ms (SPEC CP5). */
export function copiedDeaths(published: unknown): readonly Death[] {
  const entries: readonly unknown[] = Array.isArray(published) ? published : [];
  return entries.flatMap((entry) => {
    const fields: Fields = typeof entry === 'object' ? { ...entry } : {};
    const { time } = fields;
    const death = republishedDeath(fields, 0);
    const isTime = Number.isSafeInteger(time) && Number(time) > 0;
    return death === undefined ? [] : [{ ...death, time: isTime ? Number(time) : 0 }];
  });
}

/** Keeps sums of counts, and times in milliseconds, exact. */
const NUMBER_MAX = 2 ** 36;
const OPTIONAL_TEXTS = [
  'group',
  'error',
  'error-type',
  'error-message',
  'request-id',
  'original-expiration',
];

function republishedDeath(entry: Fields, nowMs: number): Death | undefined {
  const { queue, count, exchange, time, 'routing-keys': keys } = entry;
  const isText = (value: unknown) => typeof value === 'string';
  const isCount = (value: unknown): value is number =>
    Number.isInteger(value) && Number(value) > 0 && Number(value) < NUMBER_MAX;
  const reason = DEATH_REASONS.find((one) => one === entry['reason']);
  if (!isText(queue) || reason === undefined) return undefined;
  const optional = OPTIONAL_TEXTS.filter((name) => isText(entry[name]));
  return {
    queue,
    reason,
    ...Object.fromEntries(optional.map((name) => [name, entry[name]])),
    exchange: isText(exchange) ? exchange : '',
    'routing-keys': Array.isArray(keys) ? keys.filter(isText) : [],
    time: isCount(time) ? time * 1_000 : nowMs,
    count: isCount(count) ? count : 1,
    republished: true,
  };
}

/** A publish drops or normalizes the header, so its form is trusted (SPEC DL7). */
export function deathsIn(headers: RoutedHeaders): readonly Death[] {
  const deaths = headers.valueOf('x-death');
  const plain = ({ text }: RawNumber) => Number(text);
  return Array.isArray(deaths)
    ? deaths.map((death) => ({ ...death, count: plain(death.count), time: plain(death.time) }))
    : [];
}

export function deathHeaders(earlier: readonly Death[], death: Omit<Death, 'count'>): Fields {
  const { queue, group, reason, exchange } = death;
  const same = earlier.find(
    (one) => one.queue === queue && one.group === group && one.reason === reason,
  );
  return {
    'x-death': [
      { ...death, count: (same?.count ?? 0) + 1 },
      ...earlier.filter((one) => one !== same),
    ],
    ...(earlier.length === 0 && {
      'x-first-death-queue': queue,
      'x-first-death-reason': reason,
      'x-first-death-exchange': exchange,
    }),
  };
}

export function lastDeathHeaders({ queue, reason, exchange }: Omit<Death, 'count'>): Fields {
  return {
    'x-last-death-queue': queue,
    'x-last-death-reason': reason,
    'x-last-death-exchange': exchange,
  };
}

/** The deaths since the last rejection or publish. */
export function unattendedDeaths(deaths: readonly Death[]): readonly Death[] {
  const end = deaths.findIndex((one) => one.reason === 'rejected' || one.republished);
  return end < 0 ? deaths : deaths.slice(0, end);
}

/**
 * The destinations that would close a loop without a rejection or a publish in it: those where the message died for this reason.
 * If this death is itself a repeat, any reason counts, which also ends loops of alternating reasons.
 */
export function cyclicDestinations(
  earlier: readonly Death[],
  { queue, reason }: Pick<Death, 'queue' | 'reason'>,
): ReadonlySet<string> {
  if (reason === 'rejected') return new Set();
  const since = unattendedDeaths(earlier);
  const alike = since.filter((one) => one.reason === reason);
  const hasDiedHere = alike.some((one) => one.queue === queue);
  return new Set([queue, ...(hasDiedHere ? since : alike).map((one) => one.queue)]);
}

/** A group's row holds the worker's own text, so its reason is derived from the counters (SPEC DL9). */
export function deathReasonOf(row: DeliveryRow, policy: RetryPolicy): DeathReason {
  if (policy.queue)
    return DEATH_REASONS.find((reason) => reason === row.reason) ?? 'delivery_limit';
  const isLimit =
    row.reason === REASONS.delayLimit ||
    causeOf(row.reason) === REASONS.deliveryLimit ||
    (causeOf(row.reason) !== REASONS.rejected && isLastFailure(row, policy));
  return isLimit ? 'delivery_limit' : 'rejected';
}

const DEFAULT_REASONS: readonly string[] = ['', REASONS.rejected, REASONS.deliveryLimit];

/** The stated reasons of the rows' messages, within `runs`. */
export function errorsOf(rows: readonly DeliveryRow[], runs: OffsetRuns): Pick<CopyPlan, 'errors'> {
  const stated = Map.groupBy(rows.flatMap(partsOfRow), ({ history }) =>
    storedReason(withoutResponse(explanationOf(history.at(-1)?.reason ?? ''))),
  );
  const errors = [...stated]
    .filter(([text]) => !DEFAULT_REASONS.includes(text))
    .map(([text, parts]) => ({ text, runs: common(runsOfRows(parts), runs) }))
    .filter((error) => error.runs.length > 0)
    // Only rows that were merged before a lowered limit ended them can have more.
    .slice(0, rows.length);
  return errors.length > 0 ? { errors } : {};
}

/** The fields of a death for a text of {@link errorsOf}. */
export function errorFieldsOf(stored: string): Partial<Death> {
  const { reason, isLookalike, error: { type, message, requestId } = {} } = explanationOf(stored);
  return {
    ...((isLookalike || !DEFAULT_REASONS.includes(reason)) && { error: reason }),
    ...(type && { 'error-type': type }),
    ...(message && { 'error-message': message }),
    ...(requestId && { 'request-id': requestId }),
  };
}

/** The inverse of {@link errorFieldsOf}. Without a stated reason, it has the cause of death. */
export function explanationOfDeath(death: Death): Explanation {
  const { 'error-type': type, 'error-message': message, 'request-id': requestId } = death;
  return { reason: death.error ?? death.reason, error: { type, message, requestId } };
}
