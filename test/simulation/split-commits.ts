/**
 * DynamoDB's two-phase commit. The underlying table holds the decided outcome of every transaction,
 * which is what the oracle checks. Until an item commits, reads through this view still return its
 * previous value, and writes and transactional reads of it conflict.
 */
import type {
  Item,
  ItemKey,
  QueryRequest,
  TransactionStep,
} from '../../lib/stores/aws/shared/table.ts';
import { keyOf } from './expressions/plan-write.ts';
import { storedItem } from './expressions/stored-form.ts';
import type { MemoryTable } from './memory-table.ts';
import { createStoredItems } from './stored-items.ts';

export class SplitCommits {
  /** Called when an item commits while others are still locked. */
  onPartlyVisible: (() => void) | undefined;
  readonly #table: MemoryTable;
  readonly #visible = createStoredItems();
  /** The value that each locked item takes when it commits. */
  readonly #pending = new Map<string, Item | undefined>();

  /** The table must be empty. */
  constructor(table: MemoryTable) {
    this.#table = table;
    table.watch(({ key, after }) => {
      if (this.#pending.has(idOf(key))) this.#pending.set(idOf(key), after);
      else this.#visible.set(key, after);
    });
  }

  get hasPending() {
    return this.#pending.size > 0;
  }

  conflicts(keys: readonly ItemKey[]) {
    return this.hasPending && keys.some((key) => this.#pending.has(idOf(key)));
  }

  /** Decides a transaction and locks its items, condition checks included, until each is committed. */
  async prepare(steps: readonly TransactionStep[], token: string) {
    const keys = steps.map(keyOf);
    for (const key of keys) this.#pending.set(idOf(key), this.#visible.get(key));
    const result = await this.#table.transact(steps, token);
    if (result.kind === 'done') return { result, locked: keys };
    for (const key of keys) this.#pending.delete(idOf(key));
    return { result, locked: [] };
  }

  commit(key: ItemKey) {
    this.#visible.set(key, this.#pending.get(idOf(key)));
    this.#pending.delete(idOf(key));
    if (this.hasPending) this.onPartlyVisible?.();
  }

  /** What a restore to this moment would contain. */
  visibleItems() {
    return this.#visible.all().map(storedItem);
  }

  async get(key: ItemKey) {
    return this.hasPending ? (await this.getMany([key]))[0] : await this.#table.get(key);
  }

  async getMany(keys: readonly ItemKey[]) {
    if (!this.hasPending) return await this.#table.getMany(keys);
    return keys.flatMap((key) => this.#visible.get(key) ?? []).map(storedItem);
  }

  async query(request: QueryRequest) {
    if (!this.hasPending) return await this.#table.query(request);
    const page = this.#visible.query(request);
    return { ...page, items: page.items.map(storedItem) };
  }
}

function idOf({ k, s }: ItemKey) {
  return `${k}\0${s}`;
}
