/** Finds the groups that hold back a stream's retention (SPEC T8, T29, T30). */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { refusingDestinations } from '../../../core/dead-letters/outbox.ts';
import { type GroupState, retentionFloorOf } from '../../../core/groups/group-state.ts';
import {
  holdingClasses,
  inUseUntilMs,
  lowestHeldIn,
  mayHaveUncopied,
} from '../../../core/groups/retention-hold.ts';
import { holdingEverything } from '../../../core/log/expiry.ts';
import type { Offset } from '../../../core/log/ids.ts';
import type { RetentionHolder } from '../../../core/log/retention.ts';
import { endOfDisuse, type Uptime } from '../../../core/uptime.ts';
import { decoded, isCorrupt } from '../../../ports/store-error.ts';
import { integerOf, isNull, type Row, textOf } from '../sqlite/row-values.ts';
import { toStoreError } from '../sqlite/sqlite-error.ts';
import { decodeRow, decodeState } from './group-codec.ts';
import { decodeSettings } from './group-table.ts';
import { type PartitionUse, partitionUseOf } from './partition-use.ts';

/** The `committed` column ignores rows. Dead letters also need the state, for the destinations that refuse them. */
const MAY_HOLD_MORE = `iif(json_valid(settings), settings ->> 'dead_letter_exchange' IS NOT NULL, 1)
  OR EXISTS (SELECT 1 FROM delivery WHERE consumer_group = consumer_group.no)`;

interface HolderQuery {
  /** The first retained offset. */
  readonly first: Offset;
  readonly end: number;
  /** Saves reads: an `inactiveAtMs` that is later than this may then be too early. */
  readonly nowMs?: number;
}

export class GroupHolders {
  readonly #all: StatementSync;
  readonly #rows: StatementSync;
  readonly partitions: PartitionUse;
  readonly #holdsEverything: boolean;

  constructor(database: DatabaseSync, { holdsEverything = false } = {}) {
    this.#holdsEverything = holdsEverything;
    // A commit waits for this, so it decodes no group whose column suffices. That column still counts in-flight
    // messages below the first offset.
    this.#all = database.prepare(
      `SELECT no, stream, name, committed, idle_ms, iif(may_hold_more, settings, NULL) AS settings,
       iif(may_hold_more OR committed < :first OR idle_ms IS NOT NULL, state, NULL) AS state
       FROM (SELECT *, ${MAY_HOLD_MORE} AS may_hold_more, iif(push IS NULL, inactive_after_ms, NULL) AS idle_ms
       FROM consumer_group WHERE stream = :no)
       WHERE may_hold_more OR committed < :end ORDER BY name`,
    );
    this.#rows = database.prepare(
      'SELECT content FROM delivery WHERE consumer_group = ? AND kind = ? AND "end" > ? ORDER BY first',
    );
    this.partitions = partitionUseOf(database);
  }

  /** Includes every group that has not finished the messages below `end`. */
  of(no: number, query: HolderQuery, uptime: Uptime): RetentionHolder[] {
    const { first, end } = query;
    return this.#all.all({ first, no, end }).map((group) => ({
      group: textOf(group, 'name'),
      ...(isNull(group, 'state')
        ? { committed: integerOf(group, 'committed') }
        : this.#holdOf(group, query, uptime)),
    }));
  }

  /** A damaged group holds everything. An error would fail the commit, which other streams share (SPEC S20). */
  #holdOf(
    group: Row,
    { first, nowMs }: HolderQuery,
    uptime: Uptime,
  ): Omit<RetentionHolder, 'group'> {
    try {
      return decoded('a group', () => {
        const state = decodeState(textOf(group, 'state'));
        return {
          committed: this.#floorOf(group, state, first),
          ...refusingDestinations(state.outbox),
          ...(!isNull(group, 'idle_ms') && {
            inactiveAtMs: this.#inactiveAtMs(group, state, { uptime, nowMs }),
          }),
        };
      });
    } catch (error) {
      if (isCorrupt(toStoreError(error, 'reading'))) return { committed: first };
      throw error;
    }
  }

  #floorOf(group: Row, state: GroupState, first: Offset): number {
    if (isNull(group, 'settings')) return retentionFloorOf(state, first);
    const declared = decodeSettings(textOf(group, 'settings'));
    const settings = this.#holdsEverything ? holdingEverything(declared) : declared;
    const classes = [...holdingClasses(settings, state)];
    if (mayHaveUncopied(settings, state)) classes.push('dead');
    const lowest = classes.map((kind) => {
      const rows = this.#rows
        .iterate(integerOf(group, 'no'), kind, first)
        .map((row) => decodeRow(textOf(row, 'content')));
      return lowestHeldIn(rows, first, settings);
    });
    return Math.min(retentionFloorOf(state, first), ...lowest);
  }

  #inactiveAtMs(
    group: Row,
    state: GroupState,
    { uptime, nowMs }: { readonly uptime: Uptime; readonly nowMs: number | undefined },
  ): number {
    const idleMs = integerOf(group, 'idle_ms');
    const endOf = (sinceMs: number) => endOfDisuse(uptime, sinceMs, idleMs);
    const inPartitionsMs = this.partitions.untilMs(
      integerOf(group, 'stream'),
      textOf(group, 'name'),
      (untilMs) => nowMs !== undefined && endOf(untilMs) > nowMs,
    );
    return endOf(Math.max(inUseUntilMs(state), inPartitionsMs));
  }
}
