/** Stores a folder's record of downtime. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { Uptime, UptimeRecord } from '../../../core/uptime.ts';
import { decodeUptime, encodeUptime } from '../../format/stored-uptime.ts';
import { transact } from '../sqlite/transaction.ts';

export class UptimeTable {
  readonly #database: DatabaseSync;
  readonly #load: StatementSync;
  readonly #save: StatementSync;
  #latest: UptimeRecord | undefined;

  constructor(database: DatabaseSync) {
    this.#database = database;
    this.#load = database.prepare('SELECT uptime FROM store');
    this.#save = database.prepare('UPDATE store SET uptime = ?');
  }

  load(): UptimeRecord | undefined {
    return decodeUptime(this.#load.get()?.['uptime']);
  }

  /** For the writer, which receives new downtime before any write that depends on it. */
  current(): Uptime {
    const record = this.#latest ?? this.load() ?? { seenMs: 0, downtimes: [] };
    return { ...record, skewMs: 0, isStopped: false, foundMs: 0 };
  }

  /** {@link current} returns the record even if this throws. */
  save(record: UptimeRecord): void {
    this.#latest = record;
    transact(this.#database, () => this.#save.run(encodeUptime(record)));
  }
}
