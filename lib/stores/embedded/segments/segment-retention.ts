/**
 * Applies core's retention plan in the caller's transaction, enqueues the removals and schedules the next check (SPEC
 * T1-T7).
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { offset, type StreamName } from '../../../core/log/ids.ts';
import {
  agesWithUptime,
  evaluateSegment,
  groupRecheckMs,
  type LastingHold,
  lastingHoldOf,
  nextRetentionMs,
  planRetention,
} from '../../../core/log/retention.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { applyTrim, type StreamState } from '../../../core/log/stream-state.ts';
import { isAgeInDoubt } from '../../../core/uptime.ts';
import { GroupHolders } from '../groups/group-holders.ts';
import type { RemovalQueue } from '../maintenance/removal-queue.ts';
import type { UptimeTable } from '../maintenance/uptime-table.ts';
import { SegmentTable } from './segment-table.ts';

/** The stream's name, its next offset, its logical bytes and the time at which retention is evaluated. */
export interface RetentionMoment {
  readonly stream: StreamName;
  readonly next: number;
  readonly bytes: number;
  readonly nowMs: number;
  /** The settings have just changed, so `max_age` does not wait. */
  readonly isChange?: boolean;
}

interface AppliedRetention {
  /** The state to save, in which `first` may have advanced. */
  readonly state: StreamState;
  readonly lastingHold: LastingHold | undefined;
}

interface RetentionParts {
  readonly removals: RemovalQueue;
  readonly uptime: UptimeTable;
}

export class SegmentRetention {
  readonly #segments: SegmentTable;
  readonly #due: RetentionTable;
  readonly #removals: RemovalQueue;
  readonly #groups: GroupHolders;
  readonly #uptime: UptimeTable;
  readonly #recheckMs: number;

  constructor(
    database: DatabaseSync,
    { removals, uptime }: RetentionParts,
    maintainEveryMs?: number,
  ) {
    this.#recheckMs = groupRecheckMs(maintainEveryMs);
    this.#segments = new SegmentTable(database);
    this.#due = new RetentionTable(database);
    this.#removals = removals;
    this.#uptime = uptime;
    this.#groups = new GroupHolders(database);
  }

  apply(no: number, state: StreamState, moment: RetentionMoment): AppliedRetention {
    const active = state.segment?.first ?? 0;
    const uptime = this.#uptime.current();
    const free = {
      ...moment,
      first: state.first,
      settings: effectiveSettings(state.settings),
      isAgeInDoubt: !moment.isChange && isAgeInDoubt(uptime, moment.nowMs),
      uptime: agesWithUptime(moment.stream) ? uptime : undefined,
      holders: [],
    };
    const [oldest] = this.#segments.sealed(no, state.first, active);
    // Finding the holders reads their rows, so only a segment that is over a limit pays for it.
    const isOverLimit = oldest !== undefined && evaluateSegment(oldest, free).kind === 'drop';
    const plan = planRetention(this.#segments.sealed(no, state.first, active), {
      ...free,
      holders: isOverLimit ? this.#groups.of(no, { first: state.first, end: active }, uptime) : [],
    });
    this.#due.set(
      no,
      plan.kept && nextRetentionMs(plan.kept.verdict, moment.nowMs + this.#recheckMs),
    );
    const lastingHold = plan.kept && lastingHoldOf(plan.kept.verdict);
    if (plan.dropBelow === undefined) return { state, lastingHold };

    this.#removals.addBelow(no, plan.dropBelow);
    return { state: applyTrim(state, offset(plan.dropBelow)), lastingHold };
  }
}

/**
 * Schedules each stream's next retention check, so that maintenance never scans all streams. A check may be scheduled
 * too early, but never too late.
 */
export class RetentionTable {
  readonly #put: StatementSync;
  readonly #add: StatementSync;
  readonly #addLengthLimited: StatementSync;
  readonly #delete: StatementSync;

  constructor(database: DatabaseSync) {
    this.#put = database.prepare('INSERT OR REPLACE INTO retention VALUES (?, ?)');
    this.#add = database.prepare('INSERT OR IGNORE INTO retention VALUES (?, ?)');
    // The pattern also finds the limits of a policy. A check that finds no limit does no harm.
    this.#addLengthLimited = database.prepare(
      `INSERT INTO retention SELECT no, ? FROM stream
       WHERE first < segment_first AND settings GLOB '*max[-_]length*'
       ON CONFLICT DO UPDATE SET due_ms = min(due_ms, excluded.due_ms)`,
    );
    this.#delete = database.prepare('DELETE FROM retention WHERE stream = ?');
  }

  /** Pass undefined to cancel the check. */
  set(no: number, dueMs: number | undefined): void {
    if (dueMs === undefined) this.#delete.run(no);
    else this.#put.run(no, dueMs);
  }

  /** Keeps an existing row, which is never later. */
  add(no: number, dueMs: number): void {
    this.#add.run(no, dueMs);
  }

  /** For every stream that has a sealed segment and a limit on its length or bytes. */
  addLengthLimited(dueMs: number): void {
    this.#addLengthLimited.run(dueMs);
  }
}
