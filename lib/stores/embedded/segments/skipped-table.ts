/**
 * The offsets whose loss an operator has accepted (SPEC FD2). Readers consult them only after a read has failed, so
 * data that is put back is read again, and another process can add a row while the server runs.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { isSkipped, type OffsetRange } from '../../format/segments/segment-damage.ts';
import { integerOf, type Row } from '../sqlite/row-values.ts';

export class SkippedTable {
  readonly #before: StatementSync;
  readonly #holding: StatementSync;

  constructor(database: DatabaseSync) {
    this.#before = database.prepare(
      'SELECT * FROM skipped WHERE stream = :stream AND first <= :first AND "end" >= :first',
    );
    this.#holding = database.prepare(
      `SELECT * FROM skipped WHERE stream = (SELECT no FROM stream WHERE id = :streamId)
       AND first <= :at AND "end" > :at ORDER BY first DESC LIMIT 1`,
    );
  }

  holding(streamId: string, at: number): OffsetRange | undefined {
    const row = this.#holding.get({ streamId, at });
    return row && decodeRange(row);
  }

  covers(stream: number, range: OffsetRange): boolean {
    return isSkipped(range, this.#before.all({ stream, first: range.first }).map(decodeRange));
  }
}

export function addSkipped(database: DatabaseSync, stream: number, range: OffsetRange): void {
  database
    .prepare(
      `INSERT INTO skipped SELECT no, ?, ? FROM stream WHERE no = ?
       ON CONFLICT DO UPDATE SET "end" = max("end", excluded."end")`,
    )
    .run(range.first, range.end, stream);
}

function decodeRange(row: Row): OffsetRange {
  return { first: integerOf(row, 'first'), end: integerOf(row, 'end') };
}
