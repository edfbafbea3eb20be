/**
 * Commits appends to several streams in one transaction, using core's `planCommit` for each stream. Stream and
 * publisher state is cached; a failed commit or a write by another connection clears the caches.
 */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { assert } from '../../../core/assert.ts';
import type { RecordClaim } from '../../../core/exchanges/routing-record.ts';
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import { type CommitPlan, planCommit } from '../../../core/log/commit-batch.ts';
import { NO_VALUES } from '../../../core/log/deduplication.ts';
import { NO_KEYS } from '../../../core/log/idempotency.ts';
import type { PublisherName, StreamName } from '../../../core/log/ids.ts';
import type { PublisherRecord } from '../../../core/log/publisher.ts';
import type { Append } from '../../../ports/log-store.ts';
import { isCorrupt, unavailableError } from '../../../ports/store-error.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import { recordsAt } from '../../../wire/record-list.ts';
import { appendCommand, withoutSkipped } from '../../format/chunk-content.ts';
import type { ReleaseStep } from '../delayed/delayed-table.ts';
import { DelayedRows } from '../delayed/delayed-table.ts';
import { RoutingRecordTable } from '../exchanges/routing-record-table.ts';
import { partitionUseOf } from '../groups/partition-use.ts';
import type { LatestCommit, StreamCommit } from '../read/latest-commit.ts';
import type { RetentionMoment, SegmentRetention } from '../segments/segment-retention.ts';
import { SegmentTable } from '../segments/segment-table.ts';
import { createCache } from '../shared/cache.ts';
import { type SpaceNeed, spaceNeedOf } from '../sqlite/disk-space.ts';
import { toStoreError } from '../sqlite/sqlite-error.ts';
import { transact } from '../sqlite/transaction.ts';
import type { PlacedChunk } from '../streams/run-table.ts';
import { RunTable } from '../streams/run-table.ts';
import { type StoredStream, StreamTable } from '../streams/stream-table.ts';
import { IdempotencyKeyTable } from './idempotency-key-table.ts';
import { PublisherTable } from './publisher-table.ts';
import { RecordedValueTable } from './recorded-value-table.ts';

/** Together a few MiB when full. A cache miss costs about 10 µs. */
const STREAMS_CACHED_MAX = 4_096;
const PUBLISHERS_CACHED_MAX = 16_384;

export interface CommitWriterDependencies {
  readonly retention: SegmentRetention;
  /** Throws if there is too little disk space for the appends. */
  checkSpace(need: SpaceNeed): void;
  /** Minimum logical size of a segment to pack. */
  readonly packBytesMin: number;
  /** Called when a commit is durable, with the last stream that it changed. */
  readonly committed?: LatestCommit['set'] | undefined;
}

export class CommitWriter {
  readonly #database: DatabaseSync;
  readonly #dependencies: CommitWriterDependencies;
  readonly #streams: StreamTable;
  readonly #segments: SegmentTable;
  readonly #runs: RunTable;
  readonly #publishers: PublisherTable;
  readonly #values: RecordedValueTable;
  readonly #keys: IdempotencyKeyTable;
  readonly #delayed: DelayedRows;
  readonly #records: RoutingRecordTable;
  /** Changes when another connection has committed. */
  readonly #dataVersion: StatementSync;
  /** The data version that the caches reflect. */
  #cachedVersion: unknown;
  readonly #cachedStreams = createCache<StreamName, StoredStream>(STREAMS_CACHED_MAX);
  readonly #cachedPublishers = createCache<string, PublisherRecord>(PUBLISHERS_CACHED_MAX);
  /** Set during a transaction. */
  #lastStored: StreamCommit | undefined;

  constructor(database: DatabaseSync, dependencies: CommitWriterDependencies) {
    this.#database = database;
    this.#dependencies = dependencies;
    this.#streams = new StreamTable(database);
    this.#segments = new SegmentTable(database);
    this.#runs = new RunTable(database);
    this.#publishers = new PublisherTable(database);
    this.#values = new RecordedValueTable(database);
    this.#keys = new IdempotencyKeyTable(database);
    this.#delayed = new DelayedRows(database);
    this.#records = new RoutingRecordTable(database);
    this.#dataVersion = database.prepare('PRAGMA data_version');
  }

  /** Returns outcomes in append order. An error in any append rolls back all of them, and the work of `first`. */
  commit(appends: readonly Append[], first?: () => void): readonly CommitOutcome[] {
    return this.#change(appends, () => {
      first?.();
      return this.#commitAll(appends);
    });
  }

  /** Appends due messages and deletes their rows. Returns undefined, changing nothing, if one was cancelled. */
  release(
    steps: readonly ReleaseStep[],
    appends: readonly Append[],
    postponed: readonly DueMessage[] = [],
  ): readonly CommitOutcome[] | undefined {
    return this.#change(appends, () => {
      if (!this.#delayed.advance(steps)) return undefined;
      for (const message of postponed) this.#delayed.postpone(message);
      const outcomes = this.#commitAll(appends);
      if (outcomes.some((one) => one.kind === 'reject' && one.code !== 'stream_not_found'))
        throw unavailableError(
          "a destination's deduplication changed during the release, which will be planned again",
        );
      return outcomes;
    });
  }

  unreadableStreams(names: readonly StreamName[]): readonly StreamName[] {
    return names.filter((name) => {
      try {
        this.#streams.byName(name);
        return false;
      } catch (error) {
        return isCorrupt(toStoreError(error, 'reading'));
      }
    });
  }

  #change<Outcomes extends readonly CommitOutcome[] | undefined>(
    appends: readonly Append[],
    work: () => Outcomes,
  ): Outcomes {
    const { checkSpace, committed } = this.#dependencies;
    checkSpace(spaceNeedOf(appends));
    try {
      const outcomes = transact(this.#database, () => {
        this.#validateCaches();
        return work();
      });
      if (this.#lastStored && outcomes) committed?.(this.#lastStored, outcomes);
      return outcomes;
    } catch (error) {
      this.#cachedVersion = undefined;
      // Retention may have read a change of a group that is now rolled back.
      partitionUseOf(this.#database).clear();
      throw error;
    } finally {
      this.#lastStored = undefined;
    }
  }

  #validateCaches(): void {
    const version = this.#dataVersion.get()?.['data_version'];
    if (version === this.#cachedVersion) return;
    this.#cachedVersion = version;
    this.#cachedStreams.clear();
    this.#cachedPublishers.clear();
  }

  /** Invalidates the cached state. Call after changing a stream outside this class. */
  invalidate(stream: StreamName): void {
    this.#cachedStreams.delete(stream);
  }

  #commitAll(appends: readonly Append[]): readonly CommitOutcome[] {
    const outcomes: CommitOutcome[] = [];
    const byStream = Map.groupBy(appends.keys(), (index) => appends[index]?.stream);
    for (const indexes of byStream.values()) {
      const ofStream = indexes.flatMap((index) => appends[index] ?? []);
      const planned = this.#commitTo(ofStream);
      indexes.forEach((index, position) => {
        const outcome = planned[position];
        assert(outcome !== undefined, 'an append without an outcome');
        outcomes[index] = outcome;
      });
    }
    return outcomes;
  }

  /** All appends must target the same stream. */
  #commitTo(appends: readonly Append[]): readonly CommitOutcome[] {
    const stream = appends[0]?.stream;
    assert(stream !== undefined, 'a commit to a stream without appends');
    const before = this.#cachedStreams.get(stream) ?? this.#streams.byName(stream);
    let hasNewPublishers = before === undefined;
    const record = (name: PublisherName) => {
      const existing = before && this.#publisher(before.no, name);
      hasNewPublishers ||= existing === undefined;
      return existing;
    };
    const values = before ? this.#values.memory(before.no) : NO_VALUES;
    const keys = before ? this.#keys.recordsOf(before.no) : NO_KEYS;
    const streamId = before?.state.streamId;
    const isOpen = (claim: RecordClaim) =>
      streamId !== undefined && this.#records.isOpen(claim, streamId);
    const plan = planCommit(
      { state: before?.state, record, isOpen, values, keys },
      appends.map(appendCommand),
    );
    const chunks = chunksToStore(appends, plan.outcomes);
    for (const claim of plan.taken) if (streamId) this.#records.take(claim, streamId);
    const held = delayedToStore(appends, plan.outcomes);
    if (chunks.length + plan.changed.size + held.length + plan.recordedKeys.length > 0) {
      const first = plan.outcomes.findIndex(({ kind }) => kind === 'stored' || kind === 'held');
      const createdMs = appends[first]?.timeMs ?? 0;
      const nowMs = appends.reduce((latestMs, { timeMs }) => Math.max(latestMs, timeMs), 0);
      const no = this.#store({ stream, before, plan, chunks, createdMs, nowMs });
      for (const one of held) this.#delayed.insert(no, one);
      if (hasNewPublishers && plan.changed.size > 0) this.#evictPublishers(no);
    }
    return plan.outcomes;
  }

  #publisher(no: number, name: PublisherName): PublisherRecord | undefined {
    return this.#cachedPublishers.get(`${no} ${name}`) ?? this.#publishers.get(no, name);
  }

  #store(change: {
    readonly stream: StreamName;
    readonly before: StoredStream | undefined;
    readonly plan: CommitPlan;
    readonly chunks: readonly PlacedChunk[];
    /** Used if the commit creates the stream. */
    readonly createdMs: number;
    /** By the clock. The timestamps of the chunks can be ahead of it. */
    readonly nowMs: number;
  }): number {
    const { stream, before, plan, chunks, createdMs, nowMs } = change;
    const { state, changed } = plan;
    assert(state !== undefined, 'the commit stores messages in a stream that does not exist');
    const no = before?.no ?? this.#streams.insert({ name: stream, createdMs, state });

    const opened = this.#openSegments(no, before, chunks);
    // If every message was deduplicated by value, only the publisher's record and the keys change.
    if (chunks.length > 0) this.#runs.append(no, chunks);
    const kept =
      opened === undefined
        ? state
        : this.#dependencies.retention.apply(no, state, {
            ...opened,
            stream,
            nowMs: Math.min(opened.nowMs, nowMs),
          }).state;
    this.#streams.save(no, kept);
    if (kept.next !== before?.state.next)
      this.#streams.expiry.changed(no, kept.settings, kept.timeMs);
    this.#cachedStreams.set(stream, { no, name: stream, state: kept });
    this.#lastStored = { stream, state: kept, chunks };
    this.#values.record(no, plan.recorded, kept.settings);
    this.#keys.record(no, plan.recordedKeys);
    for (const [name, record] of changed) {
      this.#publishers.put(no, name, record);
      this.#cachedPublishers.set(`${no} ${name}`, record);
    }
    return no;
  }

  /**
   * Records every segment that the commit opens; the planned state has only the last. Returns the state at the last
   * opening. Applying retention there also covers the earlier ones.
   */
  #openSegments(
    no: number,
    before: StoredStream | undefined,
    chunks: readonly PlacedChunk[],
  ): Omit<RetentionMoment, 'stream'> | undefined {
    const { packBytesMin } = this.#dependencies;
    let active: number | undefined = before?.state.segment?.first;
    let [bytes, timeBeforeMs] = [before?.state.bytes ?? 0, before?.state.timeMs ?? 0];
    let opened: Omit<RetentionMoment, 'stream'> | undefined;
    for (const { base, timeMs, opensSegment, content } of chunks) {
      if (opensSegment) {
        const segment = { first: base, bytesBefore: bytes, timeBeforeMs, firstTimeMs: timeMs };
        this.#segments.open(no, segment, { active, packBytesMin });
        active = base;
        opened = { next: base + content.count, bytes: bytes + content.bytes, nowMs: timeMs };
      }
      bytes += content.bytes;
      timeBeforeMs = timeMs;
    }
    return opened;
  }

  #evictPublishers(no: number): void {
    for (const name of this.#publishers.evict(no)) this.#cachedPublishers.delete(`${no} ${name}`);
  }
}

/** Builds the chunks that a commit accepted, in order. */
function chunksToStore(
  appends: readonly Append[],
  outcomes: readonly CommitOutcome[],
): PlacedChunk[] {
  return appends.flatMap(({ batch }, index) => {
    const outcome = outcomes[index];
    if (outcome?.kind !== 'stored') return [];
    const { start: base, timeMs, opensSegment } = outcome;
    return [{ base, timeMs, opensSegment, content: withoutSkipped(batch, outcome) }];
  });
}

/** Extracts the delayed messages that a commit accepted. */
function delayedToStore(
  appends: readonly Append[],
  outcomes: readonly CommitOutcome[],
): readonly Omit<DueMessage, 'target'>[] {
  return appends.flatMap((append, index) => {
    const outcome = outcomes[index];
    if (append.delays === undefined || outcome === undefined) return [];
    return outcome.kind === 'stored' || outcome.kind === 'held'
      ? delayedOf(append, new Set(outcome.held))
      : [];
  });
}

function delayedOf(
  { batch, delays = [], timeMs: heldMs }: Append,
  places: ReadonlySet<number>,
): readonly Omit<DueMessage, 'target'>[] {
  const held = delays.filter(({ index }) => places.has(index));
  const records = recordsAt(
    batch.records,
    held.map(({ index }) => index),
  );
  return held.map(({ id, bytes }, at) => {
    const record = records[at];
    assert(record !== undefined, 'a delayed message has no record');
    return { id, heldMs, bytes, record, jsonChecked: batch.jsonChecked };
  });
}
