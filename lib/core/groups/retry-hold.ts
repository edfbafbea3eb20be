/** The rows that hold retention in a group with `retain_retries` or a push target (SPEC T8). Claims hold it in every group. */
import { type DeliveryRow, isDropped, type RowClass, UNROUTABLE } from './delivery-row.ts';
import type { GroupSettings } from './group.ts';
import type { GroupState } from './group-state.ts';

/** The classes that may have such a row. A dead message counts until its dead letter is copied. */
export function holdingClasses(
  { retainRetries, deadLetter }: GroupSettings,
  { totals, needsRecount, lanes = [] }: GroupState,
  hasTarget: boolean,
): readonly RowClass[] {
  if (!retainRetries && !hasTarget) return [];
  const classes: RowClass[] = [];
  if (totals.open > 0 || needsRecount)
    classes.push('open', ...lanes.map(({ index }) => `lane${index}` as const));
  if (totals.parked > 0) classes.push('parked');
  if (retainRetries && deadLetter && (totals.dead > 0 || needsRecount)) classes.push('dead');
  return classes;
}

export function holdsRetention(row: DeliveryRow, first: number): boolean {
  return !isDropped(row, first) && row.key !== UNROUTABLE;
}
