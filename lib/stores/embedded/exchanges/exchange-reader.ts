/**
 * Reads exchanges and caches their compiled bindings. Each publish checks the revision, so a binding applies as soon
 * as it is acknowledged (SPEC X7).
 */
import type { DatabaseSync } from 'node:sqlite';
import { LRUCache } from 'lru-cache';
import type { Binding } from '../../../core/exchanges/binding.ts';
import {
  type CompiledExchange,
  compileExchange,
  type ExtendedExchange,
  extendExchange,
} from '../../../core/exchanges/compiled-exchange.ts';
import type { ExchangeId, ExchangeName } from '../../../core/exchanges/exchange.ts';
import type { RoutingGraph } from '../../../core/exchanges/route.ts';
import type { BindOutcome, ExchangeEntry } from '../../../ports/exchanges.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { ExchangeTable, type StoredExchange } from './exchange-table.ts';

/** Total across exchanges, about 100 MiB. Compiling 10,000 bindings takes about 20 ms. */
const CACHED_BINDINGS_MAX = 200_000;

interface CachedExchange extends ExtendedExchange {
  readonly revision: number;
  readonly bindings: number;
}

export class ExchangeReader {
  readonly #database: DatabaseSync;
  readonly #table: ExchangeTable;
  readonly #cache = new LRUCache<ExchangeId, CachedExchange>({
    maxSize: CACHED_BINDINGS_MAX,
    sizeCalculation: ({ bindings }) => bindings + 1,
  });

  constructor(database: DatabaseSync) {
    this.#database = database;
    this.#table = new ExchangeTable(database);
  }

  entry(name: ExchangeName): ExchangeEntry | undefined {
    return this.#table.byName(name)?.entry;
  }

  list(query: ListQuery): readonly ExchangeEntry[] {
    return this.#table.list(query);
  }

  /** Empty if the exchange is gone. */
  bindings(id: ExchangeId, query: ListQuery): readonly Binding[] {
    return this.#snapshot(() => {
      const stored = this.#table.byId(id);
      return stored === undefined ? [] : this.#table.bindingPage(stored.no, query);
    });
  }

  routes(name: ExchangeName): RoutingGraph | undefined {
    return this.#snapshot(() => {
      const start = this.#table.byName(name);
      return start && this.#graph(this.#compiled(start));
    });
  }

  /** Runs a bind, and extends the cached exchange if that was its only change. */
  async whileBinding(
    id: ExchangeId,
    binding: Binding,
    bind: () => Promise<BindOutcome>,
  ): Promise<BindOutcome> {
    const before = this.#cache.get(id);
    const outcome = await bind();
    const extended = outcome === 'bound' && before && extendExchange(before, [binding]);
    // After any other change the stored revision is higher than this one, so the entry is never used.
    if (extended)
      this.#cache.set(id, {
        ...extended,
        revision: before.revision + 1,
        bindings: before.bindings + 1,
      });
    return outcome;
  }

  #graph(start: CompiledExchange): RoutingGraph {
    const byId = new Map<ExchangeId, CompiledExchange>();
    const byName = new Map<ExchangeName, CompiledExchange>();
    const waiting = [start];
    for (let one = waiting.pop(); one !== undefined; one = waiting.pop()) {
      if (byId.has(one.id)) continue;
      byId.set(one.id, one);
      byName.set(one.name, one);
      waiting.push(...this.#boundExchanges(one, byId));
    }
    return { start, byId: (id) => byId.get(id), byName: (name) => byName.get(name) };
  }

  #boundExchanges(
    { next, settings: { alternateExchange } }: CompiledExchange,
    cached: ReadonlyMap<ExchangeId, CompiledExchange>,
  ): readonly CompiledExchange[] {
    const bound = next.filter((id) => !cached.has(id)).map((id) => this.#table.byId(id));
    const alternate = alternateExchange && this.#table.byName(alternateExchange);
    return [...bound, alternate].flatMap((stored) => (stored ? [this.#compiled(stored)] : []));
  }

  #compiled({ no, revision, entry }: StoredExchange): CompiledExchange {
    const { exchangeId: id, name, settings } = entry;
    const cached = this.#cache.get(id);
    if (cached?.revision === revision) return cached.compiled;
    const bindings = this.#table.bindings(no);
    const compiled = compileExchange({ id, name, settings }, bindings);
    this.#cache.set(id, { revision, compiled, bindings: bindings.length });
    return compiled;
  }

  /** Reads several rows from one consistent snapshot. */
  #snapshot<Result>(read: () => Result): Result {
    this.#database.exec('BEGIN');
    try {
      return read();
    } finally {
      this.#database.exec('ROLLBACK');
    }
  }
}
