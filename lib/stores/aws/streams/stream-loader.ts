/**
 * Loads streams and caches the latest tail seen in any read or write response. The cache may be
 * stale: callers must make their writes conditional or reload.
 */
import { assert } from '../../../core/assert.ts';
import { type StreamId, type StreamName, streamId } from '../../../core/log/ids.ts';
import type { Restorable } from '../../../core/log/restores.ts';
import type { StreamSettings } from '../../../core/log/settings.ts';
import type { StreamState } from '../../../core/log/stream-state.ts';
import type { SuperStreamId } from '../../../core/super-streams/super-stream.ts';
import { type StoreError, unavailableError } from '../../../ports/store-error.ts';
import { hexOf, hexValue, numberValue, textOf } from '../shared/attribute.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { Item, Table, WriteResult } from '../shared/table.ts';
import { controlKey, settingsKey, tailKey } from '../shared/table-key.ts';
import { getConfirmed } from '../shared/transaction-visibility.ts';
import { ownerOf } from '../super-streams/partition-owner.ts';
import type { SuperStreamCache } from '../super-streams/super-stream-cache.ts';
import { newestTimeMs } from './placed-refs.ts';
import { decodeSettings, type StoredSettings } from './settings-item.ts';
import { decodeTail, TAIL, type Tail } from './tail-item.ts';

/** A snapshot of a stream: its tail and the settings of the tail's epoch. */
export interface CachedStream extends Restorable {
  readonly name: StreamName;
  readonly tail: Tail;
  readonly settings: StreamSettings;
}

export function streamStateOf({ tail, settings, restores }: CachedStream): StreamState {
  return {
    streamId: tail.streamId,
    settings,
    revision: tail.epoch,
    first: tail.first,
    next: tail.next,
    lastChunk: tail.lastChunk,
    timeMs: newestTimeMs(tail),
    bytes: tail.bytes,
    ...(tail.segment && { segment: tail.segment }),
    ...(tail.fencingToken !== undefined && { fencingToken: tail.fencingToken }),
    ...(tail.turnover && { turnover: tail.turnover }),
    ...(restores && { restores }),
  };
}

/** About 4 KiB each, 40 MiB in total. */
const CACHED_STREAMS_MAX = 10_000;
/** A load retries when a settings change or deletion falls between two reads. */
const LOAD_ATTEMPTS_MAX = 8;

/** The read in flight, and the one queued behind it. */
interface Load {
  readonly running: Promise<CachedStream | undefined>;
  next?: Promise<CachedStream | undefined>;
}

interface LoaderDependencies extends EpochDependencies {
  readonly superStreams: Pick<SuperStreamCache, 'isVisible'>;
}

export class StreamLoader {
  readonly #dependencies: LoaderDependencies;
  readonly #cache = recentEntries<StreamName, CachedStream>(CACHED_STREAMS_MAX);
  readonly #loads = new Map<StreamName, Load>();
  readonly #names = recentEntries<StreamId, StreamName>(CACHED_STREAMS_MAX);

  constructor(dependencies: LoaderDependencies) {
    this.#dependencies = dependencies;
  }

  cached(name: StreamName): CachedStream | undefined {
    return this.#cache.get(name);
  }

  /**
   * Reads the current tail, and the settings unless cached. Callers that arrive during a read share
   * the next one, because the read in flight may predate a write they must see.
   */
  load(name: StreamName): Promise<CachedStream | undefined> {
    const load = this.#loads.get(name);
    if (load === undefined) return this.#begin(name);
    const begin = () => this.#begin(name);
    load.next ??= load.running.then(begin, begin);
    return load.next;
  }

  #begin(name: StreamName): Promise<CachedStream | undefined> {
    const load: Load = { running: this.#read(name) };
    this.#loads.set(name, load);
    const end = () => {
      if (load.next === undefined) this.#loads.delete(name);
    };
    load.running.then(end, end);
    return load.running;
  }

  async #read(name: StreamName): Promise<CachedStream | undefined> {
    const read = async () =>
      await this.adopt(name, await getConfirmed(this.#dependencies.table, tailKey(name)));
    const stream = await read();
    const cached = this.#cache.get(name);
    // A newer tail arrived meanwhile. The poller may already have signalled it and will not do so
    // again.
    const isOvertaken = stream && cached && isNewer(cached.tail, stream.tail);
    return isOvertaken ? await read() : stream;
  }

  /** Caches a tail from any response, together with the settings of its epoch. */
  async adopt(name: StreamName, item: Item | undefined): Promise<CachedStream | undefined> {
    let current = item;
    for (let attempts = 0; attempts < LOAD_ATTEMPTS_MAX; attempts++) {
      // A partition is visible only with its super stream (PROTOCOL R19).
      const owner = current && ownerOf(current);
      const isHidden = owner !== undefined && !(await this.#isVisible(name, owner));
      if (current === undefined || isHidden) {
        this.#cache.delete(name);
        return undefined;
      }
      const tail = decodeTail(current);
      const settings = await this.#settingsOf(name, tail);
      if (settings?.revision === tail.epoch) {
        return this.#store({
          name,
          tail,
          settings: settings.settings,
          restores: settings.restores,
        });
      }
      current =
        settings === undefined
          ? await getConfirmed(this.#dependencies.table, tailKey(name))
          : await this.#advanceEpoch(name, tail, settings.revision);
    }
    throw conflictError();
  }

  /** The commit was conditional on the epoch, so the settings it was planned with still apply. */
  committed({ name, settings, restores }: CachedStream, item: Item): CachedStream {
    return this.#store({ name, tail: decodeTail(item), settings, restores });
  }

  evict(name: StreamName): void {
    this.#cache.delete(name);
  }

  /** Returns undefined if this incarnation no longer owns its name. */
  async loadById(id: StreamId): Promise<CachedStream | undefined> {
    const name = await this.#nameOf(id);
    const stream = name && (await this.load(name));
    return stream?.tail.streamId === id ? stream : undefined;
  }

  /** Changes whenever readers would see a difference. Undefined if not cached or deleted. */
  cachedVersion(id: StreamId): string | undefined {
    const name = this.#names.get(id);
    return versionOf(id, name && this.cached(name));
  }

  async currentVersion(id: StreamId): Promise<string | undefined> {
    return versionOf(id, await this.loadById(id));
  }

  /** Uses the cached stream if it reaches `next`, and reloads otherwise. */
  async covering(id: StreamId, next: number): Promise<CachedStream | undefined> {
    const stream = await this.cachedById(id);
    return stream !== undefined && stream.tail.next >= next ? stream : await this.loadById(id);
  }

  /** Falls back to {@link loadById} on a cache miss. */
  async cachedById(id: StreamId): Promise<CachedStream | undefined> {
    const name = this.#names.get(id);
    const stream = name && this.cached(name);
    return stream?.tail.streamId === id ? stream : await this.loadById(id);
  }

  async #isVisible(name: StreamName, owner: SuperStreamId): Promise<boolean> {
    return await this.#dependencies.superStreams.isVisible(name, owner);
  }

  #store(stream: CachedStream): CachedStream {
    const { name, tail } = stream;
    const before = this.#cache.get(name);
    this.#names.set(tail.streamId, name);
    // Responses arrive out of order, and the cache must never move backwards.
    if (before === undefined || !isNewer(before.tail, tail)) this.#cache.set(name, stream);
    return stream;
  }

  async #settingsOf(name: StreamName, tail: Tail): Promise<StoredSettings | undefined> {
    const before = this.#cache.get(name);
    if (before?.tail.streamId === tail.streamId && before.tail.epoch === tail.epoch) {
      return { revision: tail.epoch, settings: before.settings, restores: before.restores };
    }
    const item = await getConfirmed(this.#dependencies.table, settingsKey(tail.streamId));
    return item && decodeSettings(item);
  }

  /** Advances the epoch to at least `revision`. Returns false if the stream is gone. */
  async advanceEpoch(from: CachedStream, revision: number): Promise<boolean> {
    let stream: CachedStream | undefined = from;
    for (let attempts = 0; attempts < LOAD_ATTEMPTS_MAX; attempts++) {
      if (stream?.tail.streamId !== from.tail.streamId) return false;
      if (stream.tail.epoch >= revision) return true;
      const { name, tail } = stream;
      stream = await this.adopt(name, await this.#advanceEpoch(name, tail, revision));
    }
    throw conflictError();
  }

  /** Any loader completes a settings change whose writer crashed (PROTOCOL R11). */
  async #advanceEpoch(name: StreamName, tail: Tail, revision: number): Promise<Item | undefined> {
    assert(revision > tail.epoch, () => `settings ${revision} behind epoch ${tail.epoch}`);
    return (await advanceEpoch(this.#dependencies, { name, tail, revision })).item;
  }

  async #nameOf(id: StreamId): Promise<StreamName | undefined> {
    const cached = this.#names.get(id);
    if (cached !== undefined) return cached;

    const control = await getConfirmed(this.#dependencies.table, controlKey(id));
    if (control === undefined) return undefined;
    const name = textOf(control, 'm') as StreamName;
    this.#names.set(id, name);
    return name;
  }
}

function conflictError(): StoreError {
  return unavailableError(
    `stream settings changed ${LOAD_ATTEMPTS_MAX} times while loading; retry the request`,
  );
}

function versionOf(id: StreamId, stream: CachedStream | undefined): string | undefined {
  if (stream?.tail.streamId !== id) return undefined;
  const { first, next, epoch } = stream.tail;
  return `${first} ${next} ${epoch}`;
}

/** These fields only increase within an incarnation. */
function isNewer(a: Tail, b: Tail): boolean {
  if (a.streamId !== b.streamId) return false;
  return a.next > b.next || a.first > b.first || a.epoch > b.epoch || a.base > b.base;
}

export function streamIdOf(item: Item): StreamId {
  return streamId(hexOf(item, 'i'));
}

interface EpochUpdate {
  readonly name: StreamName;
  readonly tail: Tail;
  readonly revision: number;
}

/**
 * Advances the tail's epoch to a settings revision (PROTOCOL R11), after scheduling maintenance for
 * it (R14). The condition fails if the epoch is current or maintenance completed since the read.
 */
export async function advanceEpoch(
  { table, scheduleWork }: EpochDependencies,
  { name, tail, revision }: EpochUpdate,
): Promise<WriteResult> {
  await scheduleWork(tail);
  return await table.update(
    {
      key: tailKey(name),
      update: `SET ${TAIL.epoch} = :revision, ${TAIL.workVersion} = ${TAIL.workVersion} + :one`,
      // The check of the epoch is defensive: a concurrent change of the epoch also increments the work version.
      condition: `${TAIL.streamId} = :id AND ${TAIL.epoch} < :revision AND ${TAIL.workVersion} = :work`,
      values: {
        ':id': hexValue(tail.streamId),
        ':revision': numberValue(revision),
        ':work': numberValue(tail.workVersion),
        ':one': numberValue(1),
      },
    },
    'versioned',
  );
}

interface EpochDependencies {
  readonly table: Table;
  scheduleWork(tail: Tail): Promise<void>;
}
