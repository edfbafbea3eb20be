/**
 * Finds a message's destinations by traversing the exchange graph. Each exchange is visited once, so cycles terminate,
 * and each stream gets one copy however many paths reach it (SPEC X2, X3, X11).
 */

import type { StreamId, StreamName } from '../log/ids.ts';
import { isGroupQueueName } from '../mqtt/shared-subscription.ts';
import { MQTT_EXCHANGE } from '../mqtt/topics.ts';
import type { PartitionMatcher } from '../super-streams/exchange-routing.ts';
import { partitionRef } from '../super-streams/super-stream.ts';
import type { Destination } from './binding.ts';
import {
  type CompiledExchange,
  type MatchError,
  NOT_DELAYED,
  type RoutedMessage,
} from './compiled-exchange.ts';
import type { ExchangeId, ExchangeName, ExchangeSettings } from './exchange.ts';

/** Bounds publish latency, because every copy is written before the response (SPEC X11). */
export const DESTINATIONS_MAX = 500;

export interface RoutingGraph {
  readonly start: CompiledExchange;
  /** Undefined for a deleted exchange. */
  byId(id: ExchangeId): CompiledExchange | undefined;
  /** Alternate exchanges are referenced by name. */
  byName(name: ExchangeName): CompiledExchange | undefined;
  /** By the name of their exchange. The services add them to a store's graph. */
  readonly superStreams?: ReadonlyMap<ExchangeName, PartitionMatcher>;
}

export interface StreamDestination {
  readonly name: StreamName;
  readonly id: StreamId;
}

/** One incarnation of a delayed exchange. */
export interface ExchangeDestination {
  readonly name: ExchangeName;
  readonly id: ExchangeId;
}

export type Routed =
  | {
      readonly kind: 'ok';
      readonly destinations: readonly StreamDestination[];
      /** Exchanges that delay the message and route it when it is due (SPEC L7). */
      readonly holds: readonly ExchangeDestination[];
      /** Set if it has no destination, and its publisher must expect that (SPEC X14). */
      readonly mayBeUnrouted?: true;
    }
  | { readonly kind: 'too_many' }
  | ({ readonly kind: 'reject' } & MatchError);

export interface RouteOptions {
  /** Ids of streams and delayed exchanges found to be deleted (SPEC T13). */
  readonly gone: ReadonlySet<string>;
  readonly destinationsMax?: number;
  /** A client is publishing to the first exchange. Unset for dead letters and released messages. */
  readonly isPublish?: boolean;
}

const NOTHING_GONE: RouteOptions = { gone: new Set() };

export function routeMessage(
  graph: RoutingGraph,
  message: RoutedMessage,
  { gone, destinationsMax = DESTINATIONS_MAX, isPublish = false }: RouteOptions = NOTHING_GONE,
): Routed {
  const streams = new Map<StreamId, StreamDestination>();
  const preconditionsHold: ExchangeDestination[] = [];
  const seen = new Map([[graph.start.id, graph.start]]);
  // Map iteration also visits entries added during the loop.
  for (const exchange of seen.values()) {
    const hold = exchange.settings.delayed === undefined ? NOT_DELAYED : message.hold();
    if (hold.kind === 'reject') return hold;
    if (hold.kind === 'held') {
      if (!gone.has(exchange.id)) preconditionsHold.push(exchange);
      continue;
    }
    const error = match(exchange);
    if (error !== undefined) return { kind: 'reject', ...error };
  }
  const destinations = [...streams.values()];
  const max = destinationsMax - preconditionsHold.length;
  if (exceedsLimit(destinations, max, graph.start.settings)) return { kind: 'too_many' };
  if (destinations.length + preconditionsHold.length === 0) return unrouted();
  return { kind: 'ok', destinations, holds: preconditionsHold };

  /** MQTT's subscribers come and go. */
  function unrouted(): Routed {
    const isExpected = seen.values().some(({ name }) => name === MQTT_EXCHANGE);
    return { kind: 'ok', destinations: [], holds: [], ...(isExpected && { mayBeUnrouted: true }) };
  }

  function match(exchange: CompiledExchange): MatchError | undefined {
    const matchPartitions = graph.superStreams?.get(exchange.name);
    let isMatched = false;
    let hasPartition = false;
    const error = exchange.match(message, {
      exists,
      found: (destination) => {
        const taken = take(destination);
        isMatched ||= taken;
        if (matchPartitions && taken && destination.kind === 'stream')
          hasPartition ||= isPartitionOf(exchange, destination.name);
      },
    });
    // A binding to a partition takes precedence, so that the super stream gets one copy.
    if (matchPartitions && !hasPartition) {
      const partitions = matchPartitions(message, !isPublish || exchange !== graph.start);
      const taken = partitions.filter((partition) => take({ kind: 'stream', ...partition }));
      isMatched ||= taken.length > 0;
    }
    const { alternateExchange } = exchange.settings;
    if (isMatched || alternateExchange === undefined) return error;
    const alternate = graph.byName(alternateExchange);
    if (alternate !== undefined) add(alternate);
    return error;
  }

  function add(exchange: CompiledExchange): void {
    if (!seen.has(exchange.id)) seen.set(exchange.id, exchange);
  }

  function exists({ kind, id }: Destination): boolean {
    return kind === 'stream' ? !gone.has(id) : graph.byId(id) !== undefined;
  }

  function take(destination: Destination): boolean {
    if (destination.kind === 'stream') {
      if (gone.has(destination.id)) return false;
      streams.set(destination.id, destination);
      return true;
    }
    const exchange = graph.byId(destination.id);
    if (exchange !== undefined) add(exchange);
    return exchange !== undefined;
  }
}

/**
 * The queues of shared MQTT subscriptions do not count, or clients that may only read could make a publish fail.
 * With deduplication they do, because one routing record has to list them all.
 */
export function exceedsLimit(
  destinations: readonly { readonly name: string }[],
  max: number,
  { deduplication }: Pick<ExchangeSettings, 'deduplication'> = {},
): boolean {
  if (destinations.length <= max) return false;
  if (deduplication) return true;
  return destinations.filter(({ name }) => !isGroupQueueName(name)).length > max;
}

export function exchangesIn(graph: RoutingGraph): readonly CompiledExchange[] {
  const seen = new Map<ExchangeId, CompiledExchange>([[graph.start.id, graph.start]]);
  // Map iteration visits entries added during the loop.
  for (const { next, settings } of seen.values()) {
    const alternate = settings.alternateExchange && graph.byName(settings.alternateExchange);
    for (const one of [...next.map((id) => graph.byId(id)), alternate]) {
      if (one !== undefined && !seen.has(one.id)) seen.set(one.id, one);
    }
  }
  return [...seen.values()];
}

/** Whether some message could be routed to the stream or queue. */
export function mayReach(graph: RoutingGraph, name: string): boolean {
  return exchangesIn(graph).some((one) => one.isBound(name) || isPartitionOf(one, name));
}

function isPartitionOf({ name, settings }: CompiledExchange, stream: string): boolean {
  return settings.routesToSuperStream === true && partitionRef(stream)?.superStream === `${name}`;
}

/** The distinct keys among the routing key, `CC` and `BCC` (SPEC X4). */
export function routingKeys(routingKey: string, copies: readonly string[]): readonly string[] {
  return copies.length === 0 ? [routingKey] : [...new Set([routingKey, ...copies])];
}
