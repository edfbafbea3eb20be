/** Stores a folder's record of downtime. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { Uptime, UptimeRecord } from '../../core/uptime.ts';
import { decodeUptime, encodeUptime } from '../../format/stored-uptime.ts';

export class UptimeTable {
  readonly #load: StatementSync;
  readonly #save: StatementSync;

  constructor(database: DatabaseSync) {
    this.#load = database.prepare('SELECT uptime FROM store');
    this.#save = database.prepare('UPDATE store SET uptime = ?');
  }

  load(): UptimeRecord | undefined {
    return decodeUptime(this.#load.get()?.['uptime']);
  }

  /** For the writer, which is called only after any new downtime has been saved. */
  current(): Uptime {
    const record = this.load() ?? { seenMs: 0, downtimes: [] };
    return { ...record, skewMs: 0, isStopped: false, foundMs: 0 };
  }

  save(record: UptimeRecord): void {
    this.#save.run(encodeUptime(record));
  }
}
