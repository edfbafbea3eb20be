/**
 * The `Push` port on SQLite. One process owns the folder, so wake-ups stay in memory and leases are not needed. Every
 * stream with a target is due when the folder is opened.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { isAhead } from '../../../core/clock-skew.ts';
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import type { PushStatus } from '../../../core/push/push-status.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { GroupKey } from '../../../ports/groups.ts';
import type { Push, StoredTarget, Survey, WakeUp } from '../../../ports/push.ts';
import { noneIfCorrupt } from '../../../ports/store-error.ts';
import { decodePushStatus } from '../../format/push-status.ts';
import { decodeRowOf, SELECT_GROUP } from '../groups/group-table.ts';
import type { Guard } from '../shared/guard.ts';
import { type Row, textOf } from '../sqlite/row-values.ts';
import type { LogReader } from '../streams/log-reader.ts';
import type { StoreWriter } from '../writer/store-writer.ts';

type WallClock = Pick<Clock, 'nowMs'>;

export class PushTable {
  readonly #targets: StatementSync;
  readonly #status: StatementSync;
  readonly #streams: StatementSync;

  constructor(database: DatabaseSync) {
    this.#targets = database.prepare(`${SELECT_GROUP} WHERE stream.id = ? AND push IS NOT NULL`);
    this.#status = database.prepare('SELECT push_status FROM consumer_group WHERE id = ?');
    this.#streams = database.prepare(
      'SELECT id FROM stream WHERE no IN (SELECT stream FROM consumer_group WHERE push IS NOT NULL)',
    );
  }

  targets(id: StreamId): readonly StoredTarget[] {
    return this.#targets.all(id).flatMap((row) => {
      try {
        const { push, ...entry } = decodeRowOf(row).entry;
        return push ? { entry: { ...entry, push }, status: statusOf(row) } : [];
      } catch (error) {
        return noneIfCorrupt(error);
      }
    });
  }

  status({ groupId }: GroupKey): PushStatus {
    return statusOf(this.#status.get(groupId));
  }

  streams(): readonly StreamId[] {
    return this.#streams.all().map((row) => streamId(textOf(row, 'id')));
  }
}

function statusOf(row: Row | undefined): PushStatus {
  return decodePushStatus(row?.['push_status']) ?? {};
}

/** The streams that have a target, and when their runners are due. */
export class WakeUps {
  readonly revisions = new Map<StreamId, number>();
  readonly due = new Map<StreamId, number>();
  start: (streamId: StreamId) => void = () => {};
  readonly #clock: WallClock;
  #revision = 0;
  /** When a due time was last set. */
  #latestMs = 0;

  constructor(table: PushTable, clock: WallClock) {
    this.#clock = clock;
    for (const id of table.streams()) this.wake(id);
  }

  wake(id: StreamId): void {
    this.revisions.set(id, ++this.#revision);
    this.changed(id);
  }

  /** Call after an append, a seek or a redrive. */
  changed(id: StreamId): void {
    if (!this.revisions.has(id)) return;
    if (!this.due.has(id)) this.setDue(id, this.#clock.nowMs());
    this.start(id);
  }

  setDue(id: StreamId, dueMs: number): void {
    this.due.set(id, dueMs);
    this.#latestMs = Math.max(this.#latestMs, this.#clock.nowMs());
  }

  /** After a step back of the clock, every runner must compute its time again (SPEC CL3). */
  checkClock(): void {
    const nowMs = this.#clock.nowMs();
    if (!isAhead(this.#latestMs, nowMs)) return;
    this.#latestMs = nowMs;
    for (const id of this.due.keys()) this.due.set(id, nowMs);
  }

  /** Like {@link changed}, for work that did not come from an append. */
  revived(id: StreamId): void {
    if (this.revisions.has(id)) this.wake(id);
  }
}

export interface PushDependencies {
  readonly pushTable: PushTable;
  readonly wakeUps: WakeUps;
  readonly reader: LogReader;
  readonly writer: StoreWriter;
  readonly clock: WallClock;
}

export function createPush(dependencies: PushDependencies, guard: Guard): Push {
  const { pushTable, wakeUps, writer, clock } = dependencies;
  const { revisions, due } = wakeUps;
  const awake = new Set<StreamId>();
  return {
    saveTarget: (group, change) =>
      guard
        .write(() => writer.call('savePushTarget', group, change, clock.nowMs()))
        .finally(() => wakeUps.wake(group.streamId)),
    status: (group) => guard.read(() => pushTable.status(group)),
    saveStatus: (group, status) =>
      guard.write(() => writer.call('savePushStatus', group, status, group.revision)),
    survey: (id, previous) => guard.read(() => survey(dependencies, id, previous)),
    wake: async (id) => wakeUps.revived(id),
    async lease(id) {
      due.delete(id);
      if (revisions.has(id)) awake.add(id);
      else awake.delete(id);
      return revisions.has(id);
    },
    async sleep({ streamId: id, revision, next, targets }, { dueMs }) {
      const current = await guard.read(() => dependencies.reader.tailById(id)?.state.next);
      if (revisions.get(id) !== revision || current !== next) return false;
      awake.delete(id);
      if (targets.length === 0) revisions.delete(id);
      if (dueMs === undefined) due.delete(id);
      else wakeUps.setDue(id, dueMs);
      return true;
    },
    async resign(id, { isGone }) {
      awake.delete(id);
      if (!isGone) return wakeUps.setDue(id, clock.nowMs());
      revisions.delete(id);
      due.delete(id);
    },
    async wakeUps(beforeMs) {
      wakeUps.checkClock();
      const found: WakeUp[] = [];
      for (const [id, dueMs] of due) if (dueMs < beforeMs) found.push({ streamId: id, dueMs });
      return found.sort((a, b) => a.dueMs - b.dueMs);
    },
    unfinished: () => [...awake.union(due)],
    start: async (id) => wakeUps.start(id),
    onStart(listener) {
      wakeUps.start = listener;
    },
  };
}

function survey(
  { reader, wakeUps, pushTable }: PushDependencies,
  id: StreamId,
  previous: Survey | undefined,
): Survey | undefined {
  const found = reader.tailById(id);
  if (found === undefined) return undefined;
  const revision = wakeUps.revisions.get(id) ?? 0;
  const targets = previous?.revision === revision ? previous.targets : pushTable.targets(id);
  const { name: stream, state } = found;
  return { streamId: id, stream, next: state.next, revision, generation: 0, targets };
}
