/** The table of streams, with one row of state and settings per live incarnation. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { assert } from '../../../core/assert.ts';
import { SCOPE_PREFIX } from '../../../core/delayed/delayed-message.ts';
import { offset, type StreamName, streamId } from '../../../core/log/ids.ts';
import { parseSettings } from '../../../core/log/parse-settings.ts';
import type { StreamSettings } from '../../../core/log/settings.ts';
import type { StreamState } from '../../../core/log/stream-state.ts';
import type { CatalogQuery, StreamEntry } from '../../../ports/catalog.ts';
import { decoded } from '../../../ports/store-error.ts';
import { isQueueDefinition } from '../../format/stored-records.ts';
import { PAGE } from '../shared/name-page.ts';
import {
  CorruptRow,
  integerOf,
  isNull,
  type Row,
  storedStreamName,
  textOf,
} from '../sqlite/row-values.ts';
import { ExpiryTable } from './expiry-table.ts';
import { decodeRestores } from './restore-mark.ts';

/** `no` is the row number that other tables use as a foreign key. */
export interface StoredStream {
  readonly no: number;
  readonly name: StreamName;
  readonly state: StreamState;
}

export interface NewStream {
  readonly name: StreamName;
  readonly createdMs: number;
  readonly state: StreamState;
}

type Selection = NonNullable<CatalogQuery['needs']> | 'all';

/** Damaged settings satisfy both tests, so that decoding reports them. */
const queueField = (test: 'IS NULL' | 'IS NOT NULL'): string =>
  `iif(json_valid(settings), json_type(settings, '$.queue') ${test}, TRUE)`;
const HAS_GROUP = 'EXISTS (SELECT 1 FROM consumer_group WHERE consumer_group.stream = stream.no)';

/** No UTF-8 text contains this byte. Without the bound, a search for rare entries would continue past the prefix. */
const WITHIN_PREFIX = "name < :prefix || CAST(x'ff' AS TEXT)";

export class StreamTable {
  readonly expiry: ExpiryTable;
  readonly #byName: StatementSync;
  readonly #byId: StatementSync;
  readonly #pages: Readonly<Record<Selection, StatementSync>>;
  readonly #insert: StatementSync;
  readonly #update: StatementSync;
  readonly #delete: StatementSync;

  constructor(database: DatabaseSync) {
    this.expiry = new ExpiryTable(database);
    this.#byName = database.prepare('SELECT * FROM stream WHERE name = ?');
    this.#byId = database.prepare('SELECT * FROM stream WHERE id = ?');
    // Delay scopes are internal streams and are not listed.
    const pageOf = (condition: string): StatementSync =>
      database.prepare(
        `SELECT * FROM stream WHERE name NOT GLOB '${SCOPE_PREFIX}*' AND (${condition})
         AND ${WITHIN_PREFIX} AND ${PAGE}`,
      );
    this.#pages = {
      all: pageOf('TRUE'),
      stream: pageOf(queueField('IS NULL')),
      queue: pageOf(queueField('IS NOT NULL')),
      grouped: pageOf(`${queueField('IS NOT NULL')} OR ${HAS_GROUP}`),
    };
    this.#insert = database.prepare(
      `INSERT INTO stream (name, id, created_ms, settings, revision, first, next, last_chunk, time_ms, bytes)
       VALUES (?, ?, ?, ?, ?, 0, 0, 0, 0, 0)`,
    );
    this.#update = database.prepare(
      `UPDATE stream SET settings = ?, revision = ?, first = ?, next = ?, last_chunk = ?, time_ms = ?,
       bytes = ?, segment_first = ?, segment_bytes_before = ?, segment_first_ms = ?, fencing_token = ?,
       turnover = ? WHERE no = ?`,
    );
    this.#delete = database.prepare('DELETE FROM stream WHERE no = ?');
  }

  byName(name: StreamName): StoredStream | undefined {
    const row = this.#byName.get(name);
    return row && decodeStream(row);
  }

  byId(id: string): StoredStream | undefined {
    const row = this.#byId.get(id);
    return row && decodeStream(row);
  }

  entry(name: StreamName): StreamEntry | undefined {
    const row = this.#byName.get(name);
    return row && decodeEntry(row);
  }

  list({ prefix, startAfter, limit, needs }: CatalogQuery): readonly StreamEntry[] {
    return this.#pages[needs ?? 'all'].all({ prefix, startAfter, limit }).map(decodeEntry);
  }

  /** Inserts a stream without messages and returns its number. */
  insert({ name, createdMs, state }: NewStream): number {
    const { streamId: id, settings, revision } = state;
    const { lastInsertRowid } = this.#insert.run(
      name,
      id,
      createdMs,
      JSON.stringify(settings),
      revision,
    );
    this.expiry.changed(Number(lastInsertRowid), settings, createdMs);
    return Number(lastInsertRowid);
  }

  save(no: number, state: StreamState): void {
    const { changes } = this.#update.run(
      JSON.stringify(state.settings),
      state.revision,
      state.first,
      state.next,
      state.lastChunk,
      state.timeMs,
      state.bytes,
      state.segment?.first ?? null,
      state.segment?.bytesBefore ?? null,
      state.segment?.firstTimeMs ?? null,
      state.fencingToken ?? null,
      state.turnover === undefined ? null : JSON.stringify(state.turnover),
      no,
    );
    assert(changes === 1, () => `cannot save stream ${no}: it does not exist`);
  }

  delete(no: number): void {
    this.expiry.delete(no);
    this.#delete.run(no);
  }
}

export function decodeStream(row: Row): StoredStream {
  return { no: integerOf(row, 'no'), name: decodeName(row), state: decodeState(row) };
}

function decodeState(row: Row): StreamState {
  return {
    streamId: streamId(textOf(row, 'id')),
    settings: decodeSettings(row),
    revision: integerOf(row, 'revision'),
    first: offset(integerOf(row, 'first')),
    next: offset(integerOf(row, 'next')),
    lastChunk: offset(integerOf(row, 'last_chunk')),
    timeMs: integerOf(row, 'time_ms'),
    bytes: integerOf(row, 'bytes'),
    ...(!isNull(row, 'segment_first') && { segment: decodeSegment(row) }),
    ...(!isNull(row, 'fencing_token') && { fencingToken: textOf(row, 'fencing_token') }),
    ...(!isNull(row, 'turnover') && { turnover: JSON.parse(textOf(row, 'turnover')) }),
    ...decodeRestores(row),
  };
}

function decodeSegment(row: Row) {
  return {
    first: offset(integerOf(row, 'segment_first')),
    bytesBefore: integerOf(row, 'segment_bytes_before'),
    firstTimeMs: integerOf(row, 'segment_first_ms'),
  };
}

function decodeEntry(row: Row): StreamEntry {
  return {
    name: decodeName(row),
    streamId: streamId(textOf(row, 'id')),
    settings: decodeSettings(row),
    revision: integerOf(row, 'revision'),
    createdMs: integerOf(row, 'created_ms'),
  };
}

function decodeName(row: Row): StreamName {
  return storedStreamName(textOf(row, 'name'));
}

function decodeSettings(row: Row): StreamSettings {
  return decoded(`stream ${row['name']}`, () => readSettings(row));
}

function readSettings(row: Row): StreamSettings {
  const { queue, policy, ...fields } = JSON.parse(textOf(row, 'settings'));
  if (queue !== undefined && !isQueueDefinition(queue))
    throw new CorruptRow('definition of a queue');
  const parsed = parseSettings(fields);
  if (parsed.kind === 'reject') throw new CorruptRow(`settings of a stream: ${parsed.reason}`);
  return { ...parsed.settings, ...(queue && { queue }), ...(policy && { policy }) };
}
