/**
 * Finds streams due for retention or expiry, and segments due for packing. Each is one index lookup, regardless of the number of
 * streams.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { type StreamId, type StreamName, streamId } from '../../../core/log/ids.ts';
import { integerOf, type Row, storedStreamName, textOf } from '../sqlite/row-values.ts';

/** An exclusive cursor into the due work. */
export interface DueCursor {
  readonly dueMs: number;
  readonly stream: number;
  readonly first: number;
}

export interface DueStream extends DueCursor {
  readonly streamId: StreamId;
  readonly name: StreamName;
}

export interface DueSegment extends DueCursor {
  readonly end: number;
  readonly name: StreamName;
}

export const BEGINNING: DueCursor = { dueMs: -1, stream: 0, first: 0 };

export class DueSegments {
  readonly #retention: StatementSync;
  readonly #expiry: StatementSync;
  readonly #packing: StatementSync;

  constructor(database: DatabaseSync) {
    const firstDue = (table: string) =>
      database.prepare(
        `SELECT due_ms, no, id, name FROM ${table} CROSS JOIN stream ON no = ${table}.stream
         WHERE due_ms >= :dueMs AND due_ms <= :nowMs AND (due_ms, ${table}.stream) > (:dueMs, :stream)
         ORDER BY due_ms, ${table}.stream LIMIT 1`,
      );
    this.#retention = firstDue('retention');
    this.#expiry = firstDue('expiry');
    // CROSS JOIN fixes the join order. Dropped segments that await removal are excluded, and so are
    // segments with skipped messages, because pieces have no holes.
    this.#packing = database.prepare(
      `SELECT pack_ms, segment.stream AS no, segment.first AS first, "end", name
       FROM segment CROSS JOIN stream ON no = segment.stream AND stream.first < "end"
       WHERE pack_ms IS NOT NULL AND pack_ms >= :dueMs
       AND (pack_ms, segment.stream, segment.first) > (:dueMs, :stream, :first)
       AND NOT EXISTS (SELECT 1 FROM skipped WHERE skipped.stream = segment.stream
         AND skipped.first < segment."end" AND skipped."end" > segment.first)
       ORDER BY pack_ms, segment.stream, segment.first LIMIT 1`,
    );
  }

  /** Returns the most overdue stream after the cursor. */
  toRetain(cursor: DueCursor, nowMs: number): DueStream | undefined {
    return this.#firstDue(this.#retention, cursor, nowMs);
  }

  /** Like {@link toRetain}, for `delete_after`. */
  toExpire(cursor: DueCursor, nowMs: number): DueStream | undefined {
    return this.#firstDue(this.#expiry, cursor, nowMs);
  }

  #firstDue(
    query: StatementSync,
    { dueMs, stream }: DueCursor,
    nowMs: number,
  ): DueStream | undefined {
    const row = query.get({ dueMs, stream, nowMs });
    return (
      row && {
        dueMs: integerOf(row, 'due_ms'),
        stream: integerOf(row, 'no'),
        first: 0,
        streamId: streamId(textOf(row, 'id')),
        name: nameOf(row),
      }
    );
  }

  /** Returns the earliest sealed segment after the cursor. */
  toPack({ dueMs, stream, first }: DueCursor): DueSegment | undefined {
    const row = this.#packing.get({ dueMs, stream, first });
    return (
      row && {
        dueMs: integerOf(row, 'pack_ms'),
        stream: integerOf(row, 'no'),
        first: integerOf(row, 'first'),
        end: integerOf(row, 'end'),
        name: nameOf(row),
      }
    );
  }
}

function nameOf(row: Row): StreamName {
  return storedStreamName(textOf(row, 'name'));
}
