/**
 * The table of all writes to a store. Each is one synchronous transaction on one connection, durable when it returns.
 * Arguments and results must be structured-cloneable, because the writer may run in a worker.
 */
import type { DatabaseSync } from 'node:sqlite';
import type { DelayedId } from '../../core/delayed/delayed-id.ts';
import { ConsumerWriter } from '../consumers/consumer-writer.ts';
import { DelayedRows } from '../delayed/delayed-table.ts';
import { ExchangeWriter } from '../exchanges/exchange-writer.ts';
import { RecordWriter } from '../exchanges/record-writer.ts';
import { GroupWriter } from '../groups/group-writer.ts';
import { type RemovalOptions, RemovalQueue } from '../maintenance/removal-queue.ts';
import { savePolicies } from '../policies/policy-table.ts';
import { CommitWriter } from '../publish/commit-writer.ts';
import { PackedSegments } from '../segments/packed-segment.ts';
import { SegmentRetention } from '../segments/segment-retention.ts';
import { releaseFreePages } from '../sqlite/free-pages.ts';
import { transact } from '../sqlite/transaction.ts';
import { StreamWriter } from '../streams/stream-writer.ts';
import { SuperStreamWriter } from '../super-streams/super-stream-writer.ts';

export interface LogWriterOptions extends RemovalOptions {
  /** Throws if there is too little disk space for appends. Deletions are not affected. */
  checkSpace?(): void;
  /** Minimum logical size of a segment to pack. If absent, nothing is packed. */
  readonly packBytesMin?: number;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
}

export type LogWriter = ReturnType<typeof createLogWriter>;

export function createLogWriter(database: DatabaseSync, options: LogWriterOptions = {}) {
  const { checkSpace = () => {}, packBytesMin = Number.MAX_SAFE_INTEGER } = options;
  const removals = new RemovalQueue(database, options);
  const retention = new SegmentRetention(database, removals, options.maintainEveryMs);
  const commits = new CommitWriter(database, { retention, checkSpace, packBytesMin });
  const streams: StreamWriter = new StreamWriter(database, {
    removals,
    retention,
    changed: (stream) => commits.invalidate(stream),
    removed: (no) => exchanges.streamRemoved(no),
  });
  const removeStream = streams.removeIn.bind(streams);
  const exchanges = new ExchangeWriter(database, { removals, removeStream });
  const superStreams = new SuperStreamWriter(database, { removeStream });
  const consumers = new ConsumerWriter(database);
  const records = new RecordWriter(database);
  const groups = new GroupWriter(database, removals);
  const packed = new PackedSegments(database, removals);
  const delayed = new DelayedRows(database);
  return {
    commit: commits.commit.bind(commits),
    release: commits.release.bind(commits),
    create: streams.create.bind(streams),
    saveSettings: streams.saveSettings.bind(streams),
    setFencingToken: streams.setFencingToken.bind(streams),
    trim: streams.trim.bind(streams),
    retain: streams.retain.bind(streams),
    remove: streams.remove.bind(streams),
    savePacked: packed.save.bind(packed),
    saveOffsets: consumers.save.bind(consumers),
    removeOffset: consumers.remove.bind(consumers),
    changeExchange: exchanges.apply.bind(exchanges),
    recordValues: records.recordValues.bind(records),
    applyGroup: groups.apply.bind(groups),
    changeGroups: groups.change.bind(groups),
    createSuperStream: superStreams.create.bind(superStreams),
    removeSuperStream: superStreams.remove.bind(superStreams),
    savePolicies: savePolicies.bind(undefined, database),
    saveExchangePolicy: exchanges.savePolicy.bind(exchanges),
    cancelDelayed: (id: DelayedId) => transact(database, () => delayed.cancel(id)),
    /** Runs one bounded step of reclaiming storage. Returns false if no work remains. */
    sweep: () => removals.step() || releaseFreePages(database),
  };
}
