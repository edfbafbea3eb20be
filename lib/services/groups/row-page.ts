/** Reads the rows of a run that passes a group's offsets once (PROTOCOL R47). */
import { type DeliveryRow, type RowClass, rowOffset } from '../../core/groups/delivery-row.ts';
import type { Components } from '../components.ts';
import type { LoadedGroup } from './load-group.ts';

export interface RowPage {
  /** Every row of the classes that starts between the cursor and `until`, by offset. */
  readonly rows: readonly DeliveryRow[];
  readonly until: number;
}

interface PageQuery {
  readonly kinds: readonly RowClass[];
  readonly from: number;
  readonly end: number;
  /** The rows of each class to read. */
  readonly limit: number;
}

/** In this order, a row that is parked meanwhile is not missed. */
export const WAITING_CLASSES: readonly RowClass[] = ['open', 'parked'];

export async function readRowPage(
  { groups }: Components,
  { entry }: LoadedGroup,
  { kinds, from, end, limit }: PageQuery,
): Promise<RowPage> {
  const rows = new Map<number, DeliveryRow>();
  let until = end;
  for (const kind of kinds) {
    const page = await groups.rows(entry, { kind, from, limit });
    for (const row of page) rows.set(rowOffset(row), row);
    const last = page[limit - 1];
    if (last) until = Math.min(until, rowOffset(last) + 1);
  }
  const sorted = [...rows.values()].sort((a, b) => rowOffset(a) - rowOffset(b));
  return pageBelow({ rows: sorted, until }, until);
}

export function pageBelow(page: RowPage, end: number): RowPage {
  const until = Math.min(page.until, end);
  return { rows: page.rows.filter((row) => rowOffset(row) < until), until };
}
