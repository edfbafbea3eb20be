/**
 * The layout version of the table, which keeps builds that would misread each other's items from sharing it (PROTOCOL R27).
 * Its item has `v` the version, and after an upgrade `w` the layout that stays in use until the time `t`. A table
 * without the item is new or has layout 1. FORMAT.md lists the layouts, and restore/table-standing.ts the other attributes.
 */
import {
  describeLayout,
  LAYOUT_VERSION,
  type LayoutState,
  needsUpgrade,
  type TableAddress,
} from '../../../core/layout.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Layout } from '../../../ports/layout.ts';
import {
  ReplacedTable,
  StoreError,
  UnusableTable,
  unavailableError,
} from '../../../ports/store-error.ts';
import { numberOf, numberValue, textOf } from './attribute.ts';
import type { Item, ItemKey, Table } from './table.ts';
import { EXCHANGES, REGISTRY, SUPER_STREAMS, TOMBSTONES } from './table-key.ts';

export const LAYOUT_KEY: ItemKey = { k: 'Layout', s: 'version' };
/** How long a running instance can miss an upgrade. Released builds have this value, so it must not grow. */
export const RECHECK_MS = 5 * 60_000;
/**
 * One recheck interval, and as much again for clock errors. Slow and frozen requests need no allowance: every call to
 * the table passes the check, so an older build never writes after a read that returned a new structure.
 */
export const UPGRADE_WAIT_MS = 2 * RECHECK_MS;

type WallClock = Pick<Clock, 'nowMs'>;

/** Gets the layout item at each check, and rejects if this process must not use the table. */
export type Admit = (item: Item | undefined) => Promise<void>;

interface GuardOptions {
  readonly address: TableAddress;
  readonly admit?: Admit;
}

export interface GuardedTable {
  readonly table: Table;
  readonly layout: Layout;
  /** Rejects if the table is unusable. Returns the layout item, which can be five minutes old. */
  check(): Promise<Item | undefined>;
  /** The state as of the last successful check, if there was one. */
  lastState(): LayoutState | undefined;
}

/** Rejects a newer layout. Writes nothing, and returns undefined for a table that no build has used. */
export async function readLayout(table: Table, clock: WallClock): Promise<LayoutState | undefined> {
  const item = await table.get(LAYOUT_KEY);
  if (item === undefined && (await isEmpty(table))) return undefined;
  return stateOf(item, clock);
}

/** Checks the layout before the first call to the table and then periodically. */
export function guardLayout(
  table: Table,
  clock: WallClock,
  { address, admit }: GuardOptions,
): GuardedTable {
  // Wall-clock time, which also advances while a function instance is frozen.
  let checkedMs = Number.NEGATIVE_INFINITY;
  let checked: Promise<Item | undefined> = Promise.resolve(undefined);
  let last: Item | undefined;
  async function open(): Promise<Item | undefined> {
    const item = await openLayout(table, clock);
    requireUsableLayout(item, clock, address);
    await admit?.(item);
    return item;
  }
  function check(): Promise<Item | undefined> {
    if (Math.abs(clock.nowMs() - checkedMs) < RECHECK_MS) return checked;
    checkedMs = clock.nowMs();
    checked = open().then(
      (item) => {
        last = item;
        return item;
      },
      (error: unknown) => {
        checkedMs = Number.NEGATIVE_INFINITY;
        if (!(error instanceof StoreError) || error instanceof UnusableTable) throw error;
        // The caller's own request has not been sent.
        throw unavailableError(error.message, error.cause);
      },
    );
    return checked;
  }
  const guarded =
    <Args extends unknown[], Result>(call: (...args: Args) => Promise<Result>) =>
    (...args: Args) =>
      check().then(() => call(...args));
  return {
    check,
    lastState: () => last && stateOf(last, clock),
    layout: {
      state: async () => stateOf(await open(), clock),
    },
    table: {
      get: guarded(table.get),
      getMany: guarded(table.getMany),
      transactGet: guarded(table.transactGet),
      query: guarded(table.query),
      async *scan() {
        await check();
        yield* table.scan();
      },
      update: guarded(table.update),
      put: guarded(table.put),
      delete: guarded(table.delete),
      transact: guarded(table.transact),
      deleteMany: guarded(table.deleteMany),
    },
  };
}

/** Rejects a table that this build must not serve. It never raises one, because that would lock out the versions that do serve it. */
export function requireUsableLayout(
  item: Item | undefined,
  clock: WallClock,
  address: TableAddress,
): void {
  const state = stateOf(item, clock);
  if (needsUpgrade(state)) throw new UnusableTable(describeLayout(address, state));
}

/** Raises the table to this build's layout, or finishes an interrupted upgrade. Repeating it changes nothing. */
export async function upgradeLayout(table: Table, clock: WallClock): Promise<LayoutState> {
  let item = await openLayout(table, clock);
  const version = numberValue(LAYOUT_VERSION);
  while (versionOf(item) < LAYOUT_VERSION) {
    const { version: read, writable } = stateOf(item, clock);
    ({ item } = await table.update(
      {
        key: LAYOUT_KEY,
        update: 'SET #v = :version, #w = :writable REMOVE #t',
        condition: item ? '#v = :read' : 'attribute_not_exists(#v)',
        values: {
          ':version': version,
          ':writable': numberValue(writable),
          ...(item && { ':read': numberValue(read) }),
        },
      },
      'versioned',
    ));
  }
  if (item?.['w'] === undefined || item['t'] !== undefined) return stateOf(item, clock);
  // A second write, so that the wait starts after older builds can see the version, however long the first one took.
  const timed = await table.update(
    {
      key: LAYOUT_KEY,
      update: 'SET #t = :at',
      condition: '#v = :version AND attribute_not_exists(#t)',
      values: { ':version': version, ':at': numberValue(clock.nowMs() + UPGRADE_WAIT_MS) },
    },
    'versioned',
  );
  return stateOf(timed.item, clock);
}

/** Marks a new table. Undefined for a table of layout 1. */
async function openLayout(table: Table, clock: WallClock): Promise<Item | undefined> {
  const item = await table.get(LAYOUT_KEY);
  if (item !== undefined) return item;
  // Another instance may have marked and used a new table since the first read.
  if (!(await isEmpty(table))) return await table.get(LAYOUT_KEY);
  const result = await table.update(
    {
      key: LAYOUT_KEY,
      update: 'SET #v = :version, #b = :lineage',
      condition: 'attribute_not_exists(#v)',
      values: { ':version': numberValue(LAYOUT_VERSION), ':lineage': numberValue(clock.nowMs()) },
    },
    'monotonic',
  );
  return result.item;
}

/** Every item of layout 1 belongs to a resource that is listed in one of these partitions. */
async function isEmpty(table: Table): Promise<boolean> {
  const lists = [REGISTRY, EXCHANGES, SUPER_STREAMS, TOMBSTONES];
  const pages = await Promise.all(lists.map((k) => table.query({ k, limit: 1 })));
  return pages.every(({ items }) => items.length === 0);
}

function stateOf(item: Item | undefined, clock: WallClock): LayoutState {
  const version = versionOf(item);
  const state = { version, writable: version, supported: LAYOUT_VERSION };
  if (item?.['w'] === undefined) return state;
  const writable = numberOf(item, 'w');
  if (item['t'] === undefined) return { ...state, writable };
  const writableAtMs = numberOf(item, 't');
  return clock.nowMs() >= writableAtMs ? state : { ...state, writable, writableAtMs };
}

/** Rejects a newer layout, and a table that was replaced. */
function versionOf(item: Item | undefined): number {
  if (item?.['r'] !== undefined) throw new ReplacedTable(textOf(item, 'r'));
  const layout = item === undefined ? 1 : numberOf(item, 'v');
  if (layout <= LAYOUT_VERSION) return layout;
  throw new UnusableTable(
    `the table has layout ${layout}, but this version of Varve supports layouts up to ${LAYOUT_VERSION}: upgrade Varve`,
  );
}
