/** Recognizes partitions and dead-letter queues, which the API lists as ordinary streams and queues. */

import type { Binding, Client, ExchangeInfo, GroupInfo, QueueInfo } from '../client/connect.ts';
import { TopicTrie } from '../core/exchanges/topic-trie.ts';
import { HIDDEN_NAME } from './dead-letter-text.ts';
import type { Finding } from './diagnosis.ts';
import { loadEach, optional } from './loading.ts';
import { effectiveValues } from './setting-text.ts';

type Bindings = readonly Binding[];

/** One page of a list. */
export const LISTED_MAX = 1_000;

/** The super stream of each partition. */
export async function partitionOwners(client: Client): Promise<Map<string, string>> {
  const all = (await optional(Array.fromAsync(client.superStreams({ limit: LISTED_MAX })))) ?? [];
  return new Map(
    all.flatMap(({ name, binding_keys, partition_count: length }) =>
      (binding_keys ?? Array.from({ length }, (_, at) => at)).map(
        (key) => [`${name}-${key}`, name] as const,
      ),
    ),
  );
}

export interface DeadLetterRoute {
  readonly exchange: string;
  /** Without one, a letter keeps its own routing key. */
  readonly key: string | undefined;
}

export function deadLetterRouteOf(
  settings: Readonly<Record<string, unknown>>,
): DeadLetterRoute | undefined {
  const { dead_letter_exchange: exchange, dead_letter_routing_key: key } = settings;
  if (typeof exchange !== 'string') return undefined;
  return { exchange, key: typeof key === 'string' ? key : undefined };
}

/** Whether the route's key is the name of a queue. */
export function isDirect({ exchange }: { readonly exchange: unknown }): boolean {
  return exchange === '' || exchange === 'amq.default';
}

/** How an exchange routes, as far as the caller may see. */
interface Routing {
  readonly bindings: Bindings;
  readonly type?: string | undefined;
  readonly alternate?: string | undefined;
}

export function routingTypeOf({ type, delayed_type: delayedType }: ExchangeInfo): string {
  return delayedType ?? type;
}

export async function loadRouting(client: Client, exchange: string): Promise<Routing> {
  if (isDirect({ exchange }) || exchange === HIDDEN_NAME) return { bindings: [] };
  const listing = client.exchange(exchange).bindings({ limit: LISTED_MAX });
  const bindings = (await optional(Array.fromAsync(listing))) ?? [];
  const info = await optional(client.exchange(exchange).describe());
  const alternate = info?.effective_settings['alternate_exchange']?.value;
  return {
    bindings,
    type: info && routingTypeOf(info),
    alternate: typeof alternate === 'string' ? alternate : undefined,
  };
}

/** An exchange can also carry ordinary traffic, under other keys. */
function mayCarry(
  { key }: DeadLetterRoute,
  { routing_key: bound }: Binding,
  type: string | undefined,
): boolean {
  if (!key || key === bound) return true;
  if (type === undefined) return /^$|[#*]/.test(bound);
  return type === 'topic' ? matchesTopic(bound, key) : type !== 'direct';
}

function matchesTopic(pattern: string, key: string): boolean {
  const trie = new TopicTrie<string>();
  const matches: string[] = [];
  trie.add(pattern, pattern);
  trie.match(key, (match) => matches.push(match));
  return matches.length > 0;
}

/** The queues that the route reaches through these bindings of its exchange. */
export function queuesOnRoute(route: DeadLetterRoute, { bindings, type }: Routing): string[] {
  const { key } = route;
  if (isDirect(route)) return key ? [key] : [];
  const matching = bindings.filter(
    (one) => one.destination_type === 'queue' && mayCarry(route, one, type),
  );
  return [...new Set(matching.map(({ destination }) => destination))];
}

/** The queues and streams that the route reaches, also through further and alternate exchanges. */
export async function destinationsOf(
  route: DeadLetterRoute,
  routingOf: (exchange: string) => Promise<Routing>,
): Promise<string[]> {
  if (isDirect(route)) return queuesOnRoute(route, { bindings: [] });
  const exchanges = new Set([route.exchange]);
  const names = new Set<string>();
  for (const exchange of exchanges) {
    const { bindings, type, alternate } = await routingOf(exchange);
    const carrying = bindings.filter((binding) => mayCarry(route, binding, type));
    for (const { destination, destination_type: kind } of carrying)
      (kind === 'exchange' ? exchanges : names).add(destination);
    // Whether a binding matches can depend on the letter's headers, or on its own key.
    const isKnown = type === 'fanout' || (type !== 'headers' && Boolean(route.key));
    const mayMiss = carrying.length === 0 || !isKnown;
    if (mayMiss && alternate !== undefined) exchanges.add(alternate);
  }
  return [...names];
}

/**
 * The queues that receive the dead letters of these queues and groups. A queue that dead-letters in turn is left out,
 * since it is a source itself.
 */
export async function deadLetterQueues(
  client: Client,
  queues: readonly Pick<QueueInfo, 'name' | 'effective_settings'>[],
  groups: readonly Pick<GroupInfo, 'settings'>[],
): Promise<Set<string>> {
  const ofQueues = queues.map((one) => deadLetterRouteOf(effectiveValues(one.effective_settings)));
  const routes = [...ofQueues, ...groups.map(({ settings }) => deadLetterRouteOf(settings))].filter(
    (route) => route !== undefined,
  );
  const loaded = new Map<string, Promise<Routing>>();
  const routingOf = (exchange: string): Promise<Routing> => {
    const routing = loaded.get(exchange) ?? loadRouting(client, exchange);
    loaded.set(exchange, routing);
    return routing;
  };
  const reached = await loadEach(routes, undefined, (route) => destinationsOf(route, routingOf));
  const names = new Set(reached.flat());
  for (const [at, { name }] of queues.entries()) if (ofQueues[at]) names.delete(name);
  return names;
}

/** Finds a dead-letter route that leads nowhere. A name that the caller may not describe counts as existing. */
export async function diagnoseRoute(
  client: Client,
  exchange: unknown,
  key: unknown,
): Promise<Finding[]> {
  const isToQueue = isDirect({ exchange });
  const name = isToQueue ? key : exchange;
  if (typeof name !== 'string' || name === HIDDEN_NAME) return [];
  for (const kind of isToQueue ? (['queue', 'stream'] as const) : (['exchange'] as const)) {
    const isMissing = await client[kind](name)
      .describe()
      .then(
        () => false,
        ({ status }) => status === 404,
      );
    if (!isMissing) return [];
  }
  const noun = isToQueue ? 'queue' : 'exchange';
  const advice = `sends dead letters to the ${noun} ${JSON.stringify(name)}, which does not exist, and so keeps them itself; create it, or correct the setting`;
  return [{ tone: 'warn', text: `dead-letter ${noun} is missing`, advice }];
}
