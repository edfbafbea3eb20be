/**
 * Lets the filtered live readers of a stream share one read of its new messages, and bounds the memory of their other
 * scans (SPEC LR22). Otherwise each reader of one key would load and search the messages of all keys.
 */
import { LRUCache } from 'lru-cache';
import type { MessageFilter } from '../../core/filter/filter.ts';
import type { Offset, StreamId } from '../../core/log/ids.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { ChunkRange, LogStore, ScannedChunks, StoredChunk } from '../../ports/log-store.ts';
import { noneIfLost } from '../../ports/store-error.ts';
import { KeyedMutex } from '../shared/keyed-mutex.ts';
import type { PageRequest, ReadPage } from './read-page.ts';
import { type Scan, scanPage } from './scan-page.ts';
import { ScanWindow } from './scan-window.ts';

const MIB = 1024 * 1024;
const WINDOW_BYTES_MAX = MIB;
const ROUND_BYTES_MAX = 8 * MIB;
/** A reader that is further behind has nobody to share with. */
const LAG_MESSAGES_MAX = 100_000;
/** Across streams. */
const CACHE_BYTES_MAX = 32 * MIB;
/** Reads of the store that run at once, each of about a window. */
const LANES = 32;

export interface LiveScanner {
  /** `wake` is the latest wake-up of the reader's watch, once it has waited. */
  read(request: PageRequest, wake: object | undefined): Promise<ReadPage>;
  /** Must be called exactly once. */
  close(): void;
}

interface Audience {
  readers: number;
  /** Where the last window that was loaded ends. */
  frontier?: Offset;
}

interface Reader {
  readonly audience: Audience;
  /** It keeps up with the tail, so others want the same messages. */
  isLive: boolean;
  /** Of the window that it searched last. A page can end inside that. */
  windowKey?: string;
}

export class SharedScans {
  readonly #log: LogStore;
  readonly #audiences = new Map<StreamId, Audience>();
  /** A read that began after a wake-up serves every reader that it woke. */
  readonly #tails = new WeakMap<object, Promise<StreamState | undefined>>();
  /** By stream and first offset. Readers stop at the end of a window, so they ask for the same ones. */
  readonly #windows = new LRUCache<string, ScanWindow>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: ({ memoryBytes }) => memoryBytes,
  });
  readonly #loading = new Map<string, Promise<ScanWindow>>();
  readonly #lanes = new KeyedMutex();
  #lastLane = 0;

  constructor(log: LogStore) {
    this.#log = log;
  }

  open(streamId: StreamId, scan: Scan): LiveScanner {
    const audience = this.#audiences.getOrInsert(streamId, { readers: 0 });
    audience.readers++;
    const reader: Reader = { audience, isLive: false };
    const source = {
      tail: this.#log.tail.bind(this.#log),
      scanChunks: (range: ChunkRange, filter: MessageFilter) => this.#scan(reader, range, filter),
    };
    let usedWake: object | undefined;
    return {
      read: async (request, wake) => {
        if (wake === undefined || wake === usedWake) return await scanPage(source, request, scan);
        usedWake = wake;
        reader.isLive = true;
        const loadedState = await this.#tailAfter(wake, request);
        // The reader may have read a newer tail by itself.
        const isCurrent = loadedState !== undefined && loadedState.next >= request.from;
        return await scanPage(source, isCurrent ? { ...request, loadedState } : request, scan);
      },
      close: () => {
        if (--audience.readers === 0) this.#audiences.delete(streamId);
      },
    };
  }

  #tailAfter(wake: object, { stream }: PageRequest): Promise<StreamState | undefined> {
    const tail = this.#tails.get(wake) ?? this.#log.tail(stream);
    this.#tails.set(wake, tail);
    return tail;
  }

  /** Searches several windows, because a key's lookup is too cheap to take a turn for each. */
  async #scan(reader: Reader, range: ChunkRange, filter: MessageFilter): Promise<ScannedChunks> {
    const chunks: StoredChunk[] = [];
    let rest = range;
    let searchedBytes = 0;
    while (rest.from < rest.end && rest.bytesMax > 0 && searchedBytes < ROUND_BYTES_MAX) {
      const window = await this.#windowFor(reader, rest);
      if (window === undefined || !window.has(rest.from)) break;
      const found = window.scan(rest, filter);
      let { bytesMax } = rest;
      for (const chunk of found.chunks) {
        chunks.push(chunk);
        bytesMax -= chunk.bytes;
      }
      rest = { ...rest, from: found.end, bytesMax };
      searchedBytes += window.memoryBytes;
    }
    if (rest.from > range.from) return { chunks, end: rest.from };
    return await this.#inLane(() => this.#log.scanChunks(range, filter));
  }

  /** Undefined for a reader that is alone or catching up, because its own scan can skip packed blocks. */
  #windowFor(reader: Reader, range: ChunkRange): Promise<ScanWindow> | ScanWindow | undefined {
    const { audience, windowKey = '' } = reader;
    const last = this.#windows.get(windowKey);
    if (last?.has(range.from)) return last;
    const key = keyOf(range);
    reader.windowKey = key;
    const known = this.#windows.get(key) ?? this.#loading.get(key);
    if (known !== undefined) return known;
    const isLive = reader.isLive || range.from === audience.frontier;
    if (!isLive || audience.readers === 1 || range.end - range.from > LAG_MESSAGES_MAX)
      return undefined;
    const loading = this.#load(key, range, audience).finally(() => this.#loading.delete(key));
    this.#loading.set(key, loading);
    return loading;
  }

  async #load(key: string, range: ChunkRange, audience: Audience): Promise<ScanWindow> {
    const { streamId, from, end } = range;
    // Each reader's own scan then reports lost messages, after those before them.
    const chunks = await this.#inLane(() =>
      this.#log.readChunks({ streamId, from, end, bytesMax: WINDOW_BYTES_MAX }).catch(noneIfLost),
    );
    const window = new ScanWindow(chunks);
    if (window.has(from)) {
      this.#windows.set(key, window);
      audience.frontier = window.end;
    }
    return window;
  }

  #inLane<Result>(read: () => Promise<Result>): Promise<Result> {
    this.#lastLane = (this.#lastLane + 1) % LANES;
    return this.#lanes.run(String(this.#lastLane), read);
  }
}

function keyOf({ streamId, from }: ChunkRange): string {
  return `${streamId} ${from}`;
}
