/**
 * Compiles an exchange and its bindings into a matcher that is valid until the bindings change. route.ts follows
 * bindings across exchanges.
 */
import type { Binding, Destination } from './binding.ts';
import { parseWeight } from './binding.ts';
import { ConsistentHash } from './consistent-hash.ts';
import type { ExchangeId, ExchangeName, ExchangeSettings } from './exchange.ts';
import {
  type HeadersTest,
  headersTest,
  matchesHeaders,
  type RoutedHeaders,
} from './headers-matcher.ts';
import { TopicTrie } from './topic-trie.ts';

export interface RoutedMessage {
  /** A super stream takes the message even without a key (SPEC IN73). */
  readonly mayLackKey?: boolean;
  /** The routing key, `CC` and `BCC`: each once. */
  readonly keys: readonly string[];
  readonly headers: RoutedHeaders;
  /** The message's own key in UTF-8, which a super stream hashes. */
  readonly key?: Uint8Array | undefined;
  /** The stored JSON. */
  readonly properties?: Uint8Array | undefined;
  /** A dead letter reaches every destination of a consistent hash exchange, except in the `rabbitmq` dialect (SPEC DL1, X12). */
  readonly skipsHashing?: true;
  /** Whether to delay the message. Only delayed exchanges call this; the others ignore `x-delay`. */
  hold(): DelayVerdict;
}

export type DelayVerdict =
  | { readonly kind: 'immediate' }
  | { readonly kind: 'held' }
  | ({ readonly kind: 'reject' } & MatchError);

export const NOT_DELAYED: DelayVerdict = { kind: 'immediate' };

export interface MatchSink {
  /** Called for each match. Destinations may repeat or may have been deleted. */
  found(destination: Destination): void;
  /** Consistent hashing picks only among existing destinations. */
  exists(destination: Destination): boolean;
}

export type MatchError = { readonly field: string; readonly reason: string };

export interface CompiledExchange {
  readonly id: ExchangeId;
  readonly name: ExchangeName;
  readonly settings: ExchangeSettings;
  /** Exchanges that its bindings lead to. */
  readonly next: readonly ExchangeId[];
  readonly hasBindings: boolean;
  /** Whether a stream or queue of this name is bound to it. */
  isBound(name: string): boolean;
  /** Returns an error if the message cannot be matched. */
  match(message: RoutedMessage, sink: MatchSink): MatchError | undefined;
}

export type RoutedBinding = Pick<Binding, 'destination' | 'routingKey' | 'arguments'>;

type Match = CompiledExchange['match'];

export function compileExchange(
  exchange: Pick<CompiledExchange, 'id' | 'name' | 'settings'>,
  bindings: readonly RoutedBinding[],
): CompiledExchange {
  const next = bindings.flatMap(({ destination }) =>
    destination.kind === 'exchange' ? [destination.id] : [],
  );
  const bound = new Set<string>(
    bindings.flatMap(({ destination }) => (destination.kind === 'stream' ? destination.name : [])),
  );
  return {
    ...exchange,
    next: [...new Set(next)],
    hasBindings: bindings.length > 0,
    isBound: (name) => bound.has(name),
    match: matchOf(exchange.settings, bindings),
  };
}

/** An exchange as it was last compiled in full, with the bindings added since. */
export interface ExtendedExchange {
  readonly compiled: CompiledExchange;
  readonly base?: CompiledExchange;
  readonly added?: readonly RoutedBinding[];
}

/** Every extension compiles all added bindings again. */
const ADDED_BINDINGS_MAX = 128;

/** Adds bindings at a cost that is independent of the existing ones. Returns undefined if a full compilation is needed. */
export function extendExchange(
  { compiled, base = compiled, added: earlier = [] }: ExtendedExchange,
  bindings: readonly RoutedBinding[],
): ExtendedExchange | undefined {
  const added = [...earlier, ...bindings];
  // Hashing chooses among all bindings, and a bound exchange changes the graph.
  const isAdditive =
    base.settings.type !== 'x-consistent-hash' &&
    bindings.every(({ destination }) => destination.kind !== 'exchange');
  if (!isAdditive || added.length > ADDED_BINDINGS_MAX) return undefined;
  const match = matchOf(base.settings, added);
  return {
    base,
    added,
    compiled: {
      ...base,
      hasBindings: base.hasBindings || added.length > 0,
      isBound: (name) =>
        base.isBound(name) || added.some(({ destination }) => destination.name === name),
      match: (message, sink) => base.match(message, sink) ?? match(message, sink),
    },
  };
}

function matchOf(settings: ExchangeSettings, bindings: readonly RoutedBinding[]): Match {
  switch (settings.type) {
    case 'direct':
      return directMatch(bindings);
    case 'fanout':
      return fanoutMatch(bindings);
    case 'topic':
      return topicMatch(bindings);
    case 'headers':
      return headersMatch(settings, bindings);
    case 'x-consistent-hash':
      return hashMatch(settings, bindings);
  }
}

function directMatch(bindings: readonly RoutedBinding[]): Match {
  const byKey = Map.groupBy(bindings, ({ routingKey }) => routingKey);
  return ({ keys }, { found }) => {
    for (const key of keys) {
      for (const { destination } of byKey.get(key) ?? []) found(destination);
    }
    return undefined;
  };
}

function fanoutMatch(bindings: readonly RoutedBinding[]): Match {
  const destinations = distinct(bindings).map(({ destination }) => destination);
  return (_message, { found }) => {
    for (const destination of destinations) found(destination);
    return undefined;
  };
}

function topicMatch(bindings: readonly RoutedBinding[]): Match {
  const trie = new TopicTrie<Destination>();
  for (const { routingKey, destination } of bindings) trie.add(routingKey, destination);
  return ({ keys }, { found }) => {
    for (const key of keys) trie.match(key, found);
    return undefined;
  };
}

function headersMatch(settings: ExchangeSettings, bindings: readonly RoutedBinding[]): Match {
  const tests = bindings.map(({ arguments: args, destination }): [HeadersTest, Destination] => [
    headersTest(args, settings),
    destination,
  ]);
  return ({ headers }, { found }) => {
    for (const [test, destination] of tests) {
      if (matchesHeaders(test, headers)) found(destination);
    }
    return undefined;
  };
}

/** Hashing on a header or property ignores `CC` and `BCC`. */
function hashMatch(settings: ExchangeSettings, bindings: readonly RoutedBinding[]): Match {
  // Hashes by name so that a rebound destination gets the same keys.
  const destinations = distinct(bindings).map(({ destination, weight }) => {
    return { id: `${destination.kind}=${destination.name}`, weight, value: destination };
  });
  const hash = new ConsistentHash(destinations);
  const fanout = fanoutMatch(bindings);
  const { hashOn, dialect } = settings;
  return (message, sink) =>
    (message.skipsHashing && dialect !== 'rabbitmq' ? fanout : pick)(message, sink);

  function pick(message: RoutedMessage, { found, exists }: MatchSink): MatchError | undefined {
    const keys = hashedValues(settings, message);
    if (keys === undefined) {
      const reason = `header ${hashOn} must be a string: the exchange hashes it`;
      return { field: `headers.${hashOn}`, reason };
    }
    for (const key of keys) {
      const destination = hash.pick(key, exists);
      if (destination !== undefined) found(destination);
    }
    return undefined;
  }
}

const decoder = new TextDecoder();

/** An absent value counts as the empty string. Undefined if the value cannot be hashed. */
function hashedValues(
  { hashOn, hashProperty, dialect }: ExchangeSettings,
  { keys, headers, properties }: RoutedMessage,
): readonly string[] | undefined {
  if (hashProperty) {
    const all = properties && JSON.parse(decoder.decode(properties));
    return [String(all?.[hashProperty] ?? all?.amqp?.base64?.[hashProperty] ?? '')];
  }
  if (hashOn === undefined) return keys;
  const value = headers.has(hashOn) ? headers.valueOf(hashOn) : '';
  if (typeof value === 'string') return [value];
  return dialect && [headers.textOf(hashOn) ?? ''];
}

/** Groups by id, because a deleted incarnation of the same name may still be bound. */
function distinct(
  bindings: readonly RoutedBinding[],
): readonly { readonly destination: Destination; readonly weight: number }[] {
  const byId = new Map<string, { readonly destination: Destination; readonly weight: number }>();
  for (const { destination, routingKey } of bindings) {
    const weight =
      (byId.get(destination.id)?.weight ?? 0) + (parseWeight(routingKey, Infinity) ?? 0);
    byId.set(destination.id, { destination, weight });
  }
  return [...byId.values()];
}
