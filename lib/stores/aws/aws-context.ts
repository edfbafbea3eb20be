/** The dependencies and caches shared by all modules of the AWS store. */

import type { LRUCache } from 'lru-cache';
import type { AutoExpress } from '../../core/log/auto-express-setting.ts';
import type { StreamId } from '../../core/log/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Layout } from '../../ports/layout.ts';
import type { PushEvent } from '../../ports/push.ts';
import type { Random } from '../../ports/random.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { UptimeStore } from '../../ports/uptime.ts';
import type { BulkIndexCache } from './delayed/bulk-index.ts';
import type { FlushPace } from './express/bundle.ts';
import type { SharedUse } from './groups/partition-use.ts';
import type { ChunkReader } from './read/chunk-reader.ts';
import type { KeyIndexReader } from './read/key-index-reader.ts';
import type { ListedCache } from './read/listed-cache.ts';
import type { ReadAhead } from './read/read-ahead.ts';
import type { RefCache } from './read/ref-cache.ts';
import type { PackingTurns } from './segments/packing-turns.ts';
import type { SegmentCache } from './segments/segment-cache.ts';
import type { SegmentReader } from './segments/segment-reader.ts';
import type { Objects } from './shared/objects.ts';
import type { Slots } from './shared/slots.ts';
import type { Table } from './shared/table.ts';
import type { StoreMetrics } from './store-metrics.ts';
import type { PlacedRef } from './streams/placed-refs.ts';
import type { CachedStream, StreamLoader } from './streams/stream-loader.ts';
import type { SuperStreamCache } from './super-streams/super-stream-cache.ts';

/** A piece ends with the object that reaches either limit. */
export interface PackingLimits {
  readonly pieceBytes: number;
  readonly pieceObjectsMax: number;
}

/** Where push runners start: in a function, or in this process. */
export interface RunnerStarter {
  readonly invoke: ((event: PushEvent) => Promise<boolean>) | undefined;
  readonly invocationsMax: number;
  /** The stream that this process last started, if its partition had no other wake item. */
  alone?: { readonly id: StreamId; readonly untilMs: number } | undefined;
  /** The elapsed time at which the wake-ups were listed. Undefined if that list must not be reused. */
  listedMs?: number | undefined;
  listener?: (streamId: StreamId) => void;
}

/** The reads and trims that the partitions of a super stream share, so that each need not read the groups of all (PROTOCOL T8). */
export interface PartitionSharing {
  readonly use: SharedUse;
  /**
   * Takes over a trim that passes an inactive group, because `use` may be outdated. It may leave the trim to the next
   * check. Returns false if the stream is no partition. Absent for callers that do not trim.
   */
  readonly takeOverTrim?: (stream: CachedStream) => Promise<boolean>;
}

export interface AwsContext {
  readonly table: Table;
  readonly layout: Layout;
  readonly objects: Objects;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  readonly metrics: StoreMetrics;
  readonly streams: StreamLoader;
  readonly superStreams: SuperStreamCache;
  readonly chunks: ChunkReader;
  readonly segments: SegmentReader;
  readonly packed: SegmentCache;
  readonly draftLists: ListedCache;
  /** When a read of this process last asked for a draft, by stream id. */
  readonly draftRequests: LRUCache<string, number>;
  readonly keyIndexes: KeyIndexReader;
  readonly keyIndexLists: ListedCache;
  /** The elapsed time at which a read of this process last asked for a key index, by stream id. */
  readonly keyIndexRequests: LRUCache<string, number>;
  readonly bulkIndexes: BulkIndexCache;
  readonly readAhead: ReadAhead;
  /** The fraction of each cache and buffer limit that this process uses. */
  readonly memoryShare: number;
  /** The process is frozen between invocations. */
  readonly isFunction: boolean;
  readonly derivingSlots: Slots;
  readonly packingTurns: PackingTurns;
  /** Ends a maintenance run. */
  readonly signal?: AbortSignal;
  readonly partitionSharing?: PartitionSharing;
  readonly refCache: RefCache;
  /** By stream id, and sized by the number of refs. */
  readonly looseRefs: LRUCache<string, readonly PlacedRef[]>;
  /** The due time of the express flush that this process last scheduled, by stream id. */
  readonly scheduledFlushes: LRUCache<string, number>;
  readonly autoExpress: AutoExpress;
  /** How long the bucket keeps the versions of deleted objects. Only the functions of a stage know it. */
  readonly undeleteDays?: number | undefined;
  /** The table may have a fixed capacity. Only a function knows that it has none. */
  readonly mayBeProvisioned?: boolean | undefined;
  /** By stream id. */
  readonly expressDecisions: LRUCache<string, { pace: FlushPace | undefined; untilMs: number }>;
  /** The elapsed time at which the table last throttled this process. */
  readonly throttledMs: () => number;
  readonly uptime: UptimeStore;
  readonly packing: PackingLimits;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
  /**
   * Invokes the delivery function. Absent when a long-running process delivers delayed messages.
   */
  readonly wakeDeliverer?: (() => Promise<boolean>) | undefined;
  readonly runners: RunnerStarter;
}
