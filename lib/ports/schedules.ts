/** Stores schedules, with optimistic locking. Failures are StoreErrors. */
import type { DamagedSchedule, Schedule, ScheduledMessage } from '../core/schedules/schedule.ts';
import type { ListQuery } from './log-store.ts';
import type { DueMessage } from './timers.ts';

export interface ScheduleVersion extends Schedule {
  /** Unique to one write. */
  readonly tag: string;
}

export interface StoredSchedule {
  readonly schedule: ScheduleVersion;
  /** Undefined if the store has lost or damaged it. */
  readonly message: ScheduledMessage | undefined;
}

export interface ScheduleWrite {
  readonly name: string;
  /** Undefined if the schedule must not exist. */
  readonly before: ScheduleVersion | DamagedSchedule | undefined;
  /** Undefined deletes the schedule. */
  readonly after: ScheduleVersion | undefined;
  /** Set if it changes. */
  readonly message?: ScheduledMessage | undefined;
  /** Set for a caller's change, as opposed to a run. */
  readonly isRequested?: boolean;
  /** Becomes a delayed message in the same transaction. */
  readonly occurrence?: DueMessage | undefined;
}

export interface ScheduleWake {
  readonly name: string;
  readonly tag: string;
  readonly wakeMs: number;
}

export interface Schedules {
  /** The mean time to leave between the occurrences of a burst. */
  readonly gapMs: number;
  load(name: string): Promise<StoredSchedule | DamagedSchedule | undefined>;
  list(query: ListQuery): Promise<readonly (Schedule | DamagedSchedule)[]>;
  /** Returns false, changing nothing, if the caller must read again. */
  save(write: ScheduleWrite): Promise<boolean>;
  /** The earliest schedules that need work by `untilMs`, in order. */
  wakes(untilMs: number, limit: number): Promise<readonly ScheduleWake[]>;
  /** Call if `load` has found a damaged schedule or another version, which a restored table can hold. */
  dropWake(wake: ScheduleWake): Promise<void>;
}
