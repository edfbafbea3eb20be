/**
 * An exchange's deduplication record for one value: the original destinations and which of them have the message. A
 * retry goes to the remaining ones, regardless of current bindings. If none has the message, a later attempt starts
 * over (SPEC M5).
 */
import { type Deduplication, evictedThrough, NEVER_MS } from '../log/deduplication.ts';
import type { StreamId } from '../log/ids.ts';
import type { ExchangeId } from './exchange.ts';
import type { StreamDestination } from './route.ts';

/** Per request. Each value is one write in the messages' transaction (SPEC M1). */
export const ROUTED_VALUES_MAX = 99;

/** An undelivered attempt may be in flight for this long, so a retry to the same destinations joins it. */
const IN_FLIGHT_MS = 10_000;

/** Kept even for a small cache, because in-flight appends may refer to records that their own request evicted. */
const KEPT_RECORDS_MIN = 1_000;

export interface RoutingRecord {
  /** A random id that ties appends to this record. */
  readonly rid: string;
  /** Sequence number within the exchange, from 1. May have gaps. */
  readonly number: number;
  readonly startedMs: number;
  readonly expiresMs: number;
  readonly destinations: readonly StreamDestination[];
  readonly taken: ReadonlySet<StreamId>;
}

/** A precondition of an append: the record is still current and does not list the stream as delivered. */
export interface RecordClaim {
  /** The message's index in the request. */
  readonly index: number;
  readonly exchangeId: ExchangeId;
  readonly value: string;
  readonly rid: string;
}

export interface ValueAttempt {
  readonly value: string;
  /** Overrides `cache_ttl` (SPEC M4). */
  readonly ttlMs?: number;
  /** The id to use for a new record. */
  readonly rid: string;
  /** The destinations under the current bindings; empty if unroutable. */
  readonly destinations: readonly StreamDestination[];
}

export type RecordPlan =
  | { readonly kind: 'existing'; readonly record: RoutingRecord }
  /** Replaces any existing record. */
  | { readonly kind: 'created'; readonly record: RoutingRecord }
  | { readonly kind: 'none' };

export interface RecordContext {
  readonly settings: Deduplication;
  /** The highest record number so far. */
  readonly count: number;
  readonly nowMs: number;
}

export function planRecord(
  current: RoutingRecord | undefined,
  attempt: ValueAttempt,
  { settings, count, nowMs }: RecordContext,
): RecordPlan {
  // An attempt's own record stays valid however short the TTL.
  const isOwn = current?.rid === attempt.rid;
  if (current && (isOwn || isCached(current, { settings, count, nowMs }))) {
    if (current.taken.size > 0 || isInFlight(current, attempt, nowMs)) {
      return { kind: 'existing', record: current };
    }
  }
  const { rid, destinations, ttlMs = settings.cache_ttl } = attempt;
  if (destinations.length === 0) return { kind: 'none' };
  const expiresMs = ttlMs === null ? NEVER_MS : Math.min(nowMs + ttlMs, NEVER_MS);
  const record = { rid, number: count + 1, startedMs: nowMs, expiresMs, destinations };
  return { kind: 'created', record: { ...record, taken: new Set() } };
}

/** Whether appends may still refer to the record, even if the cache has evicted it. */
export function isKept(record: RoutingRecord, context: RecordContext): boolean {
  const cache_size = keptRecords(context.settings);
  return isCached(record, { ...context, settings: { ...context.settings, cache_size } });
}

/** The number of recent records that the store retains. */
export function keptRecords({ cache_size }: Deduplication): number {
  return Math.max(cache_size, KEPT_RECORDS_MIN);
}

function isCached(
  { number, expiresMs }: Pick<RoutingRecord, 'number' | 'expiresMs'>,
  { settings, count, nowMs }: RecordContext,
): boolean {
  return number > evictedThrough(count, settings.cache_size) && nowMs < expiresMs;
}

function isInFlight(current: RoutingRecord, attempt: ValueAttempt, nowMs: number): boolean {
  const ids = new Set(current.destinations.map(({ id }) => id));
  const isSame =
    ids.size === attempt.destinations.length && attempt.destinations.every(({ id }) => ids.has(id));
  return isSame && nowMs < current.startedMs + IN_FLIGHT_MS;
}

function claimKey({ exchangeId, value }: RecordClaim): string {
  return `${exchangeId} ${value}`;
}

/** Tracks the records claimed within one commit, on top of their stored state. */
export class ClaimLedger {
  readonly #isOpen: (claim: RecordClaim) => boolean;
  readonly #taken = new Map<string, RecordClaim>();

  constructor(isOpen: (claim: RecordClaim) => boolean = () => true) {
    this.#isOpen = isOpen;
  }

  get taken(): readonly RecordClaim[] {
    return [...this.#taken.values()];
  }

  areOpen(claims: readonly RecordClaim[] = []): boolean {
    return claims.every((claim) => !this.#taken.has(claimKey(claim)) && this.#isOpen(claim));
  }

  /** Ignores the first `leftOut` messages: they were skipped by publishing id, so the stream may not have them. */
  take(claims: readonly RecordClaim[] = [], leftOut = 0): void {
    for (const claim of claims) {
      if (claim.index >= leftOut) this.#taken.set(claimKey(claim), claim);
    }
  }
}
