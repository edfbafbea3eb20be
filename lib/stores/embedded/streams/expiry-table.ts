/** The countdown and the next check of each stream with `delete_after`. A check may be too early, but never too late. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { type Countdown, nextCheckMs } from '../../../core/log/expiry.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings, type StreamSettings } from '../../../core/log/settings.ts';
import { decodeCountdown } from '../../format/stored-countdown.ts';

export class ExpiryTable {
  readonly #load: StatementSync;
  readonly #schedule: StatementSync;
  readonly #save: StatementSync;
  readonly #delete: StatementSync;

  constructor(database: DatabaseSync) {
    this.#load = database.prepare(
      'SELECT countdown FROM expiry WHERE stream = (SELECT no FROM stream WHERE id = ?)',
    );
    this.#schedule = database.prepare(
      `INSERT INTO expiry (stream, due_ms) VALUES (:no, :dueMs)
       ON CONFLICT DO UPDATE SET due_ms = :dueMs WHERE due_ms > :dueMs`,
    );
    this.#save = database.prepare('INSERT OR REPLACE INTO expiry VALUES (?, ?, ?)');
    this.#delete = database.prepare('DELETE FROM expiry WHERE stream = ?');
  }

  load(streamId: StreamId): Countdown | undefined {
    return decodeCountdown(this.#load.get(streamId)?.['countdown']);
  }

  /** Schedules the check that starts the countdown after a change. */
  changed(no: number, settings: StreamSettings, timeMs: number): void {
    const afterMs = effectiveSettings(settings).delete_after;
    if (afterMs !== null) this.#schedule.run({ no, dueMs: nextCheckMs(timeMs, afterMs) });
  }

  save(no: number, countdown: Countdown): void {
    this.#save.run(no, countdown.checkMs, JSON.stringify(countdown));
  }

  delete(no: number): void {
    this.#delete.run(no);
  }
}
