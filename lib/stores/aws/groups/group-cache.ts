/**
 * Caches each group's id and settings, so a load is one read of the hot item, which also validates
 * the cache. A load first completes any pending seek (PROTOCOL R15).
 */
import type { GroupName } from '../../../core/groups/group.ts';
import type { GroupState } from '../../../core/groups/group-state.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import type { GroupEntry, GroupKey, StoredGroup } from '../../../ports/groups.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { Item, Table } from '../shared/table.ts';
import { groupKey, hotKey } from '../shared/table-key.ts';
import { getConfirmed, type TableContext } from '../shared/transaction-visibility.ts';
import { decodeGroupItem } from './group-item.ts';
import { decodeHot, type HotGroup } from './hot-item.ts';
import { endSeek } from './seek-rows.ts';

/** About 1 KiB each, plus the filter. */
const CACHED_GROUPS_MAX = 10_000;
/** A load retries when a deletion, settings change or seek falls between two reads. */
const LOAD_ATTEMPTS_MAX = 8;

export class GroupCache {
  readonly #context: TableContext;
  readonly #entries = recentEntries<string, GroupEntry>(CACHED_GROUPS_MAX);
  readonly #anchors = new WeakMap<GroupState, Item>();

  constructor(context: TableContext) {
    this.#context = context;
  }

  async load(streamId: StreamId, name: GroupName): Promise<StoredGroup | undefined> {
    let entry = this.#entries.get(keyOf(streamId, name)) ?? (await this.#find(streamId, name));
    for (let attempts = 0; entry !== undefined && attempts < LOAD_ATTEMPTS_MAX; attempts++) {
      const item = await this.#context.table.get(hotKey(entry.groupId));
      const hot = item && decodeHot(item);
      if (item && hot?.revision === entry.revision) {
        this.#anchors.set(hot.state, item);
        if (hot.state.seeking === undefined) return { entry, state: hot.state };
        await endSeek(this.#context, hot);
      } else {
        // A second mismatch suggests that a transaction has reached only one of the two items.
        if (attempts > 0)
          await this.#context.table.transactGet([groupKey(streamId, name), hotKey(entry.groupId)]);
        entry = await this.#find(streamId, name);
      }
    }
    if (entry === undefined) return undefined;
    throw unavailableError(
      `group ${name} changed ${LOAD_ATTEMPTS_MAX} times while loading; retry the request`,
    );
  }

  /** The hot item from which {@link load} decoded this state. */
  anchorOf(state: GroupState | undefined): Item | undefined {
    return state && this.#anchors.get(state);
  }

  #store(entry: GroupEntry): void {
    this.#entries.set(keyOf(entry.streamId, entry.name), entry);
  }

  #evict({ streamId, name }: Pick<GroupKey, 'streamId' | 'name'>): void {
    this.#entries.delete(keyOf(streamId, name));
  }

  async #find(streamId: StreamId, name: GroupName): Promise<GroupEntry | undefined> {
    const item = await getConfirmed(this.#context.table, groupKey(streamId, name));
    if (item === undefined) {
      this.#evict({ streamId, name });
      return undefined;
    }
    const entry = decodeGroupItem(item, streamId);
    this.#store(entry);
    return entry;
  }
}

export async function loadHot(
  table: Table,
  { groupId }: Pick<GroupKey, 'groupId'>,
): Promise<HotGroup | undefined> {
  const item = await table.get(hotKey(groupId));
  return item && decodeHot(item);
}

function keyOf(streamId: StreamId, name: GroupName): string {
  return `${streamId} ${name}`;
}
