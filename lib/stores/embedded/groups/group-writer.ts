/**
 * Applies group changes in transactions, checking the conditions that core defines (SPEC S1-S12). A seek is atomic in
 * this store.
 */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { assert } from '../../../core/assert.ts';
import { retryKeysIn, withRetryKeys } from '../../../core/fairness/retry-keys.ts';
import {
  changedLanes,
  changedState,
  preconditionsHold,
  totalsAfter,
} from '../../../core/groups/apply-change.ts';
import {
  classOf,
  type DeliveryRow,
  isKeyRetry,
  rowOffset,
} from '../../../core/groups/delivery-row.ts';
import type { GroupId, GroupSettings, MemberName } from '../../../core/groups/group.ts';
import { equalRows, type GroupChange, type RowChange } from '../../../core/groups/group-change.ts';
import {
  type GroupState,
  newGroupState,
  retentionFloorOf,
  stateAfterSeek,
} from '../../../core/groups/group-state.ts';
import { endOfRuns } from '../../../core/groups/offset-runs.ts';
import { encodeGroup } from '../../../core/groups/parse-group.ts';
import { planCut, rowsBelow } from '../../../core/groups/row-moves.ts';
import { offset } from '../../../core/log/ids.ts';
import { encodeTarget } from '../../../core/push/parse-target.ts';
import type { PushStatus } from '../../../core/push/push-status.ts';
import type {
  ChangeOutcome,
  CreateGroupOutcome,
  DueLease,
  GroupKey,
  NewGroup,
  SeekOutcome,
  SeekRequest,
} from '../../../ports/groups.ts';
import type { TargetChange } from '../../../ports/push.ts';
import { encodePushStatus } from '../../format/push-status.ts';
import type { Erasure } from '../maintenance/erasure-table.ts';
import type { RemovalQueue } from '../maintenance/removal-queue.ts';
import { textOf } from '../sqlite/row-values.ts';
import { transact } from '../sqlite/transaction.ts';
import { StreamTable } from '../streams/stream-table.ts';
import { decodeRow, encodeRow, encodeState } from './group-codec.ts';
import { type GroupRow, GroupTable, rememberState, type StateRow } from './group-table.ts';
import { type PartitionUse, partitionUseOf } from './partition-use.ts';

export interface GroupSave {
  readonly group: GroupKey;
  readonly change: GroupChange;
}

/** A stored group, and its state after the changes so far. */
interface Changed {
  readonly found: StateRow;
  readonly state: GroupState;
}

export class GroupWriter {
  readonly #database: DatabaseSync;
  readonly #removals: RemovalQueue;
  readonly #erase: (erasure: Erasure) => void;
  readonly #groups: GroupTable;
  readonly #streams: StreamTable;
  readonly #rows: DeliveryRows;
  readonly #partitions: PartitionUse;
  readonly #insert: StatementSync;
  readonly #save: StatementSync;
  readonly #postpone: StatementSync;
  readonly #saveLease: StatementSync;
  readonly #settings: StatementSync;
  readonly #target: StatementSync;
  readonly #status: StatementSync;
  readonly #delete: StatementSync;
  readonly #name: StatementSync;
  readonly #saveLane: StatementSync;

  constructor(database: DatabaseSync, removals: RemovalQueue, erase: (erasure: Erasure) => void) {
    this.#erase = erase;
    this.#database = database;
    this.#removals = removals;
    this.#groups = new GroupTable(database);
    this.#streams = new StreamTable(database);
    this.#rows = new DeliveryRows(database);
    this.#partitions = partitionUseOf(database);
    this.#insert = database.prepare(
      `INSERT INTO consumer_group (stream, name, id, created_ms, settings, revision, state, committed,
       used_ms, inactive_after_ms, lease_due_ms) VALUES (?, ?, ?, ?, ?, 1, ?, ?, ?, ?, NULL)
       ON CONFLICT DO NOTHING`,
    );
    this.#save = database.prepare(
      'UPDATE consumer_group SET state = ?, committed = ?, used_ms = ? WHERE no = ?',
    );
    this.#postpone = database.prepare(
      'UPDATE consumer_group SET lease_due_ms = ? WHERE id = ? AND lease_due_ms = ?',
    );
    this.#saveLease = database.prepare('UPDATE consumer_group SET lease_due_ms = ? WHERE no = ?');
    this.#settings = database.prepare(
      `UPDATE consumer_group SET settings = ?, inactive_after_ms = ?, revision = revision + 1
       WHERE no = ? AND revision = ?`,
    );
    this.#target = database.prepare(
      `UPDATE consumer_group SET push = ?, push_status = ?, revision = revision + 1
       WHERE no = ? AND revision = ?`,
    );
    this.#status = database.prepare(
      'UPDATE consumer_group SET push_status = ? WHERE no = ? AND revision = ?',
    );
    this.#delete = database.prepare('DELETE FROM consumer_group WHERE no = ?');
    this.#saveLane = database.prepare('INSERT OR REPLACE INTO group_lane VALUES (?, ?, ?)');
    this.#name = database.prepare('INSERT OR REPLACE INTO member_name VALUES (?, ?, ?)');
  }

  createGroup(group: NewGroup): CreateGroupOutcome {
    return transact(this.#database, () => this.#create(group));
  }

  /** Returns false if the group is gone or has another revision. */
  saveGroupSettings(group: GroupKey, settings: GroupSettings, expected: number): boolean {
    const isSaved = this.#update(group, (found) => {
      const { no, state } = found;
      const { inactiveAfterMs = null } = settings;
      const { changes } = this.#settings.run(encodeGroup(settings), inactiveAfterMs, no, expected);
      if (changes === 0) return false;
      this.#saveState(found, { ...state, version: state.version + 1 });
      return true;
    });
    return isSaved ?? false;
  }

  /** Counts as a use, so that a group does not turn inactive as its target is removed. */
  savePushTarget(group: GroupKey, change: TargetChange, usedMs: number): boolean {
    const { target, status, expected } = change;
    const isSaved = this.#update(group, (found) => {
      const { no, state } = found;
      const texts = target ? [encodeTarget(target), encodePushStatus(status)] : [null, null];
      if (this.#target.run(...texts, no, expected).changes === 0) return false;
      this.#saveState(found, { ...state, version: state.version + 1, usedMs });
      return true;
    });
    return isSaved ?? false;
  }

  savePushStatus(group: GroupKey, status: PushStatus, revision: number): void {
    this.#update(group, ({ no }) => this.#status.run(encodePushStatus(status), no, revision));
  }

  /** Returns false if the group is gone. */
  removeGroup(group: GroupKey): boolean {
    const isRemoved = this.#update(group, ({ no }) => {
      this.#delete.run(no);
      this.#removals.addGroup(no);
      this.#partitions.clear();
      return true;
    });
    return isRemoved ?? false;
  }

  seekGroup(group: GroupKey, request: SeekRequest): SeekOutcome {
    return this.#update(group, (found) => this.#seek(found, request)) ?? 'gone';
  }

  postponeDueLease(due: DueLease, dueMs: number): void {
    transact(this.#database, () => this.#postpone.run(dueMs, due.groupId, due.dueMs));
  }

  saveMemberName(group: GroupKey, key: string, name: MemberName): void {
    this.#update(group, ({ no }) => this.#name.run(no, key, name));
  }

  /** A conflict rejects only the affected change, not the whole transaction. */
  changeGroups(saves: readonly GroupSave[]): readonly ChangeOutcome[] {
    return transact(this.#database, () => this.changeGroupsIn(saves));
  }

  /** Within the caller's transaction. */
  changeGroupsIn(saves: readonly GroupSave[]): readonly ChangeOutcome[] {
    // Each group is decoded, encoded and copied to the calling thread once, however many changes it has.
    const changed = new Map<GroupId, Changed>();
    const kinds = saves.map((save) => [this.#change(save, changed), save.group.groupId] as const);
    for (const { found, state } of changed.values()) this.#saveState(found, state);
    return kinds.map(([kind, id]) => {
      const state = changed.get(id)?.state;
      return kind === 'done' && state ? { kind, state } : { kind };
    });
  }

  #create({ streamId, name, groupId, createdMs, settings, claimed, first }: NewGroup) {
    const stream = this.#streams.byId(streamId);
    if (stream === undefined) return 'stream_gone';
    if (this.#groups.byName(streamId, name) !== undefined) return 'taken';
    if (stream.state.first !== first) return 'moved';
    const state = newGroupState(claimed, createdMs);
    const { inactiveAfterMs = null } = settings;
    const { changes } = this.#insert.run(
      stream.no,
      name,
      groupId,
      createdMs,
      encodeGroup(settings),
      encodeState(state),
      claimed,
      createdMs,
      inactiveAfterMs,
    );
    assert(changes === 1, 'the group was inserted concurrently');
    this.#partitions.clear();
    return 'created';
  }

  #change({ group, change }: GroupSave, changed: Map<GroupId, Changed>): ChangeOutcome['kind'] {
    const earlier = changed.get(group.groupId);
    const found = earlier?.found ?? this.#groups.stateById(group.groupId);
    if (found === undefined) return 'gone';
    const { no } = found;
    const { state } = earlier ?? found;
    const rows = change.rows ?? [];
    const lanes = changedLanes(change, (index) => this.#groups.laneState(no, index));
    const first = change.revival?.first;
    if (
      lanes === undefined ||
      (first !== undefined && this.#streams.byId(group.streamId)?.state.first !== first) ||
      !preconditionsHold(state, change) ||
      !rows.every((one) => this.#holdsRow(no, one))
    )
      return 'conflict';
    for (const one of rows) this.#rows.change(no, one);
    for (const [index, lane] of lanes) this.#saveLane.run(no, index, encodeState(lane));
    changed.set(group.groupId, { found, state: changedState(state, change, found.state) });
    if (change.erasedEnd !== undefined) this.#eraseOnceSettled(group, change.erasedEnd);
    return 'done';
  }

  /** A queue is trimmed only up to its oldest unsettled message. */
  #eraseOnceSettled({ streamId }: GroupKey, below: number): void {
    const queue = this.#streams.byId(streamId);
    if (queue) this.#erase({ stream: queue.no, below });
  }

  #holdsRow(no: number, { before, after }: RowChange): boolean {
    const row = before ?? after;
    assert(row !== undefined, 'a row change needs a before or an after row');
    const there = this.#groups.row(no, classOf(row), rowOffset(row));
    return before === undefined ? there === undefined : equalRows(there, before);
  }

  #seek(found: GroupRow, { epoch, target, first }: SeekRequest): SeekOutcome {
    const { no, entry, state } = found;
    if (state.epoch !== epoch || state.lanes !== undefined) return 'conflict';
    if (this.#streams.byId(entry.streamId)?.state.first !== first) return 'moved';
    let { totals } = state;
    const underKeys: DeliveryRow[] = [];
    const from = totals.inLines + totals.underKeys > 0 ? 0 : target;
    // One at a time, because holding all decoded rows of a large group makes the seek several times as slow.
    for (const row of this.#rows.reaching(no, from)) {
      const changes = planCut([row], target);
      for (const one of changes) this.#rows.change(no, one);
      totals = totalsAfter(totals, changes);
      if (isKeyRetry(row)) underKeys.push(...rowsBelow([row], target));
    }
    const listed = withRetryKeys(state, retryKeysIn(underKeys));
    this.#saveState(found, stateAfterSeek(listed, target, totals));
    return 'done';
  }

  #saveState({ no, groupId, state: before }: StateRow, state: GroupState): void {
    const committed = retentionFloorOf(state, offset(0));
    this.#save.run(rememberState(groupId, state), committed, state.usedMs, no);
    this.#partitions.forget(no);
    // Assigning a column rewrites its index page, even with the same value.
    if (state.leaseDueMs !== before.leaseDueMs) this.#saveLease.run(state.leaseDueMs ?? null, no);
  }

  /** Runs `write` in a transaction. Returns undefined if the group is gone. */
  #update<Result>({ groupId }: GroupKey, write: (found: GroupRow) => Result): Result | undefined {
    return transact(this.#database, () => {
      const found = this.#groups.byId(groupId);
      return found && write(found);
    });
  }
}

class DeliveryRows {
  readonly #put: StatementSync;
  readonly #delete: StatementSync;
  readonly #reaching: StatementSync;

  constructor(database: DatabaseSync) {
    this.#put = database.prepare('INSERT OR REPLACE INTO delivery VALUES (?, ?, ?, ?, ?)');
    this.#delete = database.prepare(
      'DELETE FROM delivery WHERE consumer_group = ? AND kind = ? AND first = ?',
    );
    this.#reaching = database.prepare(
      'SELECT content FROM delivery WHERE consumer_group = ? AND "end" > ?',
    );
  }

  change(no: number, { before, after }: RowChange): void {
    if (after !== undefined) this.#write(no, after);
    else if (before !== undefined) this.#delete.run(no, classOf(before), rowOffset(before));
  }

  /** Decodes the rows that contain an offset at or above `target`. */
  *reaching(no: number, target: number): Generator<DeliveryRow> {
    for (const row of this.#reaching.all(no, target)) yield decodeRow(textOf(row, 'content'));
  }

  #write(no: number, row: DeliveryRow): void {
    this.#put.run(no, classOf(row), rowOffset(row), endOfRuns(row.runs), encodeRow(row));
  }
}
