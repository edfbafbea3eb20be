/**
 * The layout version of the table, which keeps an older build from misreading the items of a newer one.
 * A table without the version item has layout 1. FORMAT.md lists the layouts.
 */
import type { Clock } from '../../ports/clock.ts';
import { StoreError, unavailableError } from '../../ports/store-error.ts';
import { numberOf, numberValue } from './attribute.ts';
import type { Item, ItemKey, Table } from './table.ts';

/** Increment it when an older build would misread or damage the table, and add a fixture to test/upgrade. */
export const LAYOUT_VERSION = 4;
export const LAYOUT_KEY: ItemKey = { k: 'Layout', s: 'version' };
/** How long a running instance can miss an upgrade by a newer build. */
const RECHECK_MS = 5 * 60_000;

/** Rejects a newer layout. Writes nothing. */
export async function readLayout(table: Table): Promise<number> {
  return supportedLayout(await table.get(LAYOUT_KEY));
}

/** Checks the layout, and upgrades an older one, before the first call to the table and then periodically. */
export function guardLayout(
  table: Table,
  clock: Pick<Clock, 'nowMs'>,
): Table & { checkLayout(): Promise<void> } {
  // Wall-clock time, which also advances while a function instance is frozen.
  let checkedMs = Number.NEGATIVE_INFINITY;
  let checked = Promise.resolve();
  function checkLayout(): Promise<void> {
    if (Math.abs(clock.nowMs() - checkedMs) < RECHECK_MS) return checked;
    checkedMs = clock.nowMs();
    checked = upgradeLayout(table).catch((error: unknown) => {
      checkedMs = Number.NEGATIVE_INFINITY;
      if (!(error instanceof StoreError)) throw error;
      // The caller's own request has not been sent.
      throw unavailableError(error.message, error.cause);
    });
    return checked;
  }
  const guarded =
    <Args extends unknown[], Result>(call: (...args: Args) => Promise<Result>) =>
    (...args: Args) =>
      checkLayout().then(() => call(...args));
  return {
    checkLayout,
    get: guarded(table.get),
    getMany: guarded(table.getMany),
    transactGet: guarded(table.transactGet),
    query: guarded(table.query),
    update: guarded(table.update),
    put: guarded(table.put),
    delete: guarded(table.delete),
    transact: guarded(table.transact),
    deleteMany: guarded(table.deleteMany),
  };
}

/** The data that later layouts add is written on demand, so only the version changes here. */
async function upgradeLayout(table: Table): Promise<void> {
  if ((await readLayout(table)) === LAYOUT_VERSION) return;
  const result = await table.update(
    {
      key: LAYOUT_KEY,
      update: 'SET #v = :version',
      condition: 'attribute_not_exists(#v) OR #v < :version',
      values: { ':version': numberValue(LAYOUT_VERSION) },
    },
    'harmless',
  );
  if (result.kind === 'conflict') supportedLayout(result.item);
}

function supportedLayout(item: Item | undefined): number {
  const layout = item === undefined ? 1 : numberOf(item, 'v');
  if (layout <= LAYOUT_VERSION) return layout;
  throw unavailableError(
    `the table has layout ${layout}, but this version of Varve supports layouts up to ${LAYOUT_VERSION}: upgrade Varve`,
  );
}
