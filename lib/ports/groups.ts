/**
 * Stores consumer groups; `core/groups` defines their behaviour. Writes are as durable and visible as commits (SPEC
 * P2, P8). Groups hold back retention (SPEC T8) and are deleted with their stream (SPEC T13). Failures are
 * StoreErrors.
 *
 * To plan a change, read the group before its rows (PROTOCOL R15).
 */
import type { DeliveryRow, RowClass } from '../core/groups/delivery-row.ts';
import type { GroupId, GroupName, GroupSettings, MemberName } from '../core/groups/group.ts';
import type { GroupChange } from '../core/groups/group-change.ts';
import type { GroupState } from '../core/groups/group-state.ts';
import type { Lane } from '../core/groups/group-view.ts';
import type { Offset, StreamId, StreamName } from '../core/log/ids.ts';
import type { RetentionHolder } from '../core/log/retention.ts';
import type { PushTarget } from '../core/push/target.ts';
import type { ListQuery } from './log-store.ts';

export interface GroupEntry {
  readonly name: GroupName;
  readonly groupId: GroupId;
  readonly streamId: StreamId;
  readonly settings: GroupSettings;
  readonly push?: PushTarget;
  readonly revision: number;
  readonly createdMs: number;
}

export interface StoredGroup {
  readonly entry: GroupEntry;
  /** Never mid-seek: the store completes a pending seek before returning. */
  readonly state: GroupState;
}

/** Identifies one incarnation. Names can be reused; ids cannot. */
export type GroupKey = Pick<GroupEntry, 'streamId' | 'groupId' | 'name'>;

export interface NewGroup extends Omit<GroupEntry, 'revision' | 'push'> {
  /** The start offset, resolved while the stream's first retained offset was `first`. */
  readonly claimed: Offset;
  readonly first: Offset;
}

/** `moved`: retention advanced, so the start offset must be resolved again. */
export type CreateGroupOutcome = 'created' | 'taken' | 'moved' | 'stream_gone';

export interface SeekRequest {
  /** The expected current epoch. */
  readonly epoch: number;
  readonly target: Offset;
  /** The stream's first retained offset when `target` was resolved. */
  readonly first: Offset;
}

/** `conflict`: a concurrent seek won. */
export type SeekOutcome = 'done' | 'moved' | 'conflict' | 'gone';

export type ChangeOutcome =
  | {
      readonly kind: 'done';
      /** The root at or after the change. May be absent if the change writes a lane and no rows. */
      readonly state?: GroupState;
      /**
       * The response was lost and success was inferred from the state. Another writer may have made an equivalent
       * change with different rows.
       */
      readonly isInferred?: true;
    }
  /** A precondition failed and nothing was written. */
  | { readonly kind: 'conflict' }
  | { readonly kind: 'gone' };

/** Rows are ordered by their lowest offset. */
export interface RowQuery {
  readonly kind: RowClass;
  /** Inclusive lower bound on a row's lowest offset. */
  readonly from: number;
  readonly limit: number;
  /** Otherwise the page may miss a row that a concurrent change is moving (PROTOCOL R20). */
  readonly isAtomic?: boolean;
}

/** A group with a scheduled lease check. */
export interface DueLease extends GroupKey {
  readonly stream: StreamName;
  readonly dueMs: number;
  /** Version of the schedule item, in stores that keep a separate one. */
  readonly version?: string;
}

export interface RowSource extends GroupKey {
  /** A state that {@link Groups.load} returned. The rows then need only be as new as that state. */
  readonly asOf?: GroupState;
}

export interface Groups {
  /** The store is in this process: reading messages is cheap, and a change need not satisfy `fitsOneWrite`. */
  readonly isLocal?: true;
  /** The claims or members that a group's root takes before lanes are used, if not the default (PROTOCOL R21). */
  readonly rootSize?: number | undefined;

  create(group: NewGroup): Promise<CreateGroupOutcome>;

  load(streamId: StreamId, name: GroupName): Promise<StoredGroup | undefined>;

  /** Ordered by name. Empty if the stream is gone. */
  list(streamId: StreamId, query: ListQuery): Promise<readonly StoredGroup[]>;

  /** Like {@link list}, but decodes no group, so a damaged one does not fail it. */
  names(streamId: StreamId, query: ListQuery): Promise<readonly Pick<GroupEntry, 'name'>[]>;

  /**
   * Returns false, changing nothing, if the group is gone or its revision is not `expected`. Increments the state
   * version, so that claims planned with the old settings conflict.
   */
  saveSettings(
    group: GroupKey,
    change: { readonly settings: GroupSettings; readonly expected: number },
  ): Promise<boolean>;

  /** Removes the group with its claims and rows. Returns false if this incarnation is already gone. */
  remove(group: GroupKey): Promise<boolean>;

  /** Returns `limit` rows, or fewer only on the last page. */
  rows(group: RowSource, query: RowQuery): Promise<readonly DeliveryRow[]>;
  /** The parked rows that are due first, by due time and then by offset. */
  dueRows(group: RowSource, limit: number, fromMs?: number): Promise<readonly DeliveryRow[]>;
  /** The retries that are parked under the key with this hash, from the one that is due last. */
  lastRetries(group: RowSource, limit: number, hash: number): Promise<readonly DeliveryRow[]>;
  /** Returns every requested lane, including those that were never written. A seek conflicts while any lane is in use. */
  lanes(group: GroupKey, indexes: readonly number[]): Promise<ReadonlyMap<number, Lane>>;

  /** Behaves like core's `applyGroupChange`. A change of rows only may succeed during a seek. */
  change(group: GroupKey, change: GroupChange): Promise<ChangeOutcome>;

  /**
   * Moves the cursor and starts a new epoch. Ends all claims and removes offsets at or above the target from the rows
   * (SPEC S12). Members stay registered.
   */
  seek(group: GroupKey, request: SeekRequest): Promise<SeekOutcome>;

  saveMemberName(group: GroupKey, key: string, name: MemberName): Promise<void>;
  memberNames(group: GroupKey, keys: readonly string[]): Promise<ReadonlyMap<string, MemberName>>;

  /** Returns groups whose `GroupState.leaseDueMs`, or postponed check, is before `beforeMs`, earliest first. */
  dueLeases(beforeMs: number, limit: number): Promise<readonly DueLease[]>;

  /** The groups that may have open claims, in a store that no other process can have served meanwhile. */
  claiming?(): Promise<readonly { readonly stream: StreamName; readonly group: GroupName }[]>;

  /** Starts the work on a check that is already due, in a store whose checks otherwise wait for a scheduled run. Best effort. */
  wakeForCheck?(streamId: StreamId): Promise<void>;

  /** Deletes the schedule item. Call after its leases have been processed. */
  endDueLease(due: DueLease): Promise<void>;

  /** Moves the schedule item to a later time. Neither reads nor changes the group's state, which may be damaged. */
  postponeDueLease(due: DueLease, dueMs: number): Promise<void>;

  /** Returns the committed position of every group of the stream, ordered by name (SPEC T8). */
  holders(streamId: StreamId): Promise<readonly RetentionHolder[]>;

  /** Until when the group is in use in any partition of the stream's super stream, or 0 without one (SPEC T30). */
  useInPartitionsUntilMs(streamId: StreamId, name: GroupName): Promise<number>;
}
