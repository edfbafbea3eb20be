/**
 * The table of segments (SPEC T6), numbered consecutively per stream. The transaction that opens a segment completes
 * the previous row with the values that retention needs.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { RetainedSegment } from '../../../core/log/retention.ts';
import { integerOf, isNull, type Row } from '../sqlite/row-values.ts';

export interface StoredSegment {
  readonly first: number;
  readonly number: number;
  /** The stream's logical bytes when the segment opened. */
  readonly bytesBefore: number;
  readonly firstTimeMs: number;
  /** Set for a sealed segment, if known. */
  readonly end: number | undefined;
  readonly bytesThrough: number | undefined;
  readonly lastTimeMs: number | undefined;
}

export interface OpenedSegment {
  readonly first: number;
  /** The stream's logical bytes and its newest timestamp before the message that opens it. */
  readonly bytesBefore: number;
  readonly timeBeforeMs: number;
  readonly firstTimeMs: number;
}

/**
 * Minimum logical size of a segment to pack. A file costs two syncs and a disk block, so the small daily segments of
 * a quiet stream stay in the database, using at most 64 pages each.
 */
export const PACK_BYTES_MIN = 256 * 1024;

/** Above every offset. */
const UNKNOWN_END = Number.MAX_SAFE_INTEGER;

/** The segment containing `:from` and all later ones. */
const FROM = `stream = :no AND
  first >= (SELECT max(first) FROM segment WHERE stream = :no AND first <= :from)`;

export class SegmentTable {
  readonly #insert: StatementSync;
  readonly #seal: StatementSync;
  readonly #holding: StatementSync;
  readonly #page: StatementSync;
  readonly #sealed: StatementSync;
  readonly #packable: StatementSync;
  readonly #packed: StatementSync;

  constructor(database: DatabaseSync) {
    this.#insert = database.prepare(
      'INSERT INTO segment (stream, first, number, bytes_before, first_ms) VALUES (?, ?, ?, ?, ?)',
    );
    this.#seal = database.prepare(
      `UPDATE segment SET "end" = :end, bytes_through = :bytes, last_ms = :lastMs,
       pack_ms = CASE WHEN :bytes - bytes_before >= :packMin THEN :sealedMs END
       WHERE stream = :no AND first = :first RETURNING number`,
    );
    this.#holding = database.prepare(
      'SELECT * FROM segment WHERE stream = ? AND first <= ? ORDER BY first DESC LIMIT 1',
    );
    this.#page = database.prepare(
      `SELECT * FROM segment WHERE ${FROM} ORDER BY first LIMIT +:limit`,
    );
    this.#sealed = database.prepare(
      `SELECT first, "end", bytes_through - bytes_before AS bytes, bytes_through, last_ms FROM segment
       WHERE ${FROM} AND first < :active ORDER BY first`,
    );
    this.#packable = database.prepare(
      `SELECT 1 FROM segment JOIN stream ON no = segment.stream WHERE segment.stream = ?
       AND segment.first = ? AND "end" = ? AND pack_ms IS NOT NULL AND stream.first < "end"`,
    );
    this.#packed = database.prepare(
      'UPDATE segment SET pack_ms = NULL WHERE stream = ? AND first = ?',
    );
  }

  /** Also seals the segment at `active`, and schedules it for packing if it has at least `packBytesMin`. */
  open(
    no: number,
    { first, bytesBefore, timeBeforeMs, firstTimeMs }: OpenedSegment,
    {
      active,
      packBytesMin,
    }: { readonly active: number | undefined; readonly packBytesMin: number },
  ): void {
    const sealed =
      active === undefined
        ? undefined
        : this.#seal.get({
            no,
            first: active,
            end: first,
            bytes: bytesBefore,
            lastMs: timeBeforeMs,
            packMin: packBytesMin,
            sealedMs: firstTimeMs,
          });
    const number = sealed === undefined ? 0 : integerOf(sealed, 'number') + 1;
    this.#insert.run(no, first, number, bytesBefore, firstTimeMs);
  }

  /** Returns the segment containing this offset, or the active one for a future offset. */
  holding(no: number, offset: number): StoredSegment | undefined {
    const row = this.#holding.get(no, offset);
    return row && decodeSegment(row);
  }

  /** Returns segments starting with the one that contains `from`. */
  page(no: number, from: number, limit: number): readonly StoredSegment[] {
    return this.#page.all({ no, from, limit }).map(decodeSegment);
  }

  /** Yields sealed segments for retention, starting with the one that contains `from`. */
  *sealed(no: number, from: number, active: number): Generator<RetainedSegment> {
    for (const row of this.#sealed.iterate({ no, from, active })) {
      yield {
        first: integerOf(row, 'first'),
        end: optionalNumber(row, 'end') ?? UNKNOWN_END,
        bytes: optionalNumber(row, 'bytes'),
        bytesThrough: optionalNumber(row, 'bytes_through'),
        lastTimeMs: optionalNumber(row, 'last_ms'),
      };
    }
  }

  /** Whether the sealed segment [first, end) is retained and not yet packed. */
  isToPack(no: number, first: number, end: number): boolean {
    return this.#packable.get(no, first, end) !== undefined;
  }

  setPacked(no: number, first: number): void {
    this.#packed.run(no, first);
  }
}

function decodeSegment(row: Row): StoredSegment {
  return {
    first: integerOf(row, 'first'),
    number: integerOf(row, 'number'),
    bytesBefore: integerOf(row, 'bytes_before'),
    firstTimeMs: integerOf(row, 'first_ms'),
    end: optionalNumber(row, 'end'),
    bytesThrough: optionalNumber(row, 'bytes_through'),
    lastTimeMs: optionalNumber(row, 'last_ms'),
  };
}

function optionalNumber(row: Row, column: string): number | undefined {
  return isNull(row, column) ? undefined : integerOf(row, column);
}
