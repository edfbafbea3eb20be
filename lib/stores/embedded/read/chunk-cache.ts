/**
 * Caches large decoded chunks, so that readers with small pages do not decompress a chunk once per page. The caller
 * must check that a cached chunk is still retained.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';

/** Smaller chunks are cheaper to decode than to look up. */
const CHUNK_BYTES_MIN = 32 * 1024;
/** Four of the largest requests. */
const BYTES_MAX = 16 * 1024 * 1024;

/**
 * For chunks that a reader has passed, which only the readers close behind it need. A long scan would otherwise keep each
 * buffer until it is old, and only a full garbage collection could free it.
 */
export const PASSED_BYTES_MAX = 4 * 1024 * 1024;

interface Entry {
  readonly streamId: StreamId;
  readonly chunk: StoredChunk;
  readonly isPassed: boolean;
}

export class ChunkCache {
  /** Most recently used last. There are few entries, so a linear search takes microseconds. */
  readonly #entries: Entry[] = [];
  readonly #bytes = { passed: 0, open: 0 };

  /** The chunk that holds this offset. */
  find(streamId: StreamId, offset: number): StoredChunk | undefined {
    const index = this.#entries.findLastIndex(
      (entry) => entry.streamId === streamId && holds(entry.chunk, offset),
    );
    const [entry] = index < 0 ? [] : this.#entries.splice(index, 1);
    if (entry !== undefined) this.#entries.push(entry);
    return entry?.chunk;
  }

  add(streamId: StreamId, chunk: StoredChunk, isPassed: boolean): void {
    if (chunk.records.length < CHUNK_BYTES_MIN) return;
    const kind = isPassed ? 'passed' : 'open';
    while (this.#bytes[kind] + chunk.records.length > (isPassed ? PASSED_BYTES_MAX : BYTES_MAX)) {
      const index = this.#entries.findIndex((entry) => entry.isPassed === isPassed);
      if (index < 0) break;
      this.#bytes[kind] -= this.#entries.splice(index, 1)[0]?.chunk.records.length ?? 0;
    }
    this.#entries.push({ streamId, chunk, isPassed });
    this.#bytes[kind] += chunk.records.length;
  }
}

function holds({ base, count }: StoredChunk, offset: number): boolean {
  return base <= offset && offset < base + count;
}
