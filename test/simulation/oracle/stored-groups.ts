/** All stored groups and their invariants (SPEC S1-S16, T8, T13). */

import type { GroupName } from '../../../lib/core/groups/group.ts';
import { groupId } from '../../../lib/core/groups/group.ts';
import { streamId } from '../../../lib/core/log/ids.ts';
import type { GroupKey } from '../../../lib/ports/groups.ts';
import { decodeGroupItem } from '../../../lib/stores/aws/groups/group-item.ts';
import { decodeHot } from '../../../lib/stores/aws/groups/hot-item.ts';
import { decodeRowItem } from '../../../lib/stores/aws/groups/row-item.ts';
import { hexOf } from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import type { ItemChange } from '../stored-items.ts';
import { StoredGroup } from './stored-group.ts';
import type { StoredStreams, TailChange } from './stored-streams.ts';
import { demand } from './violation.ts';

const LISTED = /^U[0-9a-f]{32}$/;
const LANE = /^H[0-9a-f]{32}\.\d+$/;
const PARTITION = /^H[0-9a-f]{32}$/;

/** Messages delivered to a member. */
export interface GivenToken {
  readonly group: StoredGroup;
  readonly n: number;
  readonly epoch: number;
  readonly offsets: readonly number[];
}

export class StoredGroups {
  readonly tokens: GivenToken[] = [];
  readonly #stored: StoredStreams;
  readonly #groups = new Map<string, StoredGroup>();
  /** Rows of unknown or deleted groups, by item key. */
  readonly #strays = new Map<string, Item>();
  readonly #touched = new Set<StoredGroup>();

  constructor(stored: StoredStreams) {
    this.#stored = stored;
  }

  /** The live groups. */
  all(): readonly StoredGroup[] {
    return [...this.#groups.values()].filter(({ state }) => state !== undefined);
  }

  applyItem({ key: { k, s }, after }: ItemChange): void {
    if (LISTED.test(k)) this.#applyListed(k, s, after);
    else if (LANE.test(k)) this.#applyLane(k, after);
    else if (PARTITION.test(k) && s !== 'm') this.#applyPart(k.slice(1), s, after);
  }

  check(): void {
    for (const group of this.#touched) group.check(this.firstOf(group.key));
    this.#touched.clear();
  }

  /** Retention must not drop unfinished messages. Nothing else drops messages in these scenarios. */
  checkFirst({ before, after }: TailChange): void {
    if (before === undefined || after === undefined || after.first === before.first) return;
    for (const group of this.all()) {
      if (group.key.streamId !== after.streamId) continue;
      const unfinished = group.lowestUnfinished(before.first);
      demand(
        after.first <= unfinished,
        'DROPPED_WHAT_IS_HELD',
        () => `${unfinished} of group ${group.key.name}, up to ${after.first}`,
      );
    }
  }

  /** After all due work is done, nothing of a deleted group may remain. */
  checkLeft(): void {
    const left = [...this.#groups.values()].find(
      ({ state, rows, lanes, dueIndex }) =>
        state === undefined && rows.size + lanes.size + dueIndex.size > 0,
    );
    demand(left === undefined, 'ROWS_FOREVER', () => `of group ${left?.key.groupId}`);
    demand(this.#strays.size === 0, 'ROWS_FOREVER', () => [...this.#strays.keys()].join());
  }

  firstOf({ streamId: id }: GroupKey): number {
    return this.#stored.incarnation(id).tail?.first ?? 0;
  }

  #applyListed(k: string, s: string, item: Item | undefined): void {
    if (item === undefined) return;
    const id = groupId(hexOf(item, 'i'));
    const entry = decodeGroupItem(item, streamId(k.slice(1)));
    const group = this.#groups.get(id) ?? new StoredGroup({ ...entry, name: s as GroupName });
    group.settings = entry.settings;
    this.#groups.set(id, group);
    this.#touched.add(group);
  }

  #applyPart(id: string, s: string, item: Item | undefined): void {
    const group = this.#groups.get(id);
    if (group === undefined) {
      // The hot item is applied first among the items of its transaction.
      if (s === 'h' && item !== undefined) this.#applyNew(id, item);
      else if (item === undefined) this.#strays.delete(`${id} ${s}`);
      else this.#strays.set(`${id} ${s}`, item);
      return;
    }
    this.#touched.add(group);
    if (s === 'h') group.state = item && decodeHot(item).state;
    else group.applyRow(s, item && decodeRowItem(item));
  }

  #applyLane(k: string, item: Item | undefined): void {
    const [id, index] = k.slice(1).split('.');
    const group = this.#groups.get(id);
    if (item === undefined) group.lanes.delete(Number(index));
    else group.lanes.set(Number(index), decodeHot(item).state);
    this.#touched.add(group);
  }

  #applyNew(id: string, item: Item): void {
    demand(item['e'] !== undefined, 'HOT_WITHOUT_GROUP', () => id);
    throw new Error(`the hot item of ${id} came before the group`);
  }
}
