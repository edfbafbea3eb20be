/** Reads and verifies chunks from the run table. Each call sees the data committed when it began. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { StreamId } from '../../../core/log/ids.ts';
import type { ChunkPage } from '../../../ports/chunk-page.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import type { BlockFilter } from '../../format/segments/block-filter.ts';
import { blobOf, integerOf, type Row } from '../sqlite/row-values.ts';
import { type PlacedRef, placedRefs, readChunk } from '../streams/run-table.ts';
import { ChunkCache } from './chunk-cache.ts';
import { hashKey, KeyHashes } from './key-hashes.ts';

type Page = ChunkPage<BlockFilter>;

/** The page has passed over later runs, so a new query must seek to its position. */
const SKIPPED = Symbol('skipped');

/** A run's metadata, without its chunks. */
export interface RunMetadata {
  readonly base: number;
  readonly end: number;
  readonly lastMs: number;
  refs(): readonly PlacedRef[];
}

export class RunReader {
  readonly #from: StatementSync;
  readonly #before: StatementSync;
  readonly #readable: StatementSync;
  readonly #recent = new ChunkCache();
  readonly #keys = new KeyHashes();
  /** The cached chunks that were wholly retained when they were last read. */
  #retained = new WeakSet<StoredChunk>();

  constructor(database: DatabaseSync) {
    this.#from = database.prepare(
      `WITH of (no) AS (SELECT no FROM stream WHERE id = :streamId AND first <= :from)
       SELECT base, "end", refs, chunks FROM run WHERE stream = (SELECT no FROM of) AND base < :end
       AND base >= (SELECT max(base) FROM run WHERE stream = (SELECT no FROM of) AND base <= :from)
       AND "end" > :from ORDER BY base`,
    );
    this.#readable = database.prepare('SELECT 1 FROM stream WHERE id = ? AND first <= ?');
    this.#before = database.prepare(
      `SELECT base, "end", last_ms, refs FROM run
       WHERE stream = (SELECT no FROM stream WHERE id = ?) AND base <= ? ORDER BY base DESC LIMIT 1`,
    );
  }

  /** Call after messages are dropped. */
  forgetRetained(): void {
    this.#retained = new WeakSet();
  }

  /** True when the stream is there and has not dropped this message. */
  isReadable(streamId: StreamId, at: number): boolean {
    return this.#readable.get(streamId, at) !== undefined;
  }

  /**
   * Adds consecutive chunks to the page, except those known to lack its key. If the next run is not adjacent, returns
   * its name: the offsets in between are packed or missing.
   */
  addTo(page: Page): string | undefined {
    const isByKey = page.filter?.key !== undefined;
    if (isByKey && this.isReadable(page.range.streamId, page.next)) this.#skipOtherKeys(page);
    for (;;) {
      this.#addRecent(page);
      if (page.isFull()) return undefined;
      const outcome = this.#addRuns(page);
      if (outcome !== SKIPPED) return outcome;
    }
  }

  #addRuns(page: Page): string | typeof SKIPPED | undefined {
    const { streamId, end } = page.range;
    const rows = this.#from.iterate({ streamId, from: page.next, end });
    try {
      for (const row of rows) {
        const what = nameOf(streamId, row);
        if (integerOf(row, 'base') > page.next || !this.#addRun(page, row, what)) return what;
        if (page.isFull()) return undefined;
        if (page.next > integerOf(row, 'end')) return SKIPPED;
      }
      return undefined;
    } catch (error) {
      // Unless it is reset, a statement that met a damaged page fails its next use too.
      rows.return?.();
      throw error;
    }
  }

  /** Adds chunks from the cache. */
  #addRecent(page: Page): void {
    const { streamId } = page.range;
    let chunk = this.#recent.find(streamId, page.next);
    if (chunk === undefined) return;
    if (!this.#retained.has(chunk)) {
      if (this.isReadable(streamId, chunk.base)) this.#retained.add(chunk);
      else if (!this.isReadable(streamId, page.next)) return;
    }
    while (chunk !== undefined && !page.isFull()) {
      this.#addChunk(page, chunk);
      chunk = this.#recent.find(streamId, page.next);
    }
  }

  /** Returns false if the run is not adjacent to the end of the page. */
  #addRun(page: Page, row: Row, what: string): boolean {
    const { streamId, end } = page.range;
    const stored = blobOf(row, 'chunks');
    for (const ref of placedRefs(row, what)) {
      if (ref.end <= page.next) continue;
      if (ref.base >= end || page.isFull()) return true;
      // A page can start or resume inside a chunk, but chunks never overlap.
      const last = page.chunks.at(-1);
      if (ref.base > page.next || (last && ref.base < last.base + last.count)) return false;

      const chunk = readChunk(stored, ref, what);
      this.#recent.add(streamId, chunk, page.wouldPass([chunk]));
      this.#addChunk(page, chunk);
    }
    return true;
  }

  #addChunk(page: Page, chunk: StoredChunk): void {
    page.add(chunk);
    if (page.filter?.key === undefined) return;
    this.#keys.add(page.range.streamId, chunk);
    this.#skipOtherKeys(page);
  }

  #skipOtherKeys(page: Page): void {
    const { streamId, end } = page.range;
    const hash = hashKey(page.filter?.key);
    page.skipTo(this.#keys.nextCandidate({ streamId, from: page.next, end }, hash));
  }

  /** The last run that begins at or before this offset. */
  before(streamId: StreamId, at: number): RunMetadata | undefined {
    const row = this.#before.get(streamId, at);
    return (
      row && {
        base: integerOf(row, 'base'),
        end: integerOf(row, 'end'),
        lastMs: integerOf(row, 'last_ms'),
        refs: () => placedRefs(row, nameOf(streamId, row)),
      }
    );
  }
}

function nameOf(streamId: StreamId, run: Row): string {
  return `stream ${streamId}, run at ${integerOf(run, 'base')}`;
}
