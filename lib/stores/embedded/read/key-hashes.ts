/**
 * Caches a hash of the key of each unpacked message that a read by key has decoded, so that later reads skip to their
 * matches (SPEC FL4). The message at an offset never changes, so nothing is invalidated.
 */
import type { LRUCache } from 'lru-cache';
import type { StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { recordKey, skipRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { hashOfKey } from '../../format/segments/key-index.ts';
import { createCache } from '../shared/cache.ts';

/** A cache entry holds the hashes of this many consecutive offsets. */
const WINDOW_MESSAGES = 1_024;
/** 16 MiB, for four million messages. */
const WINDOWS_MAX = 4_096;

/** The hashes of keys are odd, so they differ from both. */
const UNKNOWN = 0;
const NO_KEY = 2;

export function hashKey(key: Uint8Array | undefined): number {
  return key === undefined ? NO_KEY : (hashOfKey(key) << 1) | 1;
}

export class KeyHashes {
  readonly #windows: LRUCache<string, Int32Array>;

  constructor(windowsMax = WINDOWS_MAX) {
    this.#windows = createCache(windowsMax);
  }

  add(streamId: StreamId, chunk: StoredChunk): void {
    if (this.#has(streamId, chunk)) return;
    const reader = new VarintReader(chunk.records);
    const end = chunk.base + chunk.count;
    for (let at: number = chunk.base; at < end;) {
      const name = windowName(streamId, at);
      const hashes = this.#windows.get(name) ?? new Int32Array(WINDOW_MESSAGES);
      this.#windows.set(name, hashes);
      for (const stop = Math.min(windowEnd(at), end); at < stop; at++) {
        hashes[at % WINDOW_MESSAGES] = hashKey(recordKey(reader));
        skipRecord(reader);
      }
    }
  }

  /** The first offset in [from, end) whose message has this hash or is unknown, or else `end`. */
  nextCandidate(
    { streamId, from, end }: { streamId: StreamId; from: number; end: number },
    hash: number,
  ): number {
    for (let at = from; at < end;) {
      const hashes = this.#windows.get(windowName(streamId, at));
      if (hashes === undefined) return at;
      for (const stop = Math.min(windowEnd(at), end); at < stop; at++) {
        const known = hashes[at % WINDOW_MESSAGES];
        if (known === hash || known === UNKNOWN) return at;
      }
    }
    return end;
  }

  /** Chunks are added whole and windows are evicted whole, so one offset in each window decides. */
  #has(streamId: StreamId, { base, count }: StoredChunk): boolean {
    for (let at: number = base; at < base + count; at = windowEnd(at)) {
      const known = this.#windows.get(windowName(streamId, at))?.[at % WINDOW_MESSAGES];
      if ((known ?? UNKNOWN) === UNKNOWN) return false;
    }
    return true;
  }
}

function windowName(streamId: StreamId, at: number): string {
  return `${streamId} ${Math.floor(at / WINDOW_MESSAGES)}`;
}

function windowEnd(at: number): number {
  return at - (at % WINDOW_MESSAGES) + WINDOW_MESSAGES;
}
