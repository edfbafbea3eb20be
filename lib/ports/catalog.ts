/**
 * Stores streams and their settings, with optimistic locking by revision. Writes are as durable and visible as
 * commits. Failures are StoreErrors.
 */
import type { Countdown } from '../core/log/expiry.ts';
import type { StreamId, StreamName } from '../core/log/ids.ts';
import type { StreamSettings } from '../core/log/settings.ts';
import type { SuperStreamName } from '../core/super-streams/super-stream.ts';
import type { ListQuery } from './log-store.ts';

export interface StreamEntry {
  readonly name: StreamName;
  readonly streamId: StreamId;
  readonly settings: StreamSettings;
  readonly revision: number;
  readonly createdMs: number;
  /** Set for a partition, which can only be configured and deleted with its super stream (SPEC SS1). */
  readonly superStream?: SuperStreamName;
}

export type NewStreamEntry = Omit<StreamEntry, 'revision' | 'superStream'>;

export interface CatalogQuery extends ListQuery {
  /**
   * The entries that the caller needs; `grouped` means queues, and streams that have a group. A store may leave out the
   * others before it applies `limit`, or ignore this.
   */
  readonly needs?: 'stream' | 'queue' | 'grouped';
  /** Like `needs`. It spares a store that reads the settings of each entry separately. */
  readonly isNeeded?: (entry: Pick<StreamEntry, 'name' | 'streamId'>) => boolean;
}

export interface Catalog {
  load(name: StreamName): Promise<StreamEntry | undefined>;

  /** Returns false, changing nothing, if the name is taken. */
  create(entry: NewStreamEntry): Promise<boolean>;

  /** Returns false, changing nothing, if the stream is gone or its revision is not `expected`. */
  saveSettings(
    streamId: StreamId,
    change: { readonly settings: StreamSettings; readonly expected: number },
  ): Promise<boolean>;

  /**
   * The stream and its data disappear immediately (SPEC T13); storage is reclaimed later. Returns false if this
   * incarnation is already gone.
   */
  remove(name: StreamName, streamId: StreamId): Promise<boolean>;

  /** The result of the last maintenance check of a stream with `delete_after` (SPEC T21). */
  countdown(streamId: StreamId): Promise<Countdown | undefined>;

  list(query: CatalogQuery): Promise<readonly StreamEntry[]>;

  /** Tells this store from unrelated ones. It never changes, and backups and restored copies have it too (SPEC FD53). */
  storeId(): Promise<string>;

  /** Tells this store from its restored copies and clones (SPEC AR23). */
  copyId(): Promise<string>;
}
