/** Routes due messages by the current bindings. One that matches none goes to a keeping queue (SPEC L7). */

import { assert } from '../../core/assert.ts';
import { isOccurrence } from '../../core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../core/delayed/delayed-message.ts';
import type { DueRouting } from '../../core/delayed/release-plan.ts';
import {
  type RoutingGraph,
  routeMessage,
  type StreamDestination,
} from '../../core/exchanges/route.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { DueMessage } from '../../ports/timers.ts';
import type { Components } from '../components.ts';
import { openKeepingQueue } from '../dead-letters/keeping-queues.ts';
import { loadRoutes } from '../exchanges/load-routes.ts';
import { NEVER_DELAY, routedMessages } from '../exchanges/routed-batch.ts';
import { inWaves } from '../shared/in-waves.ts';
import { hasInvalidValue } from './released-values.ts';

type Graphs = ReadonlyMap<string, RoutingGraph | 'damaged' | undefined>;

/** Loads the routing graph of each target exchange. The entry is undefined if that incarnation was deleted. */
export async function graphsOf(
  components: Components,
  due: readonly DueMessage[],
): Promise<Graphs> {
  const targets = new Map<string, DelayTarget>(due.map(({ target }) => [target.id, target]));
  const graphs = await inWaves(
    [...targets.values()].filter((target) => target.kind === 'exchange'),
    async ({ name, id }) => {
      const graph = await loadRoutes(components, name).catch(
        (error: unknown) => ignoreCorrupt(error) ?? ('damaged' as const),
      );
      return [id, graph === 'damaged' || graph?.start.id === id ? graph : undefined] as const;
    },
  );
  return new Map(graphs);
}

function routeDue(
  due: DueMessage,
  graphs: Graphs,
  gone: ReadonlySet<string> = new Set(),
): DueRouting & { readonly mayBeUnrouted?: true } {
  const { id, record, target } = due;
  if (target.kind === 'stream') return { kind: 'to', destinations: [target], isDirect: true };
  const graph = graphs.get(target.id);
  if (graph === undefined) return { kind: 'dropped', reason: 'target_deleted' };
  // The store reports a message whose body is lost.
  if (record.length === 0) return { kind: 'to', destinations: [], isDirect: false };
  if (graph === 'damaged') return { kind: 'postponed', exchange: target.id };
  for (const message of routedMessages({ records: record, count: 1 }, NEVER_DELAY)) {
    const routed = routeMessage(graph, message, {
      gone,
      destinationsMax: Number.POSITIVE_INFINITY,
    });
    assert(routed.kind !== 'too_many', 'a release has no limit of destinations');
    if (routed.kind !== 'ok') break;
    if (routed.mayBeUnrouted) return { kind: 'dropped', reason: 'unroutable', mayBeUnrouted: true };
    if (routed.destinations.length === 0) break;
    const isDirect = isOccurrence(id) || hasInvalidValue(due);
    return { kind: 'to', destinations: routed.destinations, isDirect };
  }
  return { kind: 'dropped', reason: 'unroutable' };
}

/** `unheard`: it has no destination, and its publisher must expect that (SPEC X14). */
export async function reachOf(
  components: Components,
  message: DueMessage,
): Promise<'routed' | 'unroutable' | 'unheard'> {
  const routing = routeDue(message, await graphsOf(components, [message]));
  if (routing.kind !== 'dropped') return 'routed';
  return routing.mayBeUnrouted ? 'unheard' : 'unroutable';
}

/** Routes without I/O, so that a plan routes only the messages that fit. Plan again until {@link confirm} agrees. */
export class DueRouter {
  readonly #components: Components;
  readonly #graphs: Graphs;
  readonly #checked = new Set<string>();
  /** A binding can outlive its destination. */
  readonly #gone = new Set<string>();
  /** By the id of the exchange, where its unroutable messages go. */
  readonly #fallbacks = new Map<string, DueRouting>();
  readonly #unchecked = new Map<string, StreamDestination>();
  readonly #unopened = new Map<string, DelayTarget>();

  constructor(components: Components, graphs: Graphs) {
    this.#components = components;
    this.#graphs = graphs;
  }

  route(message: DueMessage): DueRouting {
    const { target, sentThrough } = message;
    const routing = routeDue(message, this.#graphs, this.#gone);
    // A later step of a fan-out has reached some destinations.
    if (target.kind === 'stream' || sentThrough !== undefined) return routing;
    // One destination that exists is enough.
    const first = routing.kind === 'to' ? routing.destinations[0] : undefined;
    if (first && !this.#checked.has(first.id)) this.#unchecked.set(first.id, first);
    if (routing.kind !== 'dropped' || routing.reason !== 'unroutable') return routing;
    const fallback = this.#fallbacks.get(target.id);
    if (fallback === undefined) this.#unopened.set(target.id, target);
    return fallback ?? routing;
  }

  /** Looks up what the routings so far have assumed. Returns false if any of them has changed. */
  async confirm(): Promise<boolean> {
    const [destinations, exchanges] = [[...this.#unchecked.values()], [...this.#unopened.values()]];
    this.#unchecked.clear();
    this.#unopened.clear();
    await inWaves(destinations, (one) => this.#check(one));
    await inWaves(exchanges, async (one) => this.#fallbacks.set(one.id, await this.#open(one)));
    return exchanges.length === 0 && !destinations.some(({ id }) => this.#gone.has(id));
  }

  async #check({ name, id }: StreamDestination): Promise<void> {
    // The store postpones the messages of a damaged destination.
    const state = await this.#components.log
      .tail(name)
      .catch((error: unknown) => ignoreCorrupt(error) ?? { streamId: id });
    this.#checked.add(id);
    if (state?.streamId !== id) this.#gone.add(id);
  }

  async #open({ name, id }: DelayTarget): Promise<DueRouting> {
    try {
      const queue = await openKeepingQueue(this.#components, { kind: 'exchange', name, id });
      return queue
        ? { kind: 'to', destinations: [queue], isDirect: true }
        : { kind: 'dropped', reason: 'target_deleted' };
    } catch (error) {
      return ignoreCorrupt(error) ?? { kind: 'postponed', exchange: id };
    }
  }
}
