/**
 * Caches each stream's most recently queried index items, for readers that page through them. Entries
 * expire because chunk objects are deleted an hour after packing.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';

/** About 2 KiB each. */
const ITEMS_MAX = 1_000;
/** More than a push runner reads ahead. */
const STREAM_ITEMS_MAX = 64;
/** Even with a five-minute presigned URL, this is well within the grace period (PROTOCOL R5). */
const TTL_MS = 10 * 60_000;

interface CachedItem {
  readonly refs: readonly PlacedRef[];
  readonly atMs: number;
}

interface CachedItems {
  /** The most recently queried is last. */
  readonly items: readonly CachedItem[];
  /** The item in which the latest read began. */
  start?: CachedItem | undefined;
}

export class RefCache {
  readonly #clock: Pick<Clock, 'elapsedMs'>;
  readonly #streamItemsMax: number;
  readonly #streams = recentEntries<StreamId, CachedItems>(ITEMS_MAX);

  constructor(clock: Pick<Clock, 'elapsedMs'>, streamItemsMax: number = STREAM_ITEMS_MAX) {
    this.#clock = clock;
    this.#streamItemsMax = streamItemsMax;
  }

  holding(id: StreamId, offset: number): readonly PlacedRef[] | undefined {
    return this.#streams.get(id)?.items.findLast((item) => this.#holds(item, offset))?.refs;
  }

  /** Takes the refs of consecutive items. */
  keep(id: StreamId, queried: readonly (readonly PlacedRef[])[]): void {
    const atMs = this.#clock.elapsedMs();
    const added = queried.filter((refs) => refs.length > 0).map((refs) => ({ refs, atMs }));
    if (added.length === 0) return;
    const bases = new Set(queried.map(([first]) => first?.base));
    const cached = this.#streams.get(id);
    const others = cached?.items.filter(({ refs }) => !bases.has(refs[0]?.base)) ?? [];
    const items = [...others, ...added].slice(-this.#streamItemsMax);
    this.#streams.set(id, { items, start: cached?.start }, { size: items.length });
  }

  recordStart(id: StreamId, offset: number): void {
    const cached = this.#streams.get(id);
    if (cached) cached.start = cached.items.findLast((item) => this.#holds(item, offset));
  }

  /** Whether the offset is in the item in which the latest read began. */
  isNearStart(id: StreamId, offset: number): boolean {
    const start = this.#streams.get(id)?.start;
    return start !== undefined && this.#holds(start, offset);
  }

  evict(id: StreamId): void {
    this.#streams.delete(id);
  }

  #holds({ refs, atMs }: CachedItem, offset: number): boolean {
    const isInside = (refs[0]?.base ?? 0) <= offset && offset < (refs.at(-1)?.end ?? 0);
    return isInside && this.#clock.elapsedMs() - atMs < TTL_MS;
  }
}
