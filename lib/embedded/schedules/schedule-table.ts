/** The table of schedules, indexed by name and by the time of their next work. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { type Schedule, wakeMsOf } from '../../core/schedules/schedule.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import type { ScheduleWake, ScheduleWrite, StoredSchedule } from '../../ports/schedules.ts';
import type { DueMessage } from '../../ports/timers.ts';
import { keepPrefix, PAGE } from '../shared/name-page.ts';
import { blobOf, integerOf, textOf } from '../sqlite/row-values.ts';

export class ScheduleTable {
  readonly #load: StatementSync;
  readonly #page: StatementSync;
  readonly #wakes: StatementSync;
  readonly #put: StatementSync;
  readonly #delete: StatementSync;

  constructor(database: DatabaseSync) {
    this.#load = database.prepare('SELECT * FROM schedule WHERE name = ?');
    this.#page = database.prepare(`SELECT state FROM schedule WHERE ${PAGE}`);
    this.#wakes = database.prepare(
      'SELECT name, tag, wake_ms FROM schedule WHERE wake_ms <= ? ORDER BY wake_ms LIMIT ?',
    );
    this.#put = database.prepare('INSERT OR REPLACE INTO schedule VALUES (?, ?, ?, ?, ?, ?)');
    this.#delete = database.prepare('DELETE FROM schedule WHERE name = ?');
  }

  load(name: string): StoredSchedule | undefined {
    const row = this.#load.get(name);
    if (row === undefined) return undefined;
    const message = {
      record: blobOf(row, 'record'),
      jsonChecked: integerOf(row, 'json_checked') === 1,
    };
    return { schedule: JSON.parse(textOf(row, 'state')), message };
  }

  list({ prefix, startAfter, limit }: ListQuery): readonly Schedule[] {
    const rows = this.#page.all({ prefix, startAfter, limit });
    return keepPrefix(
      rows.map((row): Schedule => JSON.parse(textOf(row, 'state'))),
      prefix,
    );
  }

  wakes(untilMs: number, limit: number): readonly ScheduleWake[] {
    return this.#wakes.all(untilMs, limit).map((row) => ({
      name: textOf(row, 'name'),
      tag: textOf(row, 'tag'),
      wakeMs: integerOf(row, 'wake_ms'),
    }));
  }

  /** The caller provides the transaction. `delay` returns false if the message's target is gone. */
  save(write: ScheduleWrite, delay: (message: DueMessage) => boolean): boolean {
    const stored = this.load(write.name);
    const { name, before, after, message = stored?.message, occurrence } = write;
    if (stored?.schedule.tag !== before?.tag || (occurrence && !delay(occurrence))) return false;
    if (after && message) {
      const state = [after.tag, wakeMsOf(after) ?? null, JSON.stringify(after)];
      this.#put.run(name, ...state, Number(message.jsonChecked), message.record);
    } else this.#delete.run(name);
    return true;
  }
}
