/**
 * Caches message keys for key-ordered groups (SPEC S13). Messages are immutable, so entries never go stale. Keys are
 * cached in pages because each receive needs the keys of all waiting messages.
 */
import { LRUCache } from 'lru-cache';
import type { KeyOf } from '../../core/groups/key-order.ts';
import { endOf, type OffsetRuns, offsetsOf, runsOf } from '../../core/groups/offset-runs.ts';
import { offset } from '../../core/log/ids.ts';
import type { LogStore, StoredChunk } from '../../ports/log-store.ts';
import { LostMessages } from '../../ports/store-error.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { LoadedGroup } from './load-group.ts';

const CACHE_BYTES_MAX = 50_000_000;
const ENTRY_BYTES = 40;
const PAGE_MESSAGES = 64;
const READ_BYTES_MAX = 1024 * 1024;

/** Null means that the message has no key; undefined means that it has not been read. */
type Page = (string | null | undefined)[];
type Log = Pick<LogStore, 'readChunks' | 'tail'>;

const decoder = new TextDecoder();

export class MessageKeys {
  readonly #log: Log;
  /** Bounded by size, because an entry limit would preallocate memory even if no group is key-ordered. */
  readonly #pages = new LRUCache<string, Readonly<Page>>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: (page) =>
      page.reduce((sum, key) => sum + (key?.length ?? 0), PAGE_MESSAGES * ENTRY_BYTES),
  });

  constructor(log: Log) {
    this.#log = log;
  }

  /** Returns a lookup for the keys of `runs`. Lost and dropped messages have no key. */
  async of(loaded: LoadedGroup, runs: OffsetRuns): Promise<KeyOf> {
    const nameOf = (page: number) => `${loaded.stream.streamId} ${page}`;
    const keys = new PagedKeys((page) => this.#pages.get(nameOf(page)));
    const unknown = [...offsetsOf(runs)].filter((at) => keys.get(at) === undefined);
    // A chunk can hold many of the runs.
    let readTo = 0;
    for (const run of runsOf(unknown)) {
      for await (const chunk of this.#chunks(loaded, Math.max(run.first, readTo), endOf(run))) {
        keys.add(chunk);
        readTo = chunk.base + chunk.count;
      }
    }
    for (const [number, page] of keys.added) this.#pages.set(nameOf(number), page);
    return (at) => keys.get(at) ?? undefined;
  }

  async *#chunks(loaded: LoadedGroup, first: number, end: number): AsyncGenerator<StoredChunk> {
    const { streamId } = loaded.stream;
    for (let from = first; from < end;) {
      const range = { streamId, from: offset(from), end: offset(end), bytesMax: READ_BYTES_MAX };
      const found = await this.#log.readChunks(range).catch(ifLost);
      if (found instanceof LostMessages) {
        from = Math.max(found.end, from + 1);
        continue;
      }
      yield* found;
      const last = found.at(-1);
      from = last === undefined ? await this.#retainedAfter(loaded, from) : last.base + last.count;
    }
  }

  /** Finds where to resume after a concurrent drop. Later messages may be in flight, so their keys matter. */
  async #retainedAfter({ reference, stream }: LoadedGroup, dropped: number): Promise<number> {
    const now = await this.#log.tail(reference.stream);
    const goesOn = now?.streamId === stream.streamId && now.first > dropped;
    return goesOn ? now.first : Number.POSITIVE_INFINITY;
  }
}

/** Copies the pages for one lookup, so that cache eviction cannot affect it. */
class PagedKeys {
  readonly added = new Map<number, Page>();
  readonly #pages = new Map<number, Page>();
  readonly #cached: (page: number) => Readonly<Page> | undefined;

  constructor(cached: (page: number) => Readonly<Page> | undefined) {
    this.#cached = cached;
  }

  get(at: number): Page[number] {
    return this.#page(Math.floor(at / PAGE_MESSAGES))[at % PAGE_MESSAGES];
  }

  add({ base, count, records }: StoredChunk): void {
    const reader = new VarintReader(records);
    for (let at: number = base; at < base + count; at++) {
      const { key } = decodeRecord(reader);
      const number = Math.floor(at / PAGE_MESSAGES);
      const page = this.#page(number);
      page[at % PAGE_MESSAGES] = key === undefined ? null : decoder.decode(key);
      this.added.set(number, page);
    }
  }

  #page(number: number): Page {
    let page = this.#pages.get(number);
    if (page === undefined) {
      page = [...(this.#cached(number) ?? [])];
      this.#pages.set(number, page);
    }
    return page;
  }
}

function ifLost(error: unknown): LostMessages {
  if (error instanceof LostMessages) return error;
  throw error;
}
