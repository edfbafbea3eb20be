/**
 * The table of all writes to a store. Each is one synchronous transaction on one connection, durable when it returns.
 * Every public method of the writers below is an entry, so their names must be distinct.
 * Arguments and results must be structured-cloneable, because the writer may run in a worker.
 */

import type { DatabaseSync } from 'node:sqlite';
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import type { ChangeOutcome } from '../../../ports/groups.ts';
import type { Append } from '../../../ports/log-store.ts';
import type { ScheduleWake, ScheduleWrite } from '../../../ports/schedules.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import { ConsumerWriter } from '../consumers/consumer-writer.ts';
import { DelayedRows } from '../delayed/delayed-table.ts';
import { ExchangeWriter } from '../exchanges/exchange-writer.ts';
import { RecordWriter } from '../exchanges/record-writer.ts';
import { type GroupSave, GroupWriter } from '../groups/group-writer.ts';
import { type Erasure, ErasureTable } from '../maintenance/erasure-table.ts';
import { type RemovalOptions, RemovalQueue } from '../maintenance/removal-queue.ts';
import { createSweep, releaseAllPages } from '../maintenance/sweep-steps.ts';
import { UptimeTable } from '../maintenance/uptime-table.ts';
import { savePolicies } from '../policies/policy-table.ts';
import { CommitWriter, type CommitWriterDependencies } from '../publish/commit-writer.ts';
import { ScheduleTable } from '../schedules/schedule-table.ts';
import { PackedSegments } from '../segments/packed-segment.ts';
import { SegmentRetention } from '../segments/segment-retention.ts';
import { SmallItemTable } from '../small-items/small-item-table.ts';
import type { SpaceNeed } from '../sqlite/disk-space.ts';
import { FORMAT_VERSION } from '../sqlite/schema.ts';
import { transact } from '../sqlite/transaction.ts';
import { ExpiryWriter } from '../streams/expiry-writer.ts';
import { StreamWriter } from '../streams/stream-writer.ts';
import { SuperStreamWriter } from '../super-streams/super-stream-writer.ts';

export interface LogWriterOptions
  extends RemovalOptions,
    Pick<CommitWriterDependencies, 'committed'> {
  /** Throws if there is too little disk space for appends. Deletions are not affected. */
  checkSpace?(need: SpaceNeed): void;
  /** Minimum logical size of a segment to pack. If absent, nothing is packed. */
  readonly packBytesMin?: number;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
  /** Times the steps of a sweep. Defaults to the real clock. */
  readonly elapsedMs?: () => number;
}

export type LogWriter = ReturnType<typeof createLogWriter>;

export function createLogWriter(database: DatabaseSync, options: LogWriterOptions = {}) {
  const { checkSpace = () => {}, packBytesMin = Number.MAX_SAFE_INTEGER } = options;
  const removals = new RemovalQueue(database, options);
  const { erase, deleting, ...erasing } = erasureSteps(database, options);
  const uptime = new UptimeTable(database);
  const retention = new SegmentRetention(database, { removals, uptime }, options.maintainEveryMs);
  // The destructured methods run inside another write's transaction, so they stay out of the table.
  const { invalidate, ...commits } = methodsOf(
    new CommitWriter(database, {
      retention,
      checkSpace,
      packBytesMin,
      committed: options.committed,
    }),
  );
  const { removeIn: removeStream, ...streams } = methodsOf(
    new StreamWriter(database, {
      removals,
      retention,
      changed: invalidate,
      removed: (no): void => streamRemoved(no),
      erase,
    }),
  );
  const { streamRemoved, delayPlace, ...exchanges } = methodsOf(
    new ExchangeWriter(database, { removals, removeStream }),
  );
  const { changeGroupsIn, ...groups } = methodsOf(new GroupWriter(database, removals, erase));
  const delayed = new DelayedRows(database);
  const smallItems = new SmallItemTable(database);
  const schedules = new ScheduleTable(database);
  const delay = (message: DueMessage) => {
    const place = delayPlace(message.target);
    if (place !== undefined) delayed.insert(place, message);
    return place !== undefined;
  };
  return {
    ...commits,
    ...streams,
    ...exchanges,
    ...methodsOf(new PackedSegments(database, removals)),
    ...methodsOf(new ConsumerWriter(database)),
    ...methodsOf(new RecordWriter(database)),
    ...methodsOf(new ExpiryWriter(database, removeStream, uptime)),
    ...groups,
    commitWithChanges: committingChanges(commits, changeGroupsIn),
    ...methodsOf(new SuperStreamWriter(database, { removeStream })),
    savePolicies: savePolicies.bind(undefined, database),
    swapSmallItems: smallItems.swap.bind(smallItems),
    dropScheduleWake: (wake: ScheduleWake) => transact(database, () => schedules.dropWake(wake)),
    saveSchedules: (writes: readonly ScheduleWrite[]) => {
      const need = spaceNeedOfSchedules(writes);
      if (need) checkSpace(need);
      return transact(database, () => writes.map((write) => schedules.save(write, delay)));
    },
    probeDisk: (): void => probeDisk(database),
    cancelDelayed: (ids: readonly DelayedId[]) => deleting(() => delayed.cancel(ids)),
    dropOrphans: (): number => {
      const count = deleting(() => delayed.deleteOrphans());
      // The sweeper returns the freed pages to the file system.
      if (count > 0) options.enqueued?.();
      return count;
    },
    expireKeys: (nowMs: number): void => transact(database, () => removals.addExpiredKeys(nowMs)),
    ...erasing,
    /** Runs one bounded step of reclaiming storage. Returns false if no work remains. */
    sweep: createSweep(database, removals, options.elapsedMs),
  };
}

/** Writes appends and group changes in one transaction. */
function committingChanges(
  commits: Pick<CommitWriter, 'commit'>,
  changeGroupsIn: GroupWriter['changeGroupsIn'],
) {
  return (appends: readonly Append[], saves: readonly GroupSave[]) => {
    const changes: ChangeOutcome[] = [];
    const outcomes = commits.commit(appends, () => changes.push(...changeGroupsIn(saves)));
    return { outcomes, changes };
  };
}

function erasureSteps(database: DatabaseSync, { files }: RemovalOptions) {
  const erasures = new ErasureTable(database);
  return {
    // A store in memory has no file to erase.
    erase: (erasure: Erasure): void => files && erasures.add(erasure),
    deleting: erasures.deleting.bind(erasures),
    releaseAllPages: (): boolean => releaseAllPages(database),
    rewrite: (): void => erasures.rewrite(),
    finishErasure: (due: readonly Erasure[]): boolean => erasures.finish(due),
  };
}

/** Undefined if the writes add no message. */
function spaceNeedOfSchedules(writes: readonly ScheduleWrite[]): SpaceNeed | undefined {
  const added = writes.flatMap(
    ({ after, message, occurrence }) => (after && (message ?? occurrence)) ?? [],
  );
  if (added.length === 0) return undefined;
  return { bytes: added.reduce((sum, { record }) => sum + record.length, 0) };
}

/** Rewrites and syncs one page, without changing it. */
function probeDisk(database: DatabaseSync): void {
  transact(database, () => database.exec(`PRAGMA user_version = ${FORMAT_VERSION}`));
}

/** The public methods of a class instance, bound to it. */
function methodsOf<Writer extends object>(writer: Writer): Pick<Writer, keyof Writer> {
  const prototype = Object.getPrototypeOf(writer);
  const names = Object.getOwnPropertyNames(prototype).filter((name) => name !== 'constructor');
  return Object.fromEntries(names.map((name) => [name, prototype[name].bind(writer)])) as Writer;
}
