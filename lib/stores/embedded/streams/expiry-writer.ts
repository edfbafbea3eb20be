/** Applies `delete_after` (SPEC T21-T23). A check and its deletion are one transaction, so no write comes between them. */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { belongsTo, keepingName } from '../../../core/dead-letters/keeping.ts';
import {
  advanceCountdown,
  deleteAfterMs,
  type ExpiryObstacle,
  groupObstacle,
  keptObstacle,
  postponed,
} from '../../../core/log/expiry.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import type { UptimeRecord } from '../../../core/uptime.ts';
import { GroupHolders } from '../groups/group-holders.ts';
import type { UptimeTable } from '../maintenance/uptime-table.ts';
import { transact } from '../sqlite/transaction.ts';
import type { ExpiryTable } from './expiry-table.ts';
import { type StoredStream, StreamTable } from './stream-table.ts';
import type { StreamWriter } from './stream-writer.ts';

export class ExpiryWriter {
  readonly #database: DatabaseSync;
  readonly #streams: StreamTable;
  readonly #expiry: ExpiryTable;
  readonly #uptime: UptimeTable;
  readonly #holders: GroupHolders;
  readonly #binding: StatementSync;
  readonly #delayed: StatementSync;
  readonly #removeStream: StreamWriter['removeIn'];

  constructor(database: DatabaseSync, removeStream: StreamWriter['removeIn'], uptime: UptimeTable) {
    this.#database = database;
    this.#streams = new StreamTable(database);
    this.#expiry = this.#streams.expiry;
    this.#uptime = uptime;
    this.#holders = new GroupHolders(database, { holdsEverything: true });
    this.#binding = database.prepare('SELECT 1 FROM binding WHERE stream = ? LIMIT 1');
    this.#delayed = database.prepare('SELECT 1 FROM held WHERE place = ? LIMIT 1');
    this.#removeStream = removeStream;
  }

  /** Returns whether it deleted the stream. */
  expire(id: StreamId, nowMs: number): boolean {
    return transact(this.#database, () => {
      const stream = this.#streams.byId(id);
      if (stream === undefined) return false;
      const { no, name, state } = stream;
      const afterMs = deleteAfterMs(name, state.settings);
      if (afterMs === undefined) {
        this.#expiry.delete(no);
        return false;
      }
      const { countdown, isOver } = advanceCountdown(this.#expiry.load(id), {
        state,
        afterMs,
        nowMs,
        uptime: this.#uptime.current(),
        isOnTable: false,
      });
      const obstacle = isOver && this.#obstacleOf(stream);
      if (isOver && !obstacle) {
        for (const queue of this.#keepingQueuesOf(stream))
          this.#removeStream({ name: queue.name, id: queue.state.streamId });
        return this.#removeStream({ name, id });
      }
      this.#expiry.save(no, obstacle ? postponed(countdown, obstacle, nowMs) : countdown);
      return false;
    });
  }

  saveUptime(record: UptimeRecord): void {
    this.#uptime.save(record);
  }

  /** Its keeping queue, the keeping queue of that, and so on. */
  #keepingQueuesOf({ name, state }: StoredStream): readonly StoredStream[] {
    const queue = this.#streams.byName(keepingName({ kind: 'stream', name }));
    return queue && belongsTo(queue.state, state.streamId)
      ? [queue, ...this.#keepingQueuesOf(queue)]
      : [];
  }

  #obstacleOf(stream: StoredStream): ExpiryObstacle | undefined {
    const { no, state } = stream;
    const group = groupObstacle(
      this.#holders.of(no, { first: state.first, end: state.next }, this.#uptime.current()),
      state,
    );
    if (group) return group;
    const kept = keptObstacle(this.#keepingQueuesOf(stream).map((queue) => queue.state));
    if (kept) return kept;
    if (this.#binding.get(no)) return { kind: 'binding' };
    return this.#delayed.get(no) && { kind: 'delayed_messages' };
  }
}
