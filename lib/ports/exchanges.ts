/**
 * Stores exchanges and bindings for core's `routeMessage`. An acknowledged change applies to every later publish in
 * any process (SPEC P2, P8, X7). A binding connects two incarnations and is deleted with either (SPEC T13). Failures
 * are StoreErrors.
 */

import type { Binding, BindingName } from '../core/exchanges/binding.ts';
import type { ExchangeId, ExchangeName, ExchangeSettings } from '../core/exchanges/exchange.ts';
import type { RoutingGraph, StreamDestination } from '../core/exchanges/route.ts';
import type { RoutingRecord, ValueAttempt } from '../core/exchanges/routing-record.ts';
import type { Deduplication } from '../core/log/deduplication.ts';
import type { AppliedPolicy } from '../core/policies/applied-policy.ts';
import type { ListQuery } from './log-store.ts';

export interface ExchangeEntry {
  readonly name: ExchangeName;
  readonly exchangeId: ExchangeId;
  readonly settings: ExchangeSettings;
  readonly createdMs: number;
}

export interface OpenRoutes extends RoutingGraph {
  /** Reports deleted streams, so that their bindings can be removed. Never fails. */
  pruneBindings(gone: readonly StreamDestination[]): Promise<void>;
}

export interface DeduplicatingExchange {
  readonly exchangeId: ExchangeId;
  readonly deduplication: Deduplication;
}

/** With `source_gone` and `destination_gone`, that incarnation was deleted and nothing changed. */
export type BindOutcome = 'bound' | 'already_bound' | 'source_gone' | 'destination_gone';
/** Does not report whether the binding existed (SPEC X6). */
export type UnbindOutcome = 'unbound' | 'source_gone';

export interface Exchanges {
  load(name: ExchangeName): Promise<ExchangeEntry | undefined>;

  /** Returns false, changing nothing, if the name is taken. */
  create(entry: ExchangeEntry): Promise<boolean>;
  /** Returns false, changing nothing, if the exchange is gone or its policy is no longer that of `entry`. */
  savePolicy(entry: ExchangeEntry, policy: AppliedPolicy): Promise<boolean>;

  /** Also removes all bindings from and to it. Returns false if this incarnation is already gone. */
  remove(name: ExchangeName, exchangeId: ExchangeId): Promise<boolean>;

  list(query: ListQuery): Promise<readonly ExchangeEntry[]>;

  bind(source: ExchangeEntry, binding: Binding): Promise<BindOutcome>;

  /** Removing the last binding of an auto-delete exchange deletes the exchange (SPEC X9). */
  unbind(source: ExchangeEntry, name: BindingName): Promise<UnbindOutcome>;

  /** Ordered by name. Omits bindings to deleted destinations. */
  bindings(source: ExchangeEntry, query: ListQuery): Promise<readonly Binding[]>;

  /**
   * Returns the graph reachable from the exchange, no older than the start of the call (SPEC X7), or undefined if the
   * exchange does not exist. The graph may contain deleted streams; commits to them are rejected.
   */
  routes(name: ExchangeName): Promise<OpenRoutes | undefined>;

  /**
   * Loads or creates the routing record of each distinct deduplication value (core's `planRecord`). The entry for an
   * unroutable value is undefined. Commits mark the destinations that have stored the message (`Append.records`).
   * Returns undefined if the exchange is gone.
   */
  recordValues(
    exchange: DeduplicatingExchange,
    attempts: readonly ValueAttempt[],
    nowMs: number,
  ): Promise<readonly (RoutingRecord | undefined)[] | undefined>;
}
