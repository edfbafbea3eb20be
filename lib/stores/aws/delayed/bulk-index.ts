/**
 * The index of a bulk (PROTOCOL R12b), which never changes. Attributes: c the entries, in release order; h the arrival
 * time; j whether JSON bodies were validated.
 */
import { LRUCache } from 'lru-cache';
import { assert } from '../../../core/assert.ts';
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import { firstOf, type OffsetRuns, runOf, without } from '../../../core/groups/offset-runs.ts';
import {
  DELAYED_ID_BYTES,
  type DelayedRange,
  decodeBulkIndex,
  encodeBulkIndex,
} from '../../format/delayed-object.ts';
import {
  bytesOf,
  bytesValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import { getAllConfirmed } from '../shared/transaction-visibility.ts';
import type { PlannedTimer } from './timer-item.ts';

/** About half a million entries. */
const CACHE_BYTES = 16 * 1024 * 1024;
/** The objects of a decoded index, apart from its entries. */
const OVERHEAD_BYTES = 2_048;
const KEY_PREFIX = 'bulk';

export type BulkIndexCache = LRUCache<string, BulkIndex>;

export interface BulkSource {
  readonly table: Table;
  /** Releases and cancellations return to the same bulks. A scan reads each once, and passes no cache. */
  readonly bulkIndexes?: BulkIndexCache;
}

export function createBulkIndexCache(memoryShare: number): BulkIndexCache {
  return new LRUCache({
    maxSize: Math.ceil(CACHE_BYTES * memoryShare),
    sizeCalculation: (index) => index.memoryBytes,
  });
}

/** Keeps the entries in flat arrays, which take a fifth of the memory of objects. */
export class BulkIndex {
  readonly count: number;
  readonly heldMs: number;
  readonly jsonChecked: boolean;
  readonly storedBytes: number;
  readonly #ids: Buffer;
  /** Where each record starts in the object, and where the last one ends. */
  readonly #offsets: Uint32Array;
  readonly #logicalBytes: Uint32Array;

  constructor(key: string, item: Item) {
    const stored = bytesOf(item, 'c');
    const entries = decodeBulkIndex(stored, key);
    this.count = entries.length;
    this.heldMs = numberOf(item, 'h');
    this.jsonChecked = numberOf(item, 'j') === 1;
    this.storedBytes = stored.length;
    this.#ids = Buffer.alloc(this.count * DELAYED_ID_BYTES);
    this.#ids.write(entries.map(([id]) => id).join(''), 'hex');
    this.#offsets = new Uint32Array(this.count + 1);
    this.#logicalBytes = new Uint32Array(this.count);
    let end = 0;
    for (const [position, [, length, bytes]] of entries.entries()) {
      end += length;
      this.#offsets[position + 1] = end;
      this.#logicalBytes[position] = bytes;
    }
  }

  get memoryBytes(): number {
    return (
      OVERHEAD_BYTES + this.#ids.length + this.#offsets.byteLength + this.#logicalBytes.byteLength
    );
  }

  idAt(position: number): DelayedId {
    const start = position * DELAYED_ID_BYTES;
    return this.#ids.toString('hex', start, start + DELAYED_ID_BYTES) as DelayedId;
  }

  firstIdOf(positions: OffsetRuns): DelayedId {
    const first = firstOf(positions);
    assert(first !== undefined, 'no position of the bulk is selected');
    return this.idAt(first);
  }

  recordAt(position: number): DelayedRange {
    const offset = this.#offsets[position] ?? 0;
    return { offset, length: (this.#offsets[position + 1] ?? 0) - offset };
  }

  logicalBytesAt(position: number): number {
    return this.#logicalBytes[position] ?? 0;
  }

  /** The positions of the ids below `bound`. */
  before(bound: string): OffsetRuns {
    return this.#leading((id) => id < bound);
  }

  /** The positions of the ids up to and including `last`. */
  through(last: string): OffsetRuns {
    return this.#leading((id) => id <= last);
  }

  /** The position of the id, if the bulk has it. */
  only(id: DelayedId): OffsetRuns {
    return without(this.through(id), this.before(id));
  }

  #leading(matches: (id: DelayedId) => boolean): OffsetRuns {
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (matches(this.idAt(middle))) low = middle + 1;
      else high = middle;
    }
    return runOf(0, low);
  }
}

export function bulkIndexKey(key: string): ItemKey {
  return { k: `${KEY_PREFIX}${key}`, s: 'i' };
}

/** `timers` are in release order, and share the other fields of the last argument. */
export function encodeIndexItem(
  key: string,
  timers: readonly PlannedTimer[],
  { message, jsonChecked }: PlannedTimer,
): Item {
  const { k, s } = bulkIndexKey(key);
  const entries = timers.map(
    ({ message: { id, bytes }, record }) => [id, record.length, bytes] as const,
  );
  return {
    k: textValue(k),
    s: textValue(s),
    c: bytesValue(encodeBulkIndex(entries)),
    h: numberValue(message.heldMs),
    j: numberValue(Number(jsonChecked)),
  };
}

/** By the key of the bulk. Omits an index that is confirmed absent. */
export async function loadIndexes(
  { table, bulkIndexes }: BulkSource,
  keys: readonly string[],
): Promise<ReadonlyMap<string, BulkIndex>> {
  const indexes = new Map<string, BulkIndex>();
  for (const key of keys) {
    const cached = bulkIndexes?.get(key);
    if (cached !== undefined) indexes.set(key, cached);
  }
  const missing = keys.filter((key) => !indexes.has(key));
  for (const item of await getAllConfirmed(table, missing.map(bulkIndexKey))) {
    const key = textOf(item, 'k').slice(KEY_PREFIX.length);
    const index = new BulkIndex(key, item);
    indexes.set(key, index);
    bulkIndexes?.set(key, index);
  }
  return indexes;
}
