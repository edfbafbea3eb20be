/** Creates or deletes a super stream and all its partitions in one transaction (SPEC SS1). */
import type { DatabaseSync } from 'node:sqlite';
import type { StreamId, StreamName } from '../../../core/log/ids.ts';
import { applyChange } from '../../../core/log/settings.ts';
import { newStreamState } from '../../../core/log/stream-state.ts';
import type { RetentionChange } from '../../../core/super-streams/retention-change.ts';
import { partitionsOf, type SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import type { SuperStreamCreation, SuperStreamEntry } from '../../../ports/super-streams.ts';
import { transact } from '../sqlite/transaction.ts';
import { StreamTable } from '../streams/stream-table.ts';
import { SuperStreamRows, SuperStreamTable } from './super-stream-table.ts';

export interface SuperStreamWriterDependencies {
  /** Removes a stream within the transaction of the caller. */
  removeStream(stream: { readonly name: StreamName; readonly id: StreamId }): void;
}

export class SuperStreamWriter {
  readonly #database: DatabaseSync;
  readonly #table: SuperStreamTable;
  readonly #rows: SuperStreamRows;
  readonly #streams: StreamTable;
  readonly #dependencies: SuperStreamWriterDependencies;

  constructor(database: DatabaseSync, dependencies: SuperStreamWriterDependencies) {
    this.#database = database;
    this.#table = new SuperStreamTable(database);
    this.#rows = new SuperStreamRows(database);
    this.#streams = new StreamTable(database);
    this.#dependencies = dependencies;
  }

  createSuperStream(entry: SuperStreamEntry): SuperStreamCreation {
    return transact(this.#database, () => {
      const { name, superStreamId, layout, settings, createdMs } = entry;
      if (this.#table.byName(name) !== undefined) return { kind: 'exists' };
      const partitions = partitionsOf(name, superStreamId, layout);
      const taken = partitions.find((one) => this.#streams.byName(one.name) !== undefined);
      if (taken !== undefined) return { kind: 'stream_exists', stream: taken.name };
      this.#rows.insert(entry);
      for (const { name: stream, streamId } of partitions) {
        const state = newStreamState(streamId, settings);
        this.#streams.insert({ name: stream, createdMs, state });
      }
      return { kind: 'created' };
    });
  }

  changeSuperStream({ name, superStreamId }: SuperStreamEntry, change: RetentionChange): boolean {
    return transact(this.#database, () => {
      const entry = this.#table.byName(name);
      if (entry?.superStreamId !== superStreamId) return false;
      this.#rows.delete(name);
      this.#rows.insert({ ...entry, settings: applyChange(entry.settings, change) });
      return true;
    });
  }

  /** Returns false if the super stream does not exist. */
  removeSuperStream(name: SuperStreamName): boolean {
    return transact(this.#database, () => {
      const entry = this.#table.byName(name);
      if (entry === undefined) return false;
      for (const { name: stream, streamId: id } of partitionsOf(
        name,
        entry.superStreamId,
        entry.layout,
      )) {
        this.#dependencies.removeStream({ name: stream, id });
      }
      this.#rows.delete(name);
      return true;
    });
  }
}
