/**
 * Reads immutable chunk objects through an LRU cache. Concurrent reads of an object share one
 * request.
 */
import { LRUCache } from 'lru-cache';
import type { StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { ignoreCorrupt, StoreError } from '../../../ports/store-error.ts';
import type { ObjectPart } from '../../format/chunk-object.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import type { TailRef } from '../../format/tail-ref.ts';
import { bundleName, type Stores } from '../express/bundle.ts';
import { bytesOf, textOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { expressKey } from '../shared/table-key.ts';
import { isThrottled, type Throttling } from '../shared/throttling.ts';
import type { Bundle, PlacedRef } from '../streams/placed-refs.ts';
import { refsBefore } from '../streams/stream-index.ts';
import { copyPart, decodeParts, matchesRef, partsOfRef, placeParts } from './chunk-parts.ts';
import {
  type ChunkRequest,
  expectedBundle,
  groupRequests,
  pacedRequestOf,
} from './chunk-requests.ts';
import { ReadWindow, Replacement, type WindowOptions } from './read-window.ts';

/** Sixteen maximum-size requests. */
export const CACHE_BYTES_DEFAULT = 64 * 1024 * 1024;
/** Estimated memory overhead. */
const [ENTRY_BYTES, PART_BYTES] = [512, 256];

type Loading = Promise<readonly ObjectPart[] | undefined>;

type Dependencies = Stores & Throttling;

/** The chunks are undefined if the object is missing. */
type LoadedRef = readonly [PlacedRef, readonly StoredChunk[] | undefined];

interface LoadOptions extends WindowOptions {
  /** Bypasses the cache, so that one-time scans do not evict hot objects. */
  readonly isOnce?: boolean;
}

interface Read extends LoadOptions {
  readonly streamId: StreamId;
  /** Looks for an express chunk in the table first, even if its flush is due. */
  readonly isItemFirst?: boolean;
  /** The result of a batch read that includes the ref's item, by sort key. */
  readonly items?: Promise<ReadonlyMap<string, Item>>;
}

type Response = readonly LoadedRef[] | Replacement<ChunkRequest>;

export class ChunkReader {
  readonly #dependencies: Dependencies;
  /** Uncached reads in flight, which the refs of a bundle share. */
  readonly #bundles = new Map<string, Loading>();
  readonly #recent: LRUCache<string, { readonly loading: Loading }>;
  /** Reads by key and the indexer share it. */
  readonly window: ReadWindow;

  constructor(dependencies: Dependencies, cacheBytes = CACHE_BYTES_DEFAULT, memoryShare = 1) {
    this.#dependencies = dependencies;
    const maxSize = Math.ceil(cacheBytes * memoryShare);
    this.#recent = new LRUCache({ maxSize, maxEntrySize: maxSize });
    this.window = new ReadWindow(memoryShare);
  }

  /** Returns undefined if the object is missing. */
  load(streamId: StreamId, ref: PlacedRef): Promise<readonly StoredChunk[] | undefined> {
    return this.#loadRef({ streamId }, ref);
  }

  /** {@link load} without the cache. */
  loadOnce(streamId: StreamId, ref: PlacedRef): Promise<readonly StoredChunk[] | undefined> {
    return this.#loadRef({ streamId, isOnce: true }, ref);
  }

  /** For a chunk in S3. It uses the cache but adds nothing, so that the signal aborts no other read. */
  loadParts(streamId: StreamId, { ulid }: TailRef, signal: AbortSignal): Loading {
    const name = chunkObjectName({ streamId, ulid });
    return this.#recent.get(name)?.loading ?? this.#read(name, signal);
  }

  /** {@link load} for each ref, concurrently and in order. */
  async *loadAll(
    streamId: StreamId,
    refs: readonly PlacedRef[],
    options: LoadOptions = {},
  ): AsyncGenerator<LoadedRef> {
    const read = { ...options, streamId, isItemFirst: true };
    const nowMs = this.#dependencies.clock.nowMs();
    const requests = groupRequests(refs, (ref) => {
      const bundle = expectedBundle(streamId, ref, nowMs);
      return bundle && !this.#isCached(read, ref) ? bundle : undefined;
    });
    const send = (request: ChunkRequest): Promise<Response> => this.#send(read, request);
    for await (const [, loaded] of this.window.load(requests, send, options))
      for (const one of loaded) yield one;
  }

  /** Caches this process's own writes for its live readers. */
  keep(streamId: StreamId, { ulid }: TailRef, parts: readonly ObjectPart[]): void {
    const own = parts.map(copyPart);
    this.#store(chunkObjectName({ streamId, ulid }), Promise.resolve(own), own);
  }

  #isCached({ streamId, isOnce }: Read, { ulid }: PlacedRef): boolean {
    return !isOnce && this.#recent.has(chunkObjectName({ streamId, ulid }));
  }

  async #send(read: Read, request: ChunkRequest): Promise<Response> {
    const { bundle, refs } = request;
    const [first] = refs;
    if (bundle === undefined) {
      if (first && refs.length === 1) return [[first, await this.#loadRef(read, first)]];
      const batch = await this.#loadBatch(read, refs);
      return batch ?? new Replacement(refs.map(pacedRequestOf));
    }
    const loaded = await (first?.derivedBundle
      ? this.#loadDerived(read, bundle, request)
      : this.#loadBundle(read, bundle, request));
    return loaded ?? new Replacement(groupRequests(refs, () => undefined));
  }

  /** Returns undefined if the bundle is missing. */
  async #loadBundle(
    read: Read,
    bundle: Bundle,
    { refs, bytes }: ChunkRequest,
  ): Promise<readonly LoadedRef[] | undefined> {
    const parts = await this.#readBundle(read, bundle, bytes);
    return parts && refs.map((ref) => [ref, placeParts(partsOfRef(parts, bundle, ref), ref)]);
  }

  /** Returns undefined if the bundle would save no request, or is unusable for any reason (PROTOCOL R46). */
  async #loadDerived(
    read: Read,
    bundle: Bundle,
    request: ChunkRequest,
  ): Promise<readonly LoadedRef[] | undefined> {
    if (request.refs.length === 1 && !this.#recent.has(bundleName(read.streamId, bundle)))
      return undefined;
    try {
      const loaded = await this.#loadBundle(read, bundle, request);
      return loaded?.every(([ref, chunks = []]) => matchesRef(chunks, ref)) ? loaded : undefined;
    } catch (error) {
      if (error instanceof StoreError) return undefined;
      throw error;
    }
  }

  /**
   * Returns undefined if the items must be read one by one: to leave a throttled table's capacity to publishes, or to
   * report damage at its own ref.
   */
  async #loadBatch(
    read: Read,
    refs: readonly PlacedRef[],
  ): Promise<readonly LoadedRef[] | undefined> {
    if (isThrottled(this.#dependencies, 'read')) return undefined;
    const unread = new Set(refs.filter((ref) => !this.#isCached(read, ref)));
    const batched = unread.size > 1 ? { ...read, items: this.#readItems(read, [...unread]) } : read;
    const load = async (ref: PlacedRef): Promise<LoadedRef> => [
      ref,
      await this.#loadRef(unread.has(ref) ? batched : read, ref),
    ];
    return await Promise.all(refs.map(load)).catch(ignoreCorrupt);
  }

  async #readItems(
    { streamId }: Read,
    refs: readonly PlacedRef[],
  ): Promise<ReadonlyMap<string, Item>> {
    const keys = refs.map(({ ulid }) => expressKey(streamId, ulid));
    const items = await this.#dependencies.table.getMany(keys);
    return new Map(items.map((item) => [textOf(item, 's'), item]));
  }

  async #loadRef(read: Read, ref: PlacedRef): Promise<readonly StoredChunk[] | undefined> {
    const name = chunkObjectName({ streamId: read.streamId, ulid: ref.ulid });
    const load = () => (ref.isExpress ? this.#readExpress(read, ref) : this.#read(name));
    const parts = await (read.isOnce ? load() : this.#parts(name, ref.bytes, load));
    return parts && placeParts(parts, ref);
  }

  #parts(name: string, bytes: number, read = (object: string) => this.#read(object)): Loading {
    const cached = this.#recent.get(name);
    if (cached !== undefined) return cached.loading;

    const entry = { loading: read(name) };
    const settle = (parts?: readonly ObjectPart[]) => {
      if (this.#recent.peek(name) !== entry) return;
      // Failures and misses are not cached.
      this.#recent.delete(name);
      if (parts !== undefined) this.#store(name, entry.loading, parts);
    };
    this.#recent.set(name, entry, { size: bytes + ENTRY_BYTES });
    entry.loading.then(settle, () => settle());
    return entry.loading;
  }

  /** Sized by encoded bytes, which can far exceed logical bytes. */
  #store(name: string, loading: Loading, parts: readonly ObjectPart[]): void {
    const size = parts.reduce((sum, { records }) => sum + PART_BYTES + records.length, ENTRY_BYTES);
    this.#recent.set(name, { loading }, { size });
  }

  async #read(name: string, signal?: AbortSignal): Loading {
    const bytes = await this.#dependencies.objects.get(name, signal);
    return bytes && decodeParts(bytes, `object ${name}`);
  }

  #readBundle({ streamId, isOnce }: Read, bundle: Bundle, bytes: number): Loading {
    const name = bundleName(streamId, bundle);
    if (!isOnce) return this.#parts(name, bytes);
    const loading =
      this.#bundles.get(name) ?? this.#read(name).finally(() => this.#bundles.delete(name));
    this.#bundles.set(name, loading);
    return loading;
  }

  /** Reads the item and then the bundle, the direction in which chunks move (PROTOCOL R26). */
  async #readExpress(read: Read, ref: PlacedRef): Loading {
    const { streamId, isItemFirst, items } = read;
    const { table, clock } = this.#dependencies;
    const fromBundle = async (bundle: Bundle | undefined) => {
      const parts = bundle && (await this.#readBundle(read, bundle, ref.bytes));
      return parts && partsOfRef(parts, bundle, ref).map(copyPart);
    };
    const flushed =
      !isItemFirst && (await fromBundle(expectedBundle(streamId, ref, clock.nowMs())));
    if (flushed) return flushed;
    const key = expressKey(streamId, ref.ulid);
    const item = items === undefined ? await table.get(key) : (await items).get(key.s);
    if (item !== undefined) return decodeParts(bytesOf(item, 'b'), `item ${key.k} ${key.s}`);
    const indexed = ref.bundle ? [ref] : await refsBefore(table, streamId, ref.base);
    const bundle = indexed.find(({ base }) => base === ref.base)?.bundle;
    // The first attempt may join a request that was sent before the flush.
    return (await fromBundle(bundle)) ?? (await fromBundle(bundle));
  }
}
