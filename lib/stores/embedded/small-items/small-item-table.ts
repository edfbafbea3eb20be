/** The small items. Their table is named after MQTT, their first user. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type {
  ItemKind,
  ItemPage,
  ItemQuery,
  ItemSwap,
  SmallItem,
} from '../../../ports/small-items.ts';
import { blobOf, type Row, textOf } from '../sqlite/row-values.ts';
import { transact } from '../sqlite/transaction.ts';

const PAGE_ITEMS_MAX = 1_000;
const PAGE_BYTES_MAX = 1024 * 1024;
/** SQLite sorts every blob after every text. */
const AFTER_EVERY_KEY = new Uint8Array(1);

function itemOf(row: Row): SmallItem {
  return { key: textOf(row, 'key'), tag: textOf(row, 'tag'), value: blobOf(row, 'value') };
}

export class SmallItemTable {
  readonly #database: DatabaseSync;
  readonly #load: StatementSync;
  readonly #list: StatementSync;
  readonly #put: StatementSync;
  readonly #delete: StatementSync;

  constructor(database: DatabaseSync) {
    const select = 'SELECT key, tag, value FROM mqtt_item WHERE kind = ?';
    this.#database = database;
    this.#load = database.prepare(`${select} AND key = ?`);
    this.#list = database.prepare(`${select} AND key BETWEEN ? AND ? ORDER BY key`);
    this.#put = database.prepare('INSERT OR REPLACE INTO mqtt_item VALUES (?, ?, ?, ?)');
    this.#delete = database.prepare('DELETE FROM mqtt_item WHERE kind = ? AND key = ?');
  }

  load(kind: ItemKind, key: string): SmallItem | undefined {
    const row = this.#load.get(kind, key);
    return row && itemOf(row);
  }

  list(kind: ItemKind, { range, page = range?.from ?? '' }: ItemQuery): ItemPage {
    const items: SmallItem[] = [];
    let bytes = 0;
    for (const row of this.#list.iterate(kind, page, range?.to ?? AFTER_EVERY_KEY)) {
      const item = itemOf(row);
      if (items.length === PAGE_ITEMS_MAX || bytes >= PAGE_BYTES_MAX)
        return { items, next: item.key };
      items.push(item);
      bytes += item.value.length;
    }
    return { items };
  }

  swap(swaps: readonly ItemSwap[]): boolean[] {
    return transact(this.#database, () =>
      swaps.map(({ kind, key, expected, next }) => {
        const tag = this.load(kind, key)?.tag;
        if (tag !== expected) return tag === next?.tag;
        if (next) this.#put.run(kind, key, next.tag, next.value);
        else this.#delete.run(kind, key);
        return true;
      }),
    );
  }
}
