/** Reads the retries that are parked under their keys (PROTOCOL R34b). */
import { dueRetryKeys } from '../../core/fairness/retry-keys.ts';
import { type DeliveryRow, KEY_RETRIES_FROM } from '../../core/groups/delivery-row.ts';
import { PARKED_PAGE } from '../../core/groups/parked-page.ts';
import type { Groups, RowSource, StoredGroup } from '../../ports/groups.ts';

/** The keys that are read at once. */
const READS_MAX = 28;

interface KeyQuery {
  readonly hashes: readonly number[];
  /** For each key. */
  readonly limit: number;
}

/** The first retries of each key, by its hash. */
export async function retriesUnder(
  groups: Groups,
  source: RowSource,
  { hashes, limit }: KeyQuery,
): Promise<ReadonlyMap<number, readonly DeliveryRow[]>> {
  const heads = hashes.map(async (hash) => {
    const rows = await groups.dueRows(source, limit, KEY_RETRIES_FROM + hash);
    return [hash, rows.filter(({ owner }) => owner?.hash === hash)] as const;
  });
  return new Map(await Promise.all(heads));
}

interface DueQuery {
  readonly untilMs: number;
  /** For each key. No further keys are read once there are as many rows. */
  readonly limit?: number | undefined;
}

/** The first retries of the keys that are due first. For the operations that take no turns. */
export async function firstUnderKeys(
  groups: Groups,
  { entry, state }: StoredGroup,
  { untilMs, limit = PARKED_PAGE }: DueQuery,
): Promise<readonly DeliveryRow[]> {
  const unread = dueRetryKeys(state, untilMs).map(({ hash }) => hash);
  const rows: DeliveryRow[] = [];
  // A key's time is only a lower bound, so the first keys may have no such row.
  while (unread.length > 0 && rows.length < limit) {
    const heads = await retriesUnder(groups, entry, { hashes: unread.splice(0, READS_MAX), limit });
    rows.push(...[...heads.values()].flat().filter(({ dueMs }) => dueMs <= untilMs));
  }
  return rows;
}
