/** Synchronous reads of a store, on the caller's thread. Stream states and entries are cached until a write invalidates it. */
import type { DatabaseSync } from 'node:sqlite';
import type { StoredOffset } from '../../../core/consumers/stored-offset.ts';
import type { MessageFilter } from '../../../core/filter/filter.ts';
import type { Countdown } from '../../../core/log/expiry.ts';
import type { ConsumerName, PublisherName, StreamId, StreamName } from '../../../core/log/ids.ts';
import type { PublisherRecord } from '../../../core/log/publisher.ts';
import type { StreamState } from '../../../core/log/stream-state.ts';
import type { CatalogQuery, StreamEntry } from '../../../ports/catalog.ts';
import type { StoredConsumer } from '../../../ports/consumers.ts';
import type {
  ChunkRange,
  ListQuery,
  PublisherEntry,
  ScannedChunks,
  SegmentEntry,
  SegmentQuery,
  StoredChunk,
  StreamUsage,
} from '../../../ports/log-store.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { ConsumerTable } from '../consumers/consumer-table.ts';
import { PublisherTable } from '../publish/publisher-table.ts';
import { ChunkReader, type ChunkReaderDependencies, isUnreadable } from '../read/chunk-reader.ts';
import { LatestCommit } from '../read/latest-commit.ts';
import { SegmentFiles } from '../segments/segment-files.ts';
import { SegmentReader } from '../segments/segment-reader.ts';
import { createCache } from '../shared/cache.ts';
import { type StoredStream, StreamTable } from './stream-table.ts';

/** A few hundred bytes each. */
const TAILS_CACHED_MAX = 4_096;

/** For in-memory databases. */
const NOTHING_PACKED: ChunkReaderDependencies = { files: new SegmentFiles(''), lost: () => {} };

export class LogReader {
  readonly chunks: ChunkReader;
  readonly latest: LatestCommit;
  readonly #tails = createCache<StreamName, StreamState>(TAILS_CACHED_MAX);
  readonly #entries = createCache<StreamName, StreamEntry>(TAILS_CACHED_MAX);
  readonly #database: DatabaseSync;
  readonly #streams: StreamTable;
  readonly #segments: SegmentReader;
  readonly #publishers: PublisherTable;
  readonly #consumers: ConsumerTable;

  constructor(
    database: DatabaseSync,
    dependencies: ChunkReaderDependencies = NOTHING_PACKED,
    latest = new LatestCommit(),
  ) {
    this.latest = latest;
    this.#database = database;
    this.chunks = new ChunkReader(database, dependencies);
    this.#streams = new StreamTable(database);
    this.#segments = new SegmentReader(database, dependencies.files);
    this.#publishers = new PublisherTable(database);
    this.#consumers = new ConsumerTable(database);
  }

  tail(stream: StreamName): StreamState | undefined {
    const cached = this.latest.tail(stream) ?? this.#tails.get(stream);
    if (cached !== undefined) return cached;
    const state = this.#streams.byName(stream)?.state;
    if (state !== undefined) this.#tails.set(stream, state);
    return state;
  }

  /** The tail that reads see. The database is ahead of it from a commit in the writer thread until that thread replies. */
  tailById(streamId: StreamId): Pick<StoredStream, 'name' | 'state'> | undefined {
    const stored = this.#streams.byId(streamId);
    const state = stored && this.tail(stored.name);
    return stored && state?.streamId === streamId ? { name: stored.name, state } : stored;
  }

  /** Bypasses the cache. */
  byId(streamId: StreamId): StoredStream | undefined {
    return this.#streams.byId(streamId);
  }

  /** Call after a commit to the stream, before acknowledging it (SPEC P8). */
  invalidateTail(stream: StreamName): void {
    this.#tails.delete(stream);
  }

  /** Call after any other change to any stream. */
  clearCaches(): void {
    this.latest.invalidate();
    this.#tails.clear();
    this.#entries.clear();
    this.chunks.clearCaches();
  }

  /**
   * An empty result means that a commit dropped the range and has not invalidated the cache yet. Invalidates it here,
   * so that the caller's retry sees the new state.
   */
  read(range: ChunkRange): readonly StoredChunk[] {
    const chunks = this.latest.read(range) ?? this.chunks.read(range);
    if (chunks.length === 0) this.clearCaches();
    return chunks;
  }

  /** Like {@link read}, with a filter. */
  scan(range: ChunkRange, filter: MessageFilter): ScannedChunks {
    const scanned = this.chunks.scan(range, filter);
    if (scanned.end === range.from) this.clearCaches();
    return scanned;
  }

  entry(stream: StreamName): StreamEntry | undefined {
    const cached = this.#entries.get(stream);
    if (cached !== undefined) return cached;
    const entry = this.#streams.entry(stream);
    if (entry !== undefined) this.#entries.set(stream, entry);
    return entry;
  }

  countdown(streamId: StreamId): Countdown | undefined {
    return this.#streams.expiry.load(streamId);
  }

  list(query: CatalogQuery): readonly StreamEntry[] {
    return this.#streams.list(query);
  }

  /** Omits the oldest timestamp if that message cannot be read. */
  usage(streamId: StreamId): StreamUsage {
    try {
      return this.chunks.retryMissing(streamId, () => this.#snapshot(() => this.#usage(streamId)));
    } catch (error) {
      if (!(error instanceof StoreError || isUnreadable(error))) throw error;
      return this.#snapshot(() => this.#usageOf(this.#streams.byId(streamId)));
    }
  }

  segments({ streamId, from, limit }: SegmentQuery): readonly SegmentEntry[] {
    return this.#snapshot(() => {
      const stored = this.#streams.byId(streamId);
      return stored === undefined ? [] : this.#segments.list(stored, { from, limit });
    });
  }

  /** Reads from one snapshot, because the sweeper may be deleting rows concurrently. */
  #snapshot<Result>(read: () => Result): Result {
    this.#database.exec('BEGIN');
    try {
      return read();
    } finally {
      this.#database.exec('ROLLBACK');
    }
  }

  #usage(streamId: StreamId): StreamUsage {
    const stored = this.#streams.byId(streamId);
    const usage = this.#usageOf(stored);
    if (stored === undefined || usage.segments === 0) return usage;
    const oldestMs = this.chunks.timeAt(streamId, stored.state.first);
    return { ...usage, ...(oldestMs !== undefined && { oldestMs }) };
  }

  #usageOf(stored: StoredStream | undefined): StreamUsage {
    return stored === undefined ? { segments: 0, bytes: 0 } : this.#segments.usage(stored);
  }

  publisher(streamId: StreamId, name: PublisherName): PublisherRecord | undefined {
    const stored = this.#streams.byId(streamId);
    return stored && this.#publishers.get(stored.no, name);
  }

  listPublishers(streamId: StreamId, query: ListQuery): readonly PublisherEntry[] {
    const stored = this.#streams.byId(streamId);
    return stored === undefined ? [] : this.#publishers.list(stored.no, query);
  }

  consumer(streamId: StreamId, name: ConsumerName): StoredOffset | undefined {
    const stored = this.#streams.byId(streamId);
    return stored && this.#consumers.get(stored.no, name);
  }

  listConsumers(streamId: StreamId, query: ListQuery): readonly StoredConsumer[] {
    const stored = this.#streams.byId(streamId);
    return stored === undefined ? [] : this.#consumers.list(stored.no, query);
  }
}
