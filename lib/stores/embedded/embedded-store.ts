/**
 * The single-machine store: a folder with a SQLite database and segment files, or an in-memory database. Changes
 * are made one at a time, inline or in a worker. Reads run on the caller's thread.
 */

import type { DatabaseSync } from 'node:sqlite';
import type { Clock } from '../../ports/clock.ts';
import type { Disk } from '../../ports/disk.ts';
import type { Maintenance } from '../../ports/maintenance.ts';
import type { Meter } from '../../ports/meter.ts';
import { isDiskFull } from '../../ports/store-error.ts';
import type { StoreDependencies, StorePorts } from '../../ports/store-ports.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import { DelayedCounter } from './delayed/count-delayed.ts';
import { DelayedTable } from './delayed/delayed-table.ts';
import { DelayedScanner } from './delayed/scan-delayed.ts';
import { ExchangeReader } from './exchanges/exchange-reader.ts';
import { GroupHolders } from './groups/group-holders.ts';
import { GroupTable } from './groups/group-table.ts';
import { Eraser } from './maintenance/erase-traces.ts';
import { ErasureTable } from './maintenance/erasure-table.ts';
import { FolderUptime } from './maintenance/folder-uptime.ts';
import { HistorySample } from './maintenance/history-sample.ts';
import { LeftoverFiles } from './maintenance/leftover-files.ts';
import { countRemovals } from './maintenance/removal-queue.ts';
import { createMaintenance, type PackingDependencies } from './maintenance/store-maintenance.ts';
import { Sweeper } from './maintenance/sweeper.ts';
import { UptimeTable } from './maintenance/uptime-table.ts';
import { loadPolicies } from './policies/policy-table.ts';
import { IdempotencyKeyTable } from './publish/idempotency-key-table.ts';
import { PushTable, WakeUps } from './push/embedded-push.ts';
import { LatestCommit } from './read/latest-commit.ts';
import { ScheduleTable } from './schedules/schedule-table.ts';
import { DueSegments } from './segments/due-segments.ts';
import { requireDatabase, requireMatchingFiles, storeIdOf } from './segments/file-survey.ts';
import { createInlinePacker, createThreadPacker, type Packer } from './segments/packer.ts';
import { SegmentFiles } from './segments/segment-files.ts';
import { PIECE_BYTES, SegmentPacker } from './segments/segment-packer.ts';
import { PACK_BYTES_MIN } from './segments/segment-table.ts';
import { SmallItemTable } from './small-items/small-item-table.ts';
import { openDatabase, openReadOnly } from './sqlite/database.ts';
import { Ballast, createSpaceCheck, diskSpace, requireSpace } from './sqlite/disk-space.ts';
import { type FolderLock, lockFolder } from './sqlite/folder-lock.ts';
import { latestSyncMs } from './sqlite/transaction.ts';
import { createStorePorts } from './store-ports.ts';
import { LogReader } from './streams/log-reader.ts';
import { recordMarkedRestore, restoredCopyId } from './streams/restore-mark.ts';
import { SuperStreamTable } from './super-streams/super-stream-table.ts';
import { AdaptiveWriter } from './writer/adaptive-writer.ts';
import { DiskWatch } from './writer/disk-watch.ts';
import { createInlineWriter, type StoreWriter } from './writer/store-writer.ts';
import { startThreadWriter } from './writer/thread-writer.ts';

export interface EmbeddedStore extends StorePorts {
  readonly maintenance: Maintenance;
  /** Completes in-flight writes and rejects later calls. */
  close(): Promise<void>;
}

export interface MemoryOptions extends Pick<StoreDependencies, 'pauseMsMax'> {
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>;
  /** Receives background failures and reports of lost messages. */
  readonly telemetry?: Telemetry;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
}

export interface FolderOptions extends MemoryOptions {
  /** Created if missing, and locked for exclusive use. */
  readonly folder: string;
  /** Fixes where writes and packing run. By default packing uses a worker, and writes do while they are heavy. */
  readonly writer?: 'worker' | 'inline';
  /** Lets tests use small segments. */
  readonly packing?: PackingOptions;
  readonly meter?: Meter;
}

export interface PackingOptions {
  /** Minimum logical size of a segment to pack. */
  readonly segmentBytesMin?: number;
  /** Target encoded size of a piece. */
  readonly pieceBytes?: number;
}

/** Throws `FolderError` if the folder cannot be used. */
export async function openFolder(options: FolderOptions): Promise<EmbeddedStore> {
  const { folder } = options;
  await requireDatabase(folder);
  const ballast = new Ballast(folder);
  const lock = lockFolder(folder);
  // Disposed in reverse order, even after a failure, so that the lock never outlives the store.
  const resources = new AsyncDisposableStack();
  resources.defer(() => lock.release());
  try {
    const sweeper = new Sweeper();
    const latest = new LatestCommit();
    ballast.adjust();
    const writer = withBallast(await openWriter(lock, options, { sweeper, latest }), ballast);
    resources.defer(() => writer.close());
    const reading = openReadOnly(lock.location);
    resources.defer(() => reading.close());
    await requireMatchingFiles(reading, folder);
    const disk = new DiskWatch({ writer, reading, folder, clock: options.clock });
    const packing = {
      ...openPacking(lock.location, reading, options),
      ...createMetrics(reading, disk, options),
      ballast,
      refusesPublishes: (): boolean => disk.space().missingForPublish > 0,
    };
    const parts = { writer: disk, sweeper, latest, reading, packing, resources };
    return { ...assemble(parts, options), disk };
  } catch (error) {
    await resources.disposeAsync();
    throw error;
  }
}

/** Opens a store without persistence. */
export function openMemory(options: MemoryOptions): EmbeddedStore {
  const database = openDatabase(':memory:');
  const resources = new AsyncDisposableStack();
  const sweeper = new Sweeper();
  const latest = new LatestCommit();
  const writer = createInlineWriter(database, {
    maintainEveryMs: options.maintainEveryMs,
    enqueued: sweeper.wake,
    committed: latest.set,
  });
  resources.defer(() => writer.close());
  const parts = { writer, sweeper, latest, resources };
  return assemble({ ...parts, reading: database, packing: undefined }, options);
}

const APPENDING: ReadonlySet<string> = new Set([
  'commit',
  'commitWithChanges',
  'release',
  'saveSchedules',
]);

/** Gives up the ballast for a write that found the disk full. Appends are rejected earlier, and must not use it. */
function withBallast(writer: StoreWriter, ballast: Ballast): StoreWriter {
  return {
    call(method, ...args) {
      const writing = writer.call(method, ...args);
      if (APPENDING.has(method)) return writing;
      return writing.catch((error) => {
        if (isDiskFull(error) && ballast.release()) return writer.call(method, ...args);
        throw error;
      });
    },
    close: () => writer.close(),
  };
}

interface FaultCounts {
  lost(): void;
  damaged(): void;
}

function createMetrics(
  reading: DatabaseSync,
  disk: Disk,
  { meter, folder }: FolderOptions,
): FaultCounts {
  const lost = meter?.counter({
    name: 'varve_lost_objects_total',
    help: 'Reads that met messages whose loss was accepted.',
  });
  const faults = meter?.counter({
    name: 'varve_audit_faults_total',
    help: 'Corrupt or missing data found by reads, packing and background sampling.',
  });
  meter?.reading(
    {
      name: 'varve_disk_free_bytes',
      help: 'Free space on the disk of the data folder.',
      kind: 'gauge',
    },
    () => diskSpace(folder).free,
  );
  meter?.reading(
    {
      name: 'varve_disk_full',
      help: '1 while the server refuses publishes for lack of space.',
      kind: 'gauge',
    },
    () => Number(disk.space().missingForPublish > 0),
  );
  meter?.reading(
    {
      name: 'varve_pending_removals',
      help: 'Deletions, trims and packed segments whose storage is not yet reclaimed.',
      kind: 'gauge',
    },
    () => countRemovals(reading),
  );
  return { lost: () => lost?.add(1), damaged: () => faults?.add(1) };
}

async function openWriter(
  { location, record }: FolderLock,
  { folder, writer, packing, maintainEveryMs, telemetry, clock }: FolderOptions,
  { sweeper, latest }: { readonly sweeper: Sweeper; readonly latest: LatestCommit },
): Promise<StoreWriter> {
  // Also rejects an unusable folder before a thread is started.
  const database = openDatabase(location);
  record(database);
  recordMarkedRestore(database, clock.nowMs());
  const packBytesMin = packing?.segmentBytesMin ?? PACK_BYTES_MIN;
  const options = { packBytesMin, maintainEveryMs, enqueued: sweeper.wake };
  const startThread = () => startThreadWriter({ location, ...options });
  if (writer === 'worker') {
    database.close();
    return await startThread();
  }
  const checkSpace = createSpaceCheck(database, folder);
  const files = new SegmentFiles(folder);
  const inline = createInlineWriter(database, {
    checkSpace,
    files,
    committed: latest.set,
    ...options,
  });
  if (writer === 'inline') return inline;
  const failed = (error: unknown) => telemetry?.error('writer_thread_failed', { error });
  const elapsedMs = () => performance.now();
  return new AdaptiveWriter({ inline, startThread, failed, elapsedMs, latestSyncMs });
}

function openPacking(
  location: string,
  reading: DatabaseSync,
  { folder, writer, packing }: FolderOptions,
): PackingDependencies {
  const files = new SegmentFiles(folder);
  const pieceBytes = packing?.pieceBytes ?? PIECE_BYTES;
  const packer: Packer =
    writer === 'inline'
      ? createInlinePacker(new SegmentPacker(reading, { files, pieceBytes }))
      : createThreadPacker({ location, pieceBytes });
  const leftovers = new LeftoverFiles(reading, files);
  const sample = new HistorySample(reading, files);
  return { packer, files, leftovers, sample, checkSpace: () => requireSpace(folder, 0) };
}

interface StoreParts {
  readonly writer: StoreWriter;
  readonly sweeper: Sweeper;
  readonly latest: LatestCommit;
  readonly reading: DatabaseSync;
  readonly packing: (PackingDependencies & FaultCounts) | undefined;
  readonly resources: AsyncDisposableStack;
}

function openUptime(
  { writer, reading, packing }: Pick<StoreParts, 'writer' | 'reading' | 'packing'>,
  { clock, pauseMsMax = Number.POSITIVE_INFINITY }: MemoryOptions,
): FolderUptime {
  // A store in memory has no past.
  const stored = packing
    ? new UptimeTable(reading).load()
    : { seenMs: clock.nowMs(), downtimes: [] };
  return new FolderUptime({ stored, writer, clock, pauseMsMax, checkSpace: packing?.checkSpace });
}

function assemble(dependencies: StoreParts, options: MemoryOptions): EmbeddedStore {
  const { clock, telemetry } = options;
  const { sweeper, latest, reading, packing, resources } = dependencies;
  const uptime = openUptime(dependencies, options);
  const writer = uptime.guardedWriter();
  const lost = (error: Error) => {
    packing?.lost();
    telemetry?.error('messages_lost', { error });
  };
  const reader = new LogReader(reading, packing && { ...packing, lost }, latest);
  const keys = new IdempotencyKeyTable(reading);
  const pushTable = new PushTable(reading);
  const closing = new AbortController();
  const maintenance = createMaintenance(
    {
      due: new DueSegments(reading),
      keys,
      writer,
      clock,
      telemetry,
      packing,
      eraser: packing && new Eraser({ table: new ErasureTable(reading), writer, telemetry }),
      removed: () => reader.clearCaches(),
      changed: (stream) => {
        latest.invalidate();
        reader.invalidateTail(stream);
        reader.chunks.clearCaches();
      },
    },
    closing.signal,
  );
  sweeper.start(writer, (error) => telemetry?.error('sweep_failed', { error }));
  // Stop maintenance first, because it uses the other resources.
  resources.defer(async () => {
    sweeper.stop();
    await packing?.packer.close();
    await maintenance.ended();
  });
  return {
    ...createStorePorts({
      reader,
      exchanges: new ExchangeReader(reading),
      superStreams: new SuperStreamTable(reading),
      loadPolicies: () => loadPolicies(reading),
      loadStoreId: () => storeIdOf(reading) ?? '',
      loadCopyId: () => restoredCopyId(reading) ?? storeIdOf(reading) ?? '',
      smallItems: new SmallItemTable(reading),
      schedules: new ScheduleTable(reading),
      delayed: new DelayedTable(reading),
      delayedCounter: new DelayedCounter(reading),
      delayedScanner: new DelayedScanner(reading),
      groups: new GroupTable(reading),
      holders: new GroupHolders(reading),
      uptime,
      keys,
      pushTable,
      wakeUps: new WakeUps(pushTable, clock),
      releaseFailed: (error) => telemetry?.error('release_failed', { error }),
      writer,
      clock,
      closing: closing.signal,
      segmentOpened: () => maintenance.request(),
    }),
    maintenance,
    async close() {
      if (closing.signal.aborted) return;
      closing.abort();
      await resources.disposeAsync();
    },
  };
}
