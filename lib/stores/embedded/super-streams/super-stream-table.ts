/**
 * The table of super streams. Their partitions are rows of `stream` with derived names, and exist exactly as long as
 * the super stream does (SPEC SS1).
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import {
  parseSuperStream,
  superStreamFields,
} from '../../../core/super-streams/parse-super-stream.ts';
import {
  parseSuperStreamName,
  partitionRef,
  type SuperStreamName,
  superStreamId,
} from '../../../core/super-streams/super-stream.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { decoded } from '../../../ports/store-error.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import { keepPrefix, PAGE } from '../shared/name-page.ts';
import { CorruptRow, integerOf, type Row, textOf } from '../sqlite/row-values.ts';

export class SuperStreamTable {
  readonly #byName: StatementSync;
  readonly #page: StatementSync;
  readonly #partitions: StatementSync;

  constructor(database: DatabaseSync) {
    this.#byName = database.prepare('SELECT * FROM super_stream WHERE name = ?');
    this.#page = database.prepare(`SELECT * FROM super_stream WHERE ${PAGE}`);
    this.#partitions = database.prepare('SELECT partitions FROM super_stream WHERE name = ?');
  }

  byName(name: SuperStreamName): SuperStreamEntry | undefined {
    const row = this.#byName.get(name);
    return row && decodeSuperStream(row);
  }

  list({ prefix, startAfter, limit }: ListQuery): readonly SuperStreamEntry[] {
    return keepPrefix(this.#page.all({ prefix, startAfter, limit }).map(decodeSuperStream), prefix);
  }

  /** Returns the super stream that has this stream as a partition. */
  ownerOf(stream: string): SuperStreamName | undefined {
    const place = partitionRef(stream);
    const row = place && this.#partitions.get(place.superStream);
    if (place === undefined || row === undefined) return undefined;
    return place.partition < integerOf(row, 'partitions') ? place.superStream : undefined;
  }
}

export class SuperStreamRows {
  readonly #insert: StatementSync;
  readonly #delete: StatementSync;

  constructor(database: DatabaseSync) {
    this.#insert = database.prepare(
      'INSERT INTO super_stream (name, id, created_ms, partitions, declaration) VALUES (?, ?, ?, ?, ?)',
    );
    this.#delete = database.prepare('DELETE FROM super_stream WHERE name = ?');
  }

  insert(entry: SuperStreamEntry): void {
    const { name, superStreamId: id, createdMs, layout } = entry;
    const declaration = JSON.stringify(superStreamFields(entry));
    this.#insert.run(name, id, createdMs, layout.partitions, declaration);
  }

  delete(name: SuperStreamName): void {
    this.#delete.run(name);
  }
}

export function decodeSuperStream(row: Row): SuperStreamEntry {
  const parsed = decoded(`super stream ${row['name']}`, () =>
    parseSuperStream(JSON.parse(textOf(row, 'declaration'))),
  );
  if (parsed.kind === 'reject') throw new CorruptRow(`super stream: ${parsed.reason}`);
  const name = parseSuperStreamName(textOf(row, 'name'));
  if (name.kind === 'reject') throw new CorruptRow(`super stream name: ${name.reason}`);
  return {
    name: name.name,
    superStreamId: superStreamId(textOf(row, 'id')),
    ...parsed.declaration,
    createdMs: integerOf(row, 'created_ms'),
  };
}
