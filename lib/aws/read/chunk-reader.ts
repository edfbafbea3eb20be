/**
 * Reads immutable chunk objects through an LRU cache. Concurrent reads of an object share one
 * request.
 */
import { LRUCache } from 'lru-cache';
import type { StreamId } from '../../core/log/ids.ts';
import { offset } from '../../core/log/ids.ts';
import { decodeChunkObject, type ObjectPart } from '../../format/chunk-object.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import type { TailRef } from '../../format/tail-ref.ts';
import type { Clock } from '../../ports/clock.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import { corruptError } from '../../ports/store-error.ts';
import { bundleName, flushDueMs, type Stores } from '../express/bundle.ts';
import { bytesOf } from '../shared/attribute.ts';
import { expressKey } from '../shared/table-key.ts';
import type { Bundle, PlacedRef } from '../streams/placed-refs.ts';
import { refsBefore } from '../streams/stream-index.ts';
import { ReadWindow } from './read-window.ts';

/** Sixteen maximum-size requests. */
export const CACHE_BYTES_DEFAULT = 64 * 1024 * 1024;
/** Estimated memory overhead. */
const [ENTRY_BYTES, PART_BYTES] = [512, 256];

type Loading = Promise<readonly ObjectPart[] | undefined>;

type Dependencies = Stores & { readonly clock: Clock };

/** The chunks are undefined if the object is missing. */
type LoadedRef = readonly [PlacedRef, readonly StoredChunk[] | undefined];

interface LoadOptions {
  /** Bypasses the cache, so that one-time scans do not evict hot objects. */
  readonly isOnce?: boolean;
  readonly windowBytes?: number;
}

interface Read extends LoadOptions {
  readonly streamId: StreamId;
  /** An earlier bundle was missing, so express chunks are looked for in the table first. */
  readonly isFlushLate?: boolean;
}

/** One place in the window: consecutive refs of a bundle that should be in S3, or else a single ref. */
interface Request {
  readonly bundle: Bundle | undefined;
  readonly refs: [PlacedRef, ...PlacedRef[]];
  bytes: number;
}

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

  /**
   * {@link load} for each ref, concurrently and in order. Flushes also work in order, so from the first missing bundle
   * on, each ref takes its own place in the window. That bounds the table reads.
   */
  async *loadAll(
    streamId: StreamId,
    refs: readonly PlacedRef[],
    options: LoadOptions = {},
  ): AsyncGenerator<LoadedRef> {
    const read = { ...options, streamId };
    const requests = this.#requestsFor(read, refs);
    const send = (request: Request) => this.#send(read, request);
    let count = 0;
    for await (const [, loaded] of this.window.load(requests, send, read.windowBytes)) {
      if (loaded === undefined) break;
      yield* loaded;
      count += loaded.length;
    }
    const loadLate = (ref: PlacedRef) => this.#loadRef({ ...read, isFlushLate: true }, ref);
    yield* this.window.load(refs.slice(count), loadLate, read.windowBytes);
  }

  /** Caches this process's own writes for its live readers. */
  keep(streamId: StreamId, { ulid }: TailRef, parts: readonly ObjectPart[]): void {
    const own = parts.map(copyPart);
    this.#store(chunkObjectName({ streamId, ulid }), Promise.resolve(own), own);
  }

  #requestsFor({ streamId, isOnce }: Read, refs: readonly PlacedRef[]): readonly Request[] {
    const isCached = ({ ulid }: PlacedRef) =>
      !isOnce && this.#recent.has(chunkObjectName({ streamId, ulid }));
    const requests: Request[] = [];
    for (const ref of refs) {
      const last = requests.at(-1);
      if (last?.bundle !== undefined && last.bundle === ref.bundle) {
        last.refs.push(ref);
        last.bytes += ref.bytes;
      } else {
        const bundle = this.#isFlushDue(ref) && !isCached(ref) ? ref.bundle : undefined;
        requests.push({ bundle, refs: [ref], bytes: ref.bytes });
      }
    }
    return requests;
  }

  /** Returns undefined if the request's bundle is missing. */
  async #send(
    read: Read,
    { bundle, refs, bytes }: Request,
  ): Promise<readonly LoadedRef[] | undefined> {
    if (bundle === undefined) return [[refs[0], await this.#loadRef(read, refs[0])]];
    const parts = await this.#readBundle(read, bundle, bytes);
    return parts && refs.map((ref) => [ref, placeParts(partsOfRef(parts, bundle, ref), ref)]);
  }

  async #loadRef(read: Read, ref: PlacedRef): Promise<readonly StoredChunk[] | undefined> {
    const name = chunkObjectName({ streamId: read.streamId, ulid: ref.ulid });
    const load = () => (ref.isExpress ? this.#readExpress(read, ref) : this.#read(name));
    const parts = await (read.isOnce ? load() : this.#parts(name, ref.bytes, load));
    return parts && placeParts(parts, ref);
  }

  /** Such a chunk has most likely moved to its bundle already. */
  #isFlushDue({ bundle, ulid }: PlacedRef): boolean {
    return bundle !== undefined && this.#dependencies.clock.nowMs() > flushDueMs(ulid);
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

  async #read(name: string): Loading {
    const bytes = await this.#dependencies.objects.get(name);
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
    const { streamId, isFlushLate } = read;
    const { table } = this.#dependencies;
    const fromBundle = async (bundle: Bundle | undefined) => {
      const parts = bundle && (await this.#readBundle(read, bundle, ref.bytes));
      return parts && partsOfRef(parts, bundle, ref).map(copyPart);
    };
    const flushed = !isFlushLate && this.#isFlushDue(ref) && (await fromBundle(ref.bundle));
    if (flushed) return flushed;
    const key = expressKey(streamId, ref.ulid);
    const item = await table.get(key);
    if (item !== undefined) return decodeParts(bytesOf(item, 'b'), `item ${key.k} ${key.s}`);
    const indexed = ref.bundle ? [ref] : await refsBefore(table, streamId, ref.base);
    const bundle = indexed.find(({ base }) => base === ref.base)?.bundle;
    // The first attempt may join a request that was sent before the flush.
    return (await fromBundle(bundle)) ?? (await fromBundle(bundle));
  }
}

function decodeParts(bytes: Uint8Array, label: string): readonly ObjectPart[] {
  try {
    return decodeChunkObject(bytes, label);
  } catch (cause) {
    if (!(cause instanceof CorruptChunk)) throw cause;
    throw corruptError(cause.message, cause);
  }
}

/** A cached view would retain the whole bundle or request buffer. */
function copyPart(part: ObjectPart): ObjectPart {
  return { ...part, records: new Uint8Array(part.records) };
}

function partsOfRef(
  parts: readonly ObjectPart[],
  bundle: Bundle,
  ref: PlacedRef,
): readonly ObjectPart[] {
  let end = bundle.base;
  return parts.filter((part) => {
    end += part.count;
    return ref.base < end && end <= ref.end;
  });
}

/** Clamps timestamps so that they never decrease (SPEC O18). */
function placeParts(
  parts: readonly ObjectPart[],
  { base, timeBelowMs }: PlacedRef,
): readonly StoredChunk[] {
  let [next, time] = [base, timeBelowMs];
  return parts.map(({ timeMs, ...content }) => {
    const start = offset(next);
    next += content.count;
    time = Math.max(time, timeMs);
    return { ...content, base: start, timeMs: time };
  });
}
