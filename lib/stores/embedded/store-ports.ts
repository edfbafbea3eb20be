/** Implements the store ports on the reader and writer. Caches are invalidated before a write resolves (SPEC P8). */

import type { DelayedId } from '../../core/delayed/delayed-id.ts';
import type { CommitOutcome } from '../../core/log/commit-batch.ts';
import type { Catalog, StreamEntry } from '../../ports/catalog.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Consumers } from '../../ports/consumers.ts';
import type { Exchanges } from '../../ports/exchanges.ts';
import { UNSHARED_LAYOUT } from '../../ports/layout.ts';
import type { Append, LogStore } from '../../ports/log-store.ts';
import type { StoredPolicies } from '../../ports/policies.ts';
import type { Schedules, ScheduleWrite } from '../../ports/schedules.ts';
import type { ItemSwap, SmallItems } from '../../ports/small-items.ts';
import type { StorePorts } from '../../ports/store-ports.ts';
import type { SuperStreams } from '../../ports/super-streams.ts';
import type { Timers } from '../../ports/timers.ts';
import type { OffsetSave, SaveOutcome } from './consumers/consumer-writer.ts';
import type { CountedPart, DelayedCounter } from './delayed/count-delayed.ts';
import type { DelayedTable } from './delayed/delayed-table.ts';
import { type ReleaseDependencies, releaseDelayed } from './delayed/release-delayed.ts';
import { cancelListed, type DelayedScanner } from './delayed/scan-delayed.ts';
import type { ExchangeReader } from './exchanges/exchange-reader.ts';
import type { GroupHolders } from './groups/group-holders.ts';
import type { GroupTable } from './groups/group-table.ts';
import { createGroups } from './groups/groups.ts';
import type { FolderUptime } from './maintenance/folder-uptime.ts';
import type { IdempotencyKeyTable } from './publish/idempotency-key-table.ts';
import { createPush, type PushDependencies } from './push/embedded-push.ts';
import { scanInParts } from './read/scan-parts.ts';
import type { ScheduleTable } from './schedules/schedule-table.ts';
import { Guard } from './shared/guard.ts';
import { SaveQueue } from './shared/save-queue.ts';
import type { SmallItemTable } from './small-items/small-item-table.ts';
import type { LogReader } from './streams/log-reader.ts';
import type { SuperStreamTable } from './super-streams/super-stream-table.ts';
import { createSharedSync, type SharedSync } from './writer/shared-sync.ts';
import type { StoreWriter } from './writer/store-writer.ts';

export interface StorePortsDependencies extends PushDependencies {
  readonly reader: LogReader;
  readonly exchanges: ExchangeReader;
  readonly superStreams: SuperStreamTable;
  readonly keys: IdempotencyKeyTable;
  readonly delayed: DelayedTable;
  readonly delayedCounter: DelayedCounter;
  readonly delayedScanner: DelayedScanner;
  readonly schedules: ScheduleTable;
  readonly groups: GroupTable;
  readonly holders: GroupHolders;
  readonly uptime: FolderUptime;
  readonly smallItems: SmallItemTable;
  readonly writer: StoreWriter;
  readonly clock: Pick<Clock, 'nowMs' | 'elapsedMs'>;
  readonly closing: AbortSignal;
  /** Called when a release fails. Its messages stay due. */
  releaseFailed(error: unknown): void;
  segmentOpened(): void;
  loadPolicies(): StoredPolicies;
  loadStoreId(): string;
  loadCopyId(): string;
}

export function createStorePorts(dependencies: StorePortsDependencies): StorePorts {
  const guard = new Guard(dependencies);
  const sync = createSharedSync(dependencies.writer, guard);
  return {
    log: logOf(dependencies, guard, sync),
    catalog: catalogOf(dependencies, guard),
    consumers: consumersOf(dependencies, guard),
    exchanges: exchangesOf(dependencies, guard),
    superStreams: superStreamsOf(dependencies, guard),
    timers: timersOf(dependencies, guard),
    schedules: schedulesOf(dependencies, guard),
    groups: createGroups(dependencies, guard, sync),
    push: createPush(dependencies, guard),
    smallItems: smallItemsOf(dependencies, guard),
    layout: UNSHARED_LAYOUT,
    uptime: {
      load: () => guard.read(() => dependencies.uptime.current()),
      record: () => guard.write(() => dependencies.uptime.record()),
    },
    policies: {
      load: () => guard.read(dependencies.loadPolicies),
      save: (document, expected) =>
        guard.write(() => dependencies.writer.call('savePolicies', document, expected)),
    },
  };
}

/** Invalidates the cached tails whether or not the commit succeeds. */
async function committing<Outcomes extends readonly CommitOutcome[] | undefined>(
  { reader, segmentOpened, wakeUps }: StorePortsDependencies,
  appends: readonly Append[],
  commit: () => Promise<Outcomes>,
): Promise<Outcomes> {
  // A failed commit may still have dropped segments.
  let mayHaveDropped = true;
  let outcomes: Outcomes | undefined;
  try {
    outcomes = await commit();
    mayHaveDropped = outcomes?.some((one) => one.kind === 'stored' && one.opensSegment) ?? false;
    if (mayHaveDropped) segmentOpened();
    return outcomes;
  } finally {
    reader.latest.invalidate(outcomes);
    for (const { stream } of appends) reader.invalidateTail(stream);
    if (mayHaveDropped) reader.chunks.clearCaches();
    for (const one of outcomes ?? []) if (one.kind === 'stored') wakeUps.changed(one.streamId);
  }
}

/** Per maintenance run. */
const ORPHAN_STEPS_MAX = 100;

function timersOf(dependencies: StorePortsDependencies, guard: Guard): Timers {
  const { delayed, delayedCounter, delayedScanner, writer } = dependencies;
  const scan: Timers['scan'] = (query) => guard.read(() => delayedScanner.scan(query));
  const cancel = (ids: readonly DelayedId[]): Promise<readonly DelayedId[]> =>
    guard.write(() => writer.call('cancelDelayed', ids));
  const release: ReleaseDependencies['release'] = (steps, appends, postponed) =>
    committing(dependencies, appends, () =>
      guard.write(() => writer.call('release', steps, appends, postponed)),
    );
  const unreadable: ReleaseDependencies['unreadable'] = (names) =>
    writer.call('unreadableStreams', names);
  return {
    load: (id) => guard.read(() => delayed.get(id)),
    list: (query) => guard.read(() => delayed.list(query)),
    async count(target) {
      let total = 0;
      let after: CountedPart['next'];
      do {
        const part = await guard.read(() => delayedCounter.countPart(target, after));
        total += part.count;
        after = part.next;
      } while (after !== undefined);
      return total;
    },
    cancel: async (id) => (await cancel([id])).length === 0,
    scan,
    cancelSelected: async (query) =>
      await cancelListed(await scan({ ...query, listed: Number.POSITIVE_INFINITY }), cancel),
    release: async (options) =>
      await releaseDelayed(
        { delayed, release, unreadable, failed: dependencies.releaseFailed },
        options,
      ),
    async dropOrphans({ dropped, signal }) {
      for (let steps = 0; steps < ORPHAN_STEPS_MAX && !signal.aborted; steps++) {
        const count = await guard.write(() => writer.call('dropOrphans'));
        if (count === 0) return;
        dropped(count);
      }
    },
  };
}

function schedulesOf({ schedules, writer }: StorePortsDependencies, guard: Guard): Schedules {
  const saves = new SaveQueue<ScheduleWrite, boolean>((some) =>
    guard.write(() => writer.call('saveSchedules', some)),
  );
  return {
    gapMs: 0,
    load: (name) => guard.read(() => schedules.load(name)),
    list: (query) => guard.read(() => schedules.list(query)),
    wakes: (untilMs, limit) => guard.read(() => schedules.wakes(untilMs, limit)),
    save: (write) => saves.submit(write),
    dropWake: (wake) => guard.write(() => writer.call('dropScheduleWake', wake)),
  };
}

function logOf(dependencies: StorePortsDependencies, guard: Guard, sync: SharedSync): LogStore {
  const { reader, writer } = dependencies;
  return {
    commit: (appends) => committing(dependencies, appends, () => sync.commit(appends)),
    trim: (streamId, before) => guard.change(() => writer.call('trim', streamId, before)),
    retain: (streamId, nowMs) =>
      guard.change(() => writer.call('retain', streamId, { nowMs, isChange: true })),
    setFencingToken: (streamId, token) =>
      guard.change(() => writer.call('setFencingToken', streamId, token)),
    tail: (stream) => guard.read(() => reader.tail(stream)),
    readChunks: (range) => guard.read(() => reader.read(range)),
    scanChunks: (range, filter) =>
      scanInParts(range, (rest) => guard.read(() => reader.scan(rest, filter))),
    readBlocks: (range) => guard.read(() => reader.chunks.blocks(range)),
    // Reading is as fast as measuring in this store.
    measure: async () => undefined,
    findTime: (query) => guard.read(() => reader.chunks.findTime(query)),
    usage: (streamId) => guard.read(() => reader.usage(streamId)),
    segments: (query) => guard.read(() => reader.segments(query)),
    publisher: (streamId, name) => guard.read(() => reader.publisher(streamId, name)),
    listPublishers: (streamId, query) => guard.read(() => reader.listPublishers(streamId, query)),
    findKeys: (stream, keys) => guard.read(() => dependencies.keys.find(stream, keys)),
    mayHaveKeys: (stream, nowMs) => guard.read(() => dependencies.keys.hasLive(stream, nowMs)),
  };
}

/** Offsets are not cached, so writes need no invalidation. */
function consumersOf({ reader, writer }: StorePortsDependencies, guard: Guard): Consumers {
  const saves = new SaveQueue<OffsetSave, SaveOutcome>((some) =>
    guard.write(() => writer.call('saveOffsets', some)),
  );
  return {
    load: (streamId, name) => guard.read(() => reader.consumer(streamId, name)),
    save: (streamId, name, change) => saves.submit({ streamId, name, change }),
    remove: (streamId, name) => guard.write(() => writer.call('removeOffset', streamId, name)),
    list: (streamId, query) => guard.read(() => reader.listConsumers(streamId, query)),
  };
}

function smallItemsOf({ smallItems, writer }: StorePortsDependencies, guard: Guard): SmallItems {
  const swaps = new SaveQueue<ItemSwap, boolean>((some) =>
    guard.write(() => writer.call('swapSmallItems', some)),
  );
  return {
    load: (kind, key) => guard.read(() => smallItems.load(kind, key)),
    swap: (swap) => swaps.submit(swap),
    list: (kind, query) => guard.read(() => smallItems.list(kind, query)),
  };
}

/** Cached routes are checked by revision, so writes need no invalidation. */
function exchangesOf({ exchanges, writer }: StorePortsDependencies, guard: Guard): Exchanges {
  return {
    load: (name) => guard.read(() => exchanges.entry(name)),
    create: (entry) => guard.write(() => writer.call('createExchange', entry)),
    remove: (_name, exchangeId) => guard.write(() => writer.call('removeExchange', exchangeId)),
    list: (query) => guard.read(() => exchanges.list(query)),
    savePolicy: (entry, policy) =>
      guard.write(() => writer.call('saveExchangePolicy', entry, policy)),
    bind: ({ exchangeId: source }, binding) =>
      exchanges.whileBinding(source, binding, () =>
        guard.write(() => writer.call('bind', source, binding)),
      ),
    unbind: ({ exchangeId }, name) => guard.write(() => writer.call('unbind', exchangeId, name)),
    bindings: ({ exchangeId }, query) => guard.read(() => exchanges.bindings(exchangeId, query)),
    async routes(name) {
      const graph = await guard.read(() => exchanges.routes(name));
      // Deleting a stream already deletes its bindings.
      return graph && { ...graph, pruneBindings: async () => {} };
    },
    recordValues: (exchange, attempts, nowMs) =>
      guard.write(() => writer.call('recordValues', { exchange, attempts, nowMs })),
  };
}

/** Not cached, because a lookup is cheap. */
function superStreamsOf(
  { superStreams, writer }: StorePortsDependencies,
  guard: Guard,
): SuperStreams {
  return {
    load: (name) => guard.read(() => superStreams.byName(name)),
    recall: (name) => guard.read(() => superStreams.byName(name)),
    create: (entry) => guard.change(() => writer.call('createSuperStream', entry)),
    change: (entry, change) => guard.change(() => writer.call('changeSuperStream', entry, change)),
    async remove(name) {
      const removed = await guard.change(() => writer.call('removeSuperStream', name));
      return { kind: removed ? 'removed' : 'gone' };
    },
    list: (query) => guard.read(() => superStreams.list(query)),
    reserving: (stream) => guard.read(() => superStreams.ownerOf(stream)),
  };
}

function catalogOf(dependencies: StorePortsDependencies, guard: Guard): Catalog {
  const { reader, writer, clock, superStreams } = dependencies;
  const owned = (entry: StreamEntry): StreamEntry => {
    const superStream = superStreams.ownerOf(entry.name);
    return superStream === undefined ? entry : { ...entry, superStream };
  };
  return {
    create: (entry) => guard.change(() => writer.call('create', entry)),
    saveSettings: (streamId, requested) =>
      guard.change(() =>
        writer.call('saveSettings', streamId, { ...requested, nowMs: clock.nowMs() }),
      ),
    remove: (stream, streamId) => guard.change(() => writer.call('remove', stream, streamId)),
    load: (stream) =>
      guard.read(() => {
        const entry = reader.entry(stream);
        return entry && owned(entry);
      }),
    countdown: (streamId) => guard.read(() => reader.countdown(streamId)),
    list: (query) => guard.read(() => reader.list(query).map(owned)),
    storeId: () => guard.read(dependencies.loadStoreId),
    copyId: () => guard.read(dependencies.loadCopyId),
  };
}
