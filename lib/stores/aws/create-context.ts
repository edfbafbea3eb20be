/** Builds the store's context. Create one per process, because it owns the caches. */

import { memoryShareOf } from '../../core/function-memory.ts';
import type { AutoExpress } from '../../core/log/auto-express-setting.ts';
import { INVOCATIONS_DEFAULT } from '../../core/push/invocations.ts';
import type { Clock } from '../../ports/clock.ts';
import { type Layout, UNSHARED_LAYOUT } from '../../ports/layout.ts';
import type { Meter } from '../../ports/meter.ts';
import type { PushEvent } from '../../ports/push.ts';
import type { Random } from '../../ports/random.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { AwsContext, PackingLimits } from './aws-context.ts';
import { createBulkIndexCache } from './delayed/bulk-index.ts';
import { scheduleSegments } from './maintenance/due-work.ts';
import { type StageStores, TableUptime } from './maintenance/uptime-item.ts';
import { DERIVING_SLOTS } from './publish/derive-bundle.ts';
import { ChunkReader } from './read/chunk-reader.ts';
import { KeyIndexReader } from './read/key-index-reader.ts';
import { ListedCache } from './read/listed-cache.ts';
import { ReadAhead } from './read/read-ahead.ts';
import { RefCache } from './read/ref-cache.ts';
import { loadDrafts } from './segments/draft-list.ts';
import { loadKeyIndexes } from './segments/key-index-list.ts';
import { PACKING_LIMITS } from './segments/pack-segment.ts';
import { PackingTurns } from './segments/packing-turns.ts';
import { SegmentCache } from './segments/segment-cache.ts';
import { SegmentReader } from './segments/segment-reader.ts';
import type { Objects } from './shared/objects.ts';
import { recentEntries } from './shared/recent-entries.ts';
import { retryInvoke } from './shared/retry-invoke.ts';
import { Slots } from './shared/slots.ts';
import type { Table } from './shared/table.ts';
import { createStoreMetrics } from './store-metrics.ts';
import { StreamLoader } from './streams/stream-loader.ts';
import type { Tail } from './streams/tail-item.ts';
import { SuperStreamCache } from './super-streams/super-stream-cache.ts';

export interface AwsStoreOptions {
  readonly table: Table;
  /** Required if another build can use the table. */
  readonly layout?: Layout;
  readonly objects: Objects;
  readonly clock: Clock;
  readonly random: Random;
  readonly telemetry: Telemetry;
  readonly meter: Meter;
  /** Memory limit of the chunk cache. */
  readonly cacheBytes?: number;
  /** Set in a function. */
  readonly memoryMb?: number | undefined;
  /** Set in a function. */
  readonly stage?: StageStores | undefined;
  /** Tells the table from its restored copies and clones. */
  readonly copyId?: string;
  readonly packing?: PackingLimits;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
  /** A longer time between two records of uptime is a stop. 0 for a function. By default there is no limit. */
  readonly pauseMsMax?: number | undefined;
  readonly wakeDeliverer?: () => Promise<void>;
  /** Invokes the push function. Absent when this process runs the push runners. */
  readonly invokeRunner?: ((event: PushEvent) => Promise<void>) | undefined;
  readonly pushInvocations?: number | undefined;
  readonly autoExpress?: AutoExpress | undefined;
  readonly undeleteDays?: number | undefined;
  readonly mayBeProvisioned?: boolean | undefined;
  readonly tableTimeMs?: () => number;
  readonly throttledMs?: (only?: 'read') => number;
}

export function createAwsContext({
  cacheBytes,
  memoryMb,
  stage,
  meter,
  wakeDeliverer,
  invokeRunner,
  pushInvocations = INVOCATIONS_DEFAULT,
  autoExpress = true,
  undeleteDays,
  tableTimeMs = () => 0,
  pauseMsMax = Number.POSITIVE_INFINITY,
  throttledMs = () => Number.NEGATIVE_INFINITY,
  layout = UNSHARED_LAYOUT,
  packing = PACKING_LIMITS,
  ...options
}: AwsStoreOptions): AwsContext {
  const scheduleWork = ({ streamId }: Tail) => scheduleSegments(options, streamId);
  const superStreams = new SuperStreamCache(options.table);
  const memoryShare = memoryShareOf(memoryMb);
  const segments = new SegmentReader(options.objects, memoryShare);
  const packed = new SegmentCache();
  return {
    ...options,
    layout,
    packing,
    memoryShare,
    isFunction: memoryMb !== undefined,
    derivingSlots: new Slots(DERIVING_SLOTS),
    packingTurns: new PackingTurns(memoryShare),
    autoExpress,
    undeleteDays,
    uptime: new TableUptime({ ...options, tableTimeMs, pauseMsMax, stage }),
    throttledMs,
    expressDecisions: recentEntries(10_000),
    wakeDeliverer: wakeDeliverer && retryInvoke<void>(wakeDeliverer, options),
    runners: {
      invoke: invokeRunner && retryInvoke(invokeRunner, options),
      invocationsMax: pushInvocations,
    },
    metrics: createStoreMetrics(meter),
    superStreams,
    streams: new StreamLoader({ table: options.table, superStreams, scheduleWork }),
    chunks: new ChunkReader({ ...options, throttledMs }, cacheBytes, memoryShare),
    scheduledFlushes: recentEntries(10_000),
    segments,
    packed,
    draftLists: new ListedCache(
      options.clock,
      async (id) => (await loadDrafts(options.table, id)).drafts,
    ),
    draftRequests: recentEntries(1_000),
    keyIndexes: new KeyIndexReader(options.objects, memoryShare),
    keyIndexLists: new ListedCache(
      options.clock,
      async (id) => (await loadKeyIndexes(options.table, id)).indexes,
    ),
    keyIndexRequests: recentEntries(1_000),
    bulkIndexes: createBulkIndexCache(memoryShare),
    readAhead: new ReadAhead(segments, packed, memoryShare),
    looseRefs: recentEntries(32_768),
    refCache: new RefCache(options.clock),
  };
}
