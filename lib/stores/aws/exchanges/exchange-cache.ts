/**
 * Caches compiled exchanges by revision (PROTOCOL R13). Every publish revalidates the revisions, at
 * one read unit per reachable exchange, so it honours every acknowledged binding (SPEC X7).
 */
import { LRUCache } from 'lru-cache';
import {
  type CompiledExchange,
  compileExchange,
  type ExtendedExchange,
  extendExchange,
  type RoutedBinding,
} from '../../../core/exchanges/compiled-exchange.ts';
import type { ExchangeId, ExchangeName } from '../../../core/exchanges/exchange.ts';
import type { RoutingGraph } from '../../../core/exchanges/route.ts';
import { textOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { bindingPartition, exchangeKey } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { awaitTracked, type TableContext } from '../shared/transaction-visibility.ts';
import { recentlyChanged } from './bind-exchange.ts';
import { decodeBinding, decodeExchange, type StoredExchange } from './exchange-item.ts';

const ITEMS_PER_READ_MAX = 100;
const BINDINGS_PER_READ_UNIT = 25;
/** Across all cached exchanges, about 120 MiB. */
const CACHED_BINDINGS_MAX = 200_000;

/** By sort key. */
type Bindings = ReadonlyMap<string, RoutedBinding>;

interface CachedExchange extends ExtendedExchange {
  readonly revision: number;
  readonly settingsText: string;
  /** Those of the last full compilation. */
  readonly baseBindings: Bindings;
  /** Those of the extensions since. */
  readonly addedBindings: Bindings;
  /** Destination exchanges, including the alternate. */
  readonly next: readonly ExchangeName[];
}

/** The exchanges that one publish has validated; undefined for deleted ones. */
type Seen = Map<ExchangeName, CachedExchange | undefined>;

export class ExchangeCache {
  readonly #context: TableContext;
  readonly #cache = new LRUCache<ExchangeName, CachedExchange>({
    maxSize: CACHED_BINDINGS_MAX,
    sizeCalculation: (cached) => bindingCount(cached) + 1,
  });

  constructor(context: TableContext) {
    this.#context = context;
  }

  async routes(name: ExchangeName): Promise<RoutingGraph | undefined> {
    const seen: Seen = new Map();
    // The cached graph predicts the first batch. Newly reachable exchanges are read afterwards.
    let unread = reachable(name, (one) => this.#cache.get(one));
    while (unread.length > 0) {
      await this.#read(unread, seen);
      unread = reachable(name, (one) => seen.get(one)).filter((one) => !seen.has(one));
    }
    return graphOf(name, seen);
  }

  async #read(names: readonly ExchangeName[], seen: Seen): Promise<void> {
    for (let at = 0; at < names.length; at += ITEMS_PER_READ_MAX) {
      const batch = names.slice(at, at + ITEMS_PER_READ_MAX);
      const items = await this.#context.table.getMany(batch.map(exchangeKey));
      const stored = new Map(items.map((item) => [textOf(item, 'm'), item]));
      const current = await Promise.all(batch.map((one) => this.#current(one, stored.get(one))));
      batch.forEach((one, index) => {
        seen.set(one, current[index]);
      });
    }
  }

  async #current(name: ExchangeName, item: Item | undefined): Promise<CachedExchange | undefined> {
    if (item === undefined) {
      this.#cache.delete(name);
      return undefined;
    }
    const stored = decodeExchange(item);
    if (this.#cache.peek(name)?.settingsText !== stored.settingsText) this.#cache.delete(name);
    const cached = this.#cache.get(name);
    const isSame =
      cached?.compiled.id === stored.entry.exchangeId && cached.revision === stored.revision;
    if (isSame) return cached;
    await awaitTracked(this.#context, item);
    const loaded =
      (cached && (await this.#update(cached, stored, item))) ?? (await this.#load(stored));
    this.#cache.set(name, loaded);
    return loaded;
  }

  /** Reads only the bindings that changed. Returns undefined if the item does not list them all. */
  async #update(
    cached: CachedExchange,
    stored: StoredExchange,
    item: Item,
  ): Promise<CachedExchange | undefined> {
    const { entry, revision } = stored;
    const keys =
      cached.compiled.id === entry.exchangeId && recentlyChanged(item, revision - cached.revision);
    // A small exchange takes fewer read units as one Query.
    if (!keys || bindingCount(cached) < BINDINGS_PER_READ_UNIT * keys.length) return undefined;
    const items = await this.#context.table.getMany(
      keys.map((s) => ({ k: bindingPartition(entry.exchangeId), s })),
    );
    return withChanges(cached, stored, { keys, found: bindingsOf(items) });
  }

  /** Bindings are read after the revision, so they can be newer than it but never older. */
  async #load(stored: StoredExchange): Promise<CachedExchange> {
    const k = bindingPartition(stored.entry.exchangeId);
    return compile(stored, bindingsOf(await Array.fromAsync(queryAll(this.#context.table, { k }))));
  }
}

function bindingsOf(items: readonly Item[]): Bindings {
  return new Map(
    items.map((item) => {
      const { destination, routingKey, arguments: args } = decodeBinding(item);
      return [textOf(item, 's'), { destination, routingKey, arguments: args }];
    }),
  );
}

function bindingCount({ baseBindings, addedBindings }: CachedExchange): number {
  return baseBindings.size + addedBindings.size;
}

/** `found` has the bindings of those `keys` that exist. Leaves `cached` as it is, because concurrent publishes share it. */
function withChanges(
  cached: CachedExchange,
  stored: StoredExchange,
  { keys, found }: { readonly keys: readonly string[]; readonly found: Bindings },
): CachedExchange {
  const { baseBindings, addedBindings } = cached;
  const isAdditive = !keys.some((key) => baseBindings.has(key) || addedBindings.has(key));
  const extended = isAdditive && extendExchange(cached, [...found.values()]);
  if (extended) {
    const added = new Map([...addedBindings, ...found]);
    return { ...cached, ...extended, revision: stored.revision, addedBindings: added };
  }
  const kept = [...baseBindings, ...addedBindings].filter(([key]) => !keys.includes(key));
  // In the order of a Query, so that the result equals that of a new process.
  const sorted = [...kept, ...found].sort(([one], [other]) => (one < other ? -1 : 1));
  return compile(stored, new Map(sorted));
}

function compile(
  { entry, revision, settingsText }: StoredExchange,
  baseBindings: Bindings,
): CachedExchange {
  const { exchangeId: id, name, settings } = entry;
  const bindings = [...baseBindings.values()];
  const next = bindings.flatMap(({ destination }) =>
    destination.kind === 'exchange' ? [destination.name] : [],
  );
  if (settings.alternateExchange !== undefined) next.push(settings.alternateExchange);
  return {
    revision,
    settingsText,
    compiled: compileExchange({ id, name, settings }, bindings),
    next: [...new Set(next)],
    baseBindings,
    addedBindings: new Map(),
  };
}

/** Exchanges that `find` does not return are leaves. */
function reachable(
  name: ExchangeName,
  find: (name: ExchangeName) => CachedExchange | undefined,
): readonly ExchangeName[] {
  const reached = new Set([name]);
  // Set iteration visits entries added during the loop.
  for (const one of reached) for (const next of find(one)?.next ?? []) reached.add(next);
  return [...reached];
}

function graphOf(name: ExchangeName, seen: Seen): RoutingGraph | undefined {
  const start = seen.get(name)?.compiled;
  if (start === undefined) return undefined;
  const byId = new Map<ExchangeId, CompiledExchange>();
  for (const cached of seen.values()) {
    if (cached !== undefined) byId.set(cached.compiled.id, cached.compiled);
  }
  return {
    start,
    byId: (id) => byId.get(id),
    byName: (one) => seen.get(one)?.compiled,
  };
}
