/**
 * A durable queue of deletions: data of deleted streams and dropped segments (SPEC T1, T11, T13), runs of packed
 * segments, excess consumer offsets (SPEC C6) and expired idempotency keys (SPEC M9). Callers enqueue work inside the
 * transaction that makes it necessary. It runs in bounded steps between commits, and streams take turns (SPEC FL1).
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { ConsumerRows } from '../consumers/consumer-table.ts';
import { RoutingRecordTable } from '../exchanges/routing-record-table.ts';
import { IdempotencyKeyTable } from '../publish/idempotency-key-table.ts';
import { RecordedValueTable } from '../publish/recorded-value-table.ts';
import { PieceTable } from '../segments/piece-table.ts';
import type { SegmentFiles } from '../segments/segment-files.ts';
import { integerOf, type Row, textOf } from '../sqlite/row-values.ts';
import { ErasureTable } from './erasure-table.ts';

/** A step blocks commits, so one stream's part of it is limited to about 10 ms. */
const STEP_RUNS_MAX = 256;
const STEP_BYTES_MAX = 16 * 1024 * 1024;
const STEP_SEGMENTS_MAX = 1024;

/** The streams that share a step, and so a sync. */
const STEP_STREAMS_MAX = 64;

/** Above every offset. */
const ALL = Number.MAX_SAFE_INTEGER;

export interface RemovalOptions {
  /** Absent if the store does not pack segments. */
  readonly files?: SegmentFiles;
  /** Called when work is enqueued, before the transaction commits. */
  enqueued?(): void;
}

/** NaN if the queue cannot be read, because a failed disk must not hide the other metrics. */
export function countRemovals(database: DatabaseSync): number {
  try {
    return Number(database.prepare('SELECT count(*) AS count FROM removal').get()?.['count']);
  } catch {
    return Number.NaN;
  }
}

export class RemovalQueue {
  readonly #erasures: ErasureTable;
  readonly #options: RemovalOptions;
  readonly #pieces: PieceTable;
  readonly #consumers: ConsumerRows;
  readonly #groups: GroupRemovals;
  readonly #put: StatementSync;
  readonly #next: StatementSync;
  readonly #drop: StatementSync;
  readonly #dropAll: StatementSync;
  readonly #oldestRuns: StatementSync;
  readonly #deleteRuns: StatementSync;
  readonly #deleteSegments: StatementSync;
  readonly #deleteLastSegment: StatementSync;
  readonly #deletePublishers: StatementSync;
  readonly #deleteSkipped: StatementSync;
  readonly #values: RecordedValueTable;
  readonly #keys: IdempotencyKeyTable;
  readonly #records: RoutingRecordTable;
  /** The streams whose last turn failed. */
  readonly #failing = new Set<number>();
  #lastServed = -ALL;

  constructor(database: DatabaseSync, options: RemovalOptions = {}) {
    this.#erasures = new ErasureTable(database);
    this.#options = options;
    this.#pieces = new PieceTable(database);
    this.#consumers = new ConsumerRows(database);
    this.#groups = new GroupRemovals(database);
    this.#put = database.prepare('INSERT OR REPLACE INTO removal VALUES (?, ?, ?, ?)');
    this.#next = database.prepare('SELECT * FROM removal WHERE stream > ? ORDER BY stream LIMIT 1');
    this.#drop = database.prepare(
      'DELETE FROM removal WHERE stream = ? AND kind = ? AND first = ?',
    );
    this.#dropAll = database.prepare('DELETE FROM removal WHERE stream = ?');
    this.#oldestRuns = database.prepare(
      `SELECT base, length(chunks) AS bytes FROM run WHERE stream = :no
       AND base >= :first AND base < :below AND "end" <= :below ORDER BY base LIMIT ${STEP_RUNS_MAX}`,
    );
    this.#deleteRuns = database.prepare(
      'DELETE FROM run WHERE stream = ? AND base >= ? AND base <= ?',
    );
    // Keep the segment that contains the limit: it may be the active one, emptied by a purge.
    this.#deleteSegments = database.prepare(
      `DELETE FROM segment WHERE stream = :no AND first IN (SELECT first FROM segment WHERE stream = :no
       AND first < (SELECT max(first) FROM segment WHERE stream = :no AND first <= :below)
       ORDER BY first LIMIT ${STEP_SEGMENTS_MAX})`,
    );
    this.#deleteLastSegment = database.prepare('DELETE FROM segment WHERE stream = ?');
    // The run or piece that contains the limit stays whole, and so does its damage.
    this.#deleteSkipped = database.prepare(
      `WITH kept (first) AS (SELECT min(first) FROM (SELECT :below AS first
         UNION ALL SELECT min(base) FROM run WHERE stream = :no
         UNION ALL SELECT min(first) FROM piece WHERE stream = :no))
       DELETE FROM skipped WHERE stream = :no
       AND first < (SELECT first FROM kept) AND "end" <= (SELECT first FROM kept)`,
    );
    this.#values = new RecordedValueTable(database);
    this.#keys = new IdempotencyKeyTable(database);
    this.#records = new RoutingRecordTable(database);
    this.#deletePublishers = database.prepare('DELETE FROM publisher WHERE stream = ?');
  }

  /** Enqueues the runs, pieces and segments that lie wholly below this offset. */
  addBelow(no: number, below: number): void {
    this.#enqueue([no, 'dropped', 0, below]);
  }

  /** Enqueues the runs of the packed segment [first, end). */
  addPacked(no: number, first: number, end: number): void {
    this.#enqueue([no, 'packed', first, end]);
  }

  /** Enqueues the eviction of offsets beyond `limit`, or cancels it if `limit` is undefined. */
  limitConsumers(no: number, limit: number | undefined): void {
    if (limit === undefined) this.#drop.run(no, 'consumers', 0);
    else this.#enqueue([no, 'consumers', 0, limit]);
  }

  /** Enqueues all data of a deleted stream. */
  addWhole(no: number): void {
    this.#dropAll.run(no);
    this.#enqueue([no, 'deleted', 0, ALL]);
  }

  /** Enqueues the routing records of a deleted exchange. */
  addRecords(exchange: number): void {
    // Negated, so that it cannot collide with a stream number.
    this.#enqueue([-exchange, 'records', 0, ALL]);
  }

  /** Enqueues the rows of a deleted group. */
  addGroup(group: number): void {
    this.#enqueue([-group, 'group', 0, ALL]);
  }

  /** Enqueues the idempotency keys that have expired by this time. */
  addExpiredKeys(nowMs: number): void {
    // They belong to any stream, and no stream has the number 0.
    this.#enqueue([0, 'keys', 0, nowMs]);
  }

  #enqueue(row: readonly [no: number, kind: string, first: number, below: number]): void {
    this.#put.run(...row);
    this.#options.enqueued?.();
  }

  /** Gives the next streams one turn each, in one transaction. Returns false if the queue is empty. */
  step(hasTime: () => boolean): boolean {
    return this.#erasures.deleting(() => {
      const served = new Set<number>();
      do {
        const due = this.#next.get(this.#lastServed) ?? this.#next.get(-ALL);
        if (due === undefined) break;
        const no = integerOf(due, 'stream');
        // Another failure would roll back the turns before it.
        if (served.has(no) || (served.size > 0 && this.#failing.has(no))) break;
        served.add(no);
        this.#takeTurn(no, due);
      } while (served.size < STEP_STREAMS_MAX && hasTime());
      return served.size > 0;
    });
  }

  #takeTurn(no: number, due: Row): void {
    const kind = textOf(due, 'kind');
    this.#lastServed = no;
    this.#failing.add(no);
    if (!this.#removeSome(due, kind)) this.#drop.run(no, kind, integerOf(due, 'first'));
    this.#failing.delete(no);
  }

  /** Returns true if more may remain. */
  #removeSome(due: Row, kind: string): boolean {
    const [no, below] = [integerOf(due, 'stream'), integerOf(due, 'below')];
    if (kind === 'consumers') return this.#consumers.keepWithin(no, below);
    if (kind === 'records') return this.#records.deleteSome(-no);
    if (kind === 'keys') return this.#keys.deleteExpired(below);
    if (kind === 'group') return this.#groups.deleteRows(-no);
    if (this.#removeRuns(no, integerOf(due, 'first'), below)) return true;
    return kind !== 'packed' && this.#removeRest(due);
  }

  /** Returns true if more may remain. */
  #removeRuns(no: number, first: number, below: number): boolean {
    let bytes = 0;
    let last: number | undefined;
    for (const run of this.#oldestRuns.all({ no, first, below })) {
      last = integerOf(run, 'base');
      bytes += integerOf(run, 'bytes');
      if (bytes >= STEP_BYTES_MAX) break;
    }
    if (last !== undefined) this.#deleteRuns.run(no, first, last);
    return last !== undefined;
  }

  /** Removes the data other than runs. Returns true if more may remain. */
  #removeRest(due: Row): boolean {
    const [no, below] = [integerOf(due, 'stream'), integerOf(due, 'below')];
    if (this.#removeOldestPiece(no, below)) return true;
    if (this.#deleteSegments.run({ no, below }).changes === STEP_SEGMENTS_MAX) return true;
    this.#deleteSkipped.run({ no, below });

    if (textOf(due, 'kind') === 'deleted') {
      if (this.#consumers.deleteSome(no) || this.#groups.deleteSome(no)) return true;
      this.#options.files?.removeStream(no);
      this.#deleteLastSegment.run(no);
      this.#deletePublishers.run(no);
      // Values and keys get their own steps, because there can be millions.
      return this.#values.deleteSome(no) || this.#keys.deleteSome(no);
    }
    return false;
  }

  /** Deletes the file before its row, so that a crash cannot orphan it. Readers never read below `first`. */
  #removeOldestPiece(no: number, below: number): boolean {
    const piece = this.#pieces.oldest(no, below);
    if (piece === undefined || piece.end > below) return false;
    this.#options.files?.remove(piece);
    this.#pieces.delete(piece);
    return true;
  }
}

/** A step blocks commits, so it is limited to a few milliseconds. */
const STEP_ROWS_MAX = 1_024;

/** Deletes the groups of deleted streams and the rows of deleted groups in bounded steps. */
class GroupRemovals {
  readonly #one: StatementSync;
  readonly #delete: StatementSync;
  readonly #deleteRows: StatementSync;
  readonly #deleteNames: StatementSync;
  readonly #deleteLanes: StatementSync;

  constructor(database: DatabaseSync) {
    this.#one = database.prepare('SELECT no FROM consumer_group WHERE stream = ? LIMIT 1');
    this.#delete = database.prepare('DELETE FROM consumer_group WHERE no = ?');
    this.#deleteRows = database.prepare(
      `DELETE FROM delivery WHERE consumer_group = :no AND (kind, first) IN
       (SELECT kind, first FROM delivery WHERE consumer_group = :no LIMIT ${STEP_ROWS_MAX})`,
    );
    this.#deleteLanes = database.prepare('DELETE FROM group_lane WHERE consumer_group = ?');
    this.#deleteNames = database.prepare('DELETE FROM member_name WHERE consumer_group = ?');
  }

  /** Deletes part of a deleted stream's groups. Returns true if more may remain. */
  deleteSome(stream: number): boolean {
    const row = this.#one.get(stream);
    if (row === undefined) return false;
    const no = integerOf(row, 'no');
    if (!this.deleteRows(no)) this.#delete.run(no);
    return true;
  }

  /** Returns true if more rows may remain. */
  deleteRows(no: number): boolean {
    if (this.#deleteRows.run({ no }).changes === STEP_ROWS_MAX) return true;
    this.#deleteNames.run(no);
    this.#deleteLanes.run(no);
    return false;
  }
}
