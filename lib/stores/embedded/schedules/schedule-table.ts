/** The table of schedules, indexed by name and by the time of their next work. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import {
  type DamagedSchedule,
  isDamaged,
  type Schedule,
  wakeMsOf,
} from '../../../core/schedules/schedule.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import type {
  ScheduleVersion,
  ScheduleWake,
  ScheduleWrite,
  StoredSchedule,
} from '../../../ports/schedules.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import { decodeSchedule, decodeScheduledMessage } from '../../format/stored-records.ts';
import { keepPrefix, PAGE } from '../shared/name-page.ts';
import { integerOf, type Row, textOf } from '../sqlite/row-values.ts';

function decodeState(row: Row): ScheduleVersion | DamagedSchedule {
  return decodeSchedule(row['state'], { name: textOf(row, 'name'), tag: textOf(row, 'tag') });
}

export function decodeScheduleRow(row: Row): StoredSchedule | DamagedSchedule {
  const schedule = decodeState(row);
  if (isDamaged(schedule)) return schedule;
  return { schedule, message: decodeScheduledMessage(row['record'], row['json_checked'] === 1) };
}

export class ScheduleTable {
  readonly #load: StatementSync;
  readonly #page: StatementSync;
  readonly #wakes: StatementSync;
  readonly #put: StatementSync;
  readonly #delete: StatementSync;
  readonly #update: StatementSync;
  readonly #dropWake: StatementSync;

  constructor(database: DatabaseSync) {
    this.#load = database.prepare('SELECT * FROM schedule WHERE name = ?');
    this.#page = database.prepare(`SELECT name, tag, state FROM schedule WHERE ${PAGE}`);
    this.#wakes = database.prepare(
      'SELECT name, tag, wake_ms FROM schedule WHERE wake_ms <= ? ORDER BY wake_ms LIMIT +?',
    );
    this.#put = database.prepare('INSERT OR REPLACE INTO schedule VALUES (?, ?, ?, ?, ?, ?)');
    this.#update = database.prepare(
      'UPDATE schedule SET tag = ?, wake_ms = ?, state = ? WHERE name = ?',
    );
    this.#dropWake = database.prepare(
      'UPDATE schedule SET wake_ms = NULL WHERE name = ? AND tag = ?',
    );
    this.#delete = database.prepare('DELETE FROM schedule WHERE name = ?');
  }

  load(name: string): StoredSchedule | DamagedSchedule | undefined {
    const row = this.#load.get(name);
    return row && decodeScheduleRow(row);
  }

  list({ prefix, startAfter, limit }: ListQuery): readonly (Schedule | DamagedSchedule)[] {
    const rows = this.#page.all({ prefix, startAfter, limit });
    return keepPrefix(rows.map(decodeState), prefix);
  }

  wakes(untilMs: number, limit: number): readonly ScheduleWake[] {
    return this.#wakes.all(untilMs, limit).map((row) => ({
      name: textOf(row, 'name'),
      tag: textOf(row, 'tag'),
      wakeMs: integerOf(row, 'wake_ms'),
    }));
  }

  dropWake({ name, tag }: ScheduleWake): void {
    this.#dropWake.run(name, tag);
  }

  /** The caller provides the transaction. `delay` returns false if the message's target is gone. */
  save(write: ScheduleWrite, delay: (message: DueMessage) => boolean): boolean {
    const { name, before, after, message, occurrence } = write;
    if (this.#load.get(name)?.['tag'] !== before?.tag || (occurrence && !delay(occurrence)))
      return false;
    if (after) {
      const state = [after.tag, wakeMsOf(after) ?? null, JSON.stringify(after)];
      if (message) this.#put.run(name, ...state, Number(message.jsonChecked), message.record);
      else this.#update.run(...state, name);
    } else this.#delete.run(name);
    return true;
  }
}
