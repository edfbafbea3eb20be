/**
 * The table of delayed messages, indexed by id (which sorts by due time) and by stream. Rows of a deleted stream
 * remain until maintenance drops them or they are due.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { type DelayedId, storedDelayedId } from '../../../core/delayed/delayed-id.ts';
import type { DelayedMessage, DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { exchangeId } from '../../../core/exchanges/exchange.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import type { DelayedQuery, DueMessage } from '../../../ports/timers.ts';
import {
  blobOf,
  integerOf,
  isNull,
  type Row,
  storedExchangeName,
  storedStreamName,
  textOf,
} from '../sqlite/row-values.ts';

/** `target` is undefined if it was deleted. */
export type DueRow = Omit<DueMessage, 'target'> & { readonly target: DelayTarget | undefined };

/** Moves a message from one step of its fan-out to the next. Without `to`, the message is finished. */
export interface ReleaseStep {
  readonly id: DelayedId;
  readonly from?: StreamId | undefined;
  readonly to?: StreamId | undefined;
}

/** An exchange and its delay scope share an id. */
export const TARGETS = `LEFT JOIN stream ON stream.no = held.place
  LEFT JOIN exchange ON exchange.id = stream.id`;
export const COLUMNS = `held.id, held_ms, held.bytes, stream.name AS stream_name, stream.id AS stream_id,
  exchange.name AS exchange_name`;

/** One byte longer than the highest id. */
export const BEYOND_IDS = Buffer.alloc(23, 0xff);

export class DelayedTable {
  readonly #due: StatementSync;
  readonly #one: StatementSync;
  readonly #first: StatementSync;
  readonly #page: StatementSync;
  readonly #pageOf: StatementSync;

  constructor(database: DatabaseSync) {
    const whole = `SELECT ${COLUMNS}, json_checked, record, sent_through FROM held ${TARGETS}`;
    const page = `SELECT ${COLUMNS} FROM held ${TARGETS} WHERE stream.no IS NOT NULL AND held.id > :after AND held.id < :before`;
    const order = 'ORDER BY held.id LIMIT +:limit';
    this.#due = database.prepare(`${whole} WHERE held.id < :before ${order}`);
    this.#one = database.prepare(`${whole} WHERE stream.no IS NOT NULL AND held.id = ?`);
    this.#first = database.prepare('SELECT id FROM held ORDER BY id LIMIT 1');
    this.#page = database.prepare(`${page} ${order}`);
    this.#pageOf = database.prepare(`${page} AND held.place = (${PLACE}) ${order}`);
  }

  /** Returns rows with ids below `before`, in order, up to and including the one that reaches `bytesMax`. */
  due(before: string, { limit, bytesMax }: { readonly limit: number; readonly bytesMax: number }) {
    const rows: DueRow[] = [];
    let bytes = 0;
    for (const row of this.#due.iterate({ before: Buffer.from(before, 'hex'), limit })) {
      const due = decodeDue(row);
      rows.push(due);
      bytes += due.bytes;
      if (bytes >= bytesMax) break;
    }
    return rows;
  }

  /** The id of the next message due. */
  firstId(): DelayedId | undefined {
    const row = this.#first.get();
    return row && idOf(row);
  }

  get(id: DelayedId): DueMessage | undefined {
    const row = this.#one.get(encodeDelayedId(id));
    if (row === undefined) return undefined;
    const { target, ...due } = decodeDue(row);
    return target && { ...due, target };
  }

  list({ target, startAfter, before, limit }: DelayedQuery): readonly DelayedMessage[] {
    const range = {
      after: Buffer.from(startAfter, 'hex'),
      before: before === undefined ? BEYOND_IDS : Buffer.from(before, 'hex'),
      limit,
    };
    const rows =
      target === undefined ? this.#page.all(range) : this.#pageOf.all({ ...range, id: target.id });
    return rows.flatMap((row) => {
      const { target: resolved, ...held } = decodeDelayed(row);
      return resolved === undefined ? [] : [{ ...held, target: resolved }];
    });
  }
}

export const PLACE = 'SELECT no FROM stream WHERE id = :id';
const NO_PLACE = 0;

/** A step blocks commits, so it is limited to about 10 ms. */
export const STEP_ROWS_MAX = 1_000;
export const STEP_BYTES_MAX = 8 * 1024 * 1024;

/** Writes to the table. The caller provides the transaction. */
export class DelayedRows {
  readonly #insert: StatementSync;
  readonly #has: StatementSync;
  readonly #place: StatementSync;
  readonly #advance: StatementSync;
  readonly #delete: StatementSync;
  readonly #deleteLiving: StatementSync;
  readonly #orphans: StatementSync;

  constructor(database: DatabaseSync) {
    this.#insert = database.prepare('INSERT INTO held VALUES (?, ?, ?, ?, ?, ?, NULL)');
    this.#place = database.prepare(PLACE);
    this.#has = database.prepare('SELECT 1 FROM held WHERE id = ? AND sent_through IS ?');
    this.#advance = database.prepare('UPDATE held SET sent_through = ? WHERE id = ?');
    this.#delete = database.prepare('DELETE FROM held WHERE id = ?');
    this.#deleteLiving = database.prepare(
      'DELETE FROM held WHERE id = ? AND sent_through IS NULL AND place IN (SELECT no FROM stream)',
    );
    // Steps through the index from one place to the next, without reading the rows of live streams.
    this.#orphans = database.prepare(
      `WITH RECURSIVE used (at) AS (SELECT min(place) FROM held UNION ALL
         SELECT (SELECT min(place) FROM held WHERE place > at) FROM used WHERE at IS NOT NULL)
       SELECT id, bytes FROM held
       WHERE place IN (SELECT at FROM used WHERE at NOT IN (SELECT no FROM stream)) LIMIT ${STEP_ROWS_MAX}`,
    );
  }

  insert(place: number, held: Omit<DueMessage, 'target'>): void {
    const { id, heldMs, bytes, jsonChecked, record } = held;
    this.#insert.run(encodeDelayedId(id), place, heldMs, bytes, jsonChecked ? 1 : 0, record);
  }

  /** Does not decode the target, which may be damaged. If it is gone, the row is dropped like any other of a deleted target. */
  postpone(message: DueMessage): void {
    const place = this.#place.get({ id: message.target.id });
    this.insert(place ? integerOf(place, 'no') : NO_PLACE, message);
  }

  /** Returns false, changing nothing, if a message was cancelled or another release has taken its step. */
  advance(steps: readonly ReleaseStep[]): boolean {
    if (!steps.every(({ id, from = null }) => this.#has.get(encodeDelayedId(id), from)))
      return false;
    for (const { id, to } of steps) {
      if (to === undefined) this.#delete.run(encodeDelayedId(id));
      else this.#advance.run(to, encodeDelayedId(id));
    }
    return true;
  }

  /** Deletes some messages of deleted targets, and returns their number. */
  deleteOrphans(): number {
    let [count, bytes] = [0, 0];
    for (const row of this.#orphans.all()) {
      if (bytes >= STEP_BYTES_MAX) break;
      this.#delete.run(blobOf(row, 'id'));
      bytes += integerOf(row, 'bytes');
      count++;
    }
    return count;
  }

  /** Returns the ids that it could not cancel: the message or its target no longer exists, or its fan-out has begun. */
  cancel(ids: readonly DelayedId[]): readonly DelayedId[] {
    return ids.filter((id) => this.#deleteLiving.run(encodeDelayedId(id)).changes === 0);
  }
}

function encodeDelayedId(id: DelayedId): Uint8Array {
  return Buffer.from(id, 'hex');
}

export function idOf(row: Row): DelayedId {
  return storedDelayedId(Buffer.from(blobOf(row, 'id')).toString('hex'));
}

export function decodeDelayed(row: Row): Omit<DueRow, 'record' | 'jsonChecked'> {
  const [heldMs, bytes] = [integerOf(row, 'held_ms'), integerOf(row, 'bytes')];
  return { id: idOf(row), heldMs, bytes, target: targetOf(row) };
}

function decodeDue(row: Row): DueRow {
  const jsonChecked = integerOf(row, 'json_checked') === 1;
  const sentThrough = !isNull(row, 'sent_through') && streamId(textOf(row, 'sent_through'));
  return {
    ...decodeDelayed(row),
    jsonChecked,
    record: blobOf(row, 'record'),
    ...(sentThrough && { sentThrough }),
  };
}

function targetOf(row: Row): DelayTarget | undefined {
  if (isNull(row, 'stream_id')) return undefined;
  const id: StreamId = streamId(textOf(row, 'stream_id'));
  if (isNull(row, 'exchange_name')) {
    return { kind: 'stream', name: storedStreamName(textOf(row, 'stream_name')), id };
  }
  const name = storedExchangeName(textOf(row, 'exchange_name'));
  return { kind: 'exchange', name, id: exchangeId(id) };
}
