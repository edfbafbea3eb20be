/** Counts delayed messages in bounded parts of the index of places, so that other requests run in between (SPEC FL7). */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { blobOf, integerOf } from '../sqlite/row-values.ts';
import { BEYOND_IDS, PLACE } from './delayed-table.ts';

/** Takes a few milliseconds. */
const PART_ROWS_MAX = 25_000;

/** A position in the index. */
interface Position {
  readonly place: number;
  readonly id: Uint8Array;
}

export interface CountedPart {
  readonly count: number;
  /** Undefined after the last part. */
  readonly next: Position | undefined;
}

export class DelayedCounter {
  readonly #partRows: number;
  readonly #place: StatementSync;
  readonly #partEnd: StatementSync;
  readonly #count: StatementSync;

  constructor(database: DatabaseSync, partRows = PART_ROWS_MAX) {
    const range = '(place, id) > (:place, :id) AND (place, id) <= (:lastPlace, :lastId)';
    this.#partRows = partRows;
    this.#place = database.prepare(PLACE);
    this.#partEnd = database.prepare(
      `SELECT place, id FROM held WHERE ${range} ORDER BY place, id LIMIT 1 OFFSET +:skipped`,
    );
    // The plus keeps SQLite from searching the index once for each stream.
    this.#count = database.prepare(
      `SELECT count(*) AS count FROM held WHERE ${range} AND +place IN (SELECT no FROM stream)`,
    );
  }

  /** Leaves out the messages of deleted targets. */
  countPart(target: DelayTarget | undefined, after: Position | undefined): CountedPart {
    const places = this.#placesOf(target);
    if (places === undefined) return { count: 0, next: undefined };
    const start = after ?? { place: places.first, id: Buffer.alloc(1) };
    const range = { ...start, lastPlace: places.last, lastId: BEYOND_IDS };
    const end = this.#partEnd.get({ ...range, skipped: this.#partRows - 1 });
    const next = end && { place: integerOf(end, 'place'), id: blobOf(end, 'id') };
    const part = next ? { ...range, lastPlace: next.place, lastId: next.id } : range;
    return { count: integerOf(this.#count.get(part) ?? {}, 'count'), next };
  }

  #placesOf(target: DelayTarget | undefined): { first: number; last: number } | undefined {
    if (target === undefined) return { first: 0, last: Number.MAX_SAFE_INTEGER };
    const row = this.#place.get({ id: target.id });
    return row && { first: integerOf(row, 'no'), last: integerOf(row, 'no') };
  }
}
