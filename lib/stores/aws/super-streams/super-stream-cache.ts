/**
 * Caches which super streams, and therefore partitions, are visible (PROTOCOL R19). Ids are never
 * reused, so a process reads each record once for all its partitions.
 */
import type { StreamName } from '../../../core/log/ids.ts';
import {
  partitionRef,
  type SuperStreamId,
  type SuperStreamName,
} from '../../../core/super-streams/super-stream.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { Table } from '../shared/table.ts';
import { superStreamKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import {
  decodeSuperStream,
  hasVisiblePartitions,
  type SuperStreamRecord,
} from './super-stream-item.ts';

/** Usually a few hundred bytes each, or about 100 KiB with a thousand binding keys. */
const CACHED_ENTRIES_MAX = 500;
const CACHED_IDS_MAX = 10_000;

interface Listed {
  readonly name: StreamName;
  readonly superStreamId?: SuperStreamId;
}

export class SuperStreamCache {
  readonly #table: Table;
  readonly #entries = recentEntries<SuperStreamName, SuperStreamEntry>(CACHED_ENTRIES_MAX);
  readonly #shown = recentEntries<SuperStreamId, true>(CACHED_IDS_MAX);

  constructor(table: Table) {
    this.#table = table;
  }

  /** Reads the current record in any state. */
  async record(name: SuperStreamName): Promise<SuperStreamRecord | undefined> {
    const item = await this.#table.get(superStreamKey(name));
    if (item === undefined) {
      this.#entries.delete(name);
      return undefined;
    }
    return this.seen(decodeSuperStream(item));
  }

  /** Caches a record from any response. */
  seen(record: SuperStreamRecord): SuperStreamRecord {
    const { entry, state } = record;
    if (hasVisiblePartitions(record)) this.#shown.set(entry.superStreamId, true);
    if (state === 'live') this.#entries.set(entry.name, entry);
    else this.#entries.delete(entry.name);
    return record;
  }

  /** Returns the cached entry, which may be stale, or loads it. */
  async recall(name: SuperStreamName): Promise<SuperStreamEntry | undefined> {
    return this.#entries.get(name) ?? (await this.live(name));
  }

  async live(name: SuperStreamName): Promise<SuperStreamEntry | undefined> {
    const record = await this.record(name);
    return record?.state === 'live' ? record.entry : undefined;
  }

  /** Whether the partition's super stream is visible. */
  async isVisible(stream: StreamName, owner: SuperStreamId): Promise<boolean> {
    if (this.#shown.has(owner)) return true;
    const place = partitionRef(stream);
    if (place === undefined) return false;
    await this.record(place.superStream);
    return this.#shown.has(owner);
  }

  /** Filters out hidden partitions. */
  async shown<Entry extends Listed>(entries: readonly Entry[]): Promise<readonly Entry[]> {
    const isShown = ({ superStreamId: id }: Entry) => id === undefined || this.#shown.has(id);
    const unknown = new Set(
      entries.flatMap((one) => (isShown(one) ? [] : (partitionRef(one.name)?.superStream ?? []))),
    );
    const keys = [...unknown].map(superStreamKey);
    for (const item of await getAll(this.#table, keys)) this.seen(decodeSuperStream(item));
    return unknown.size === 0 ? entries : entries.filter(isShown);
  }

  /** The super stream, in any state, that reserves this name. Only partition names cost a read. */
  async reserving(stream: StreamName): Promise<SuperStreamName | undefined> {
    const place = partitionRef(stream);
    const record = place && (await this.record(place.superStream));
    if (place === undefined || record === undefined) return undefined;
    return place.partition < record.entry.layout.partitions ? place.superStream : undefined;
  }
}
