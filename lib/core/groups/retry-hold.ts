/** The rows that hold retention in a group with `retain_retries`, a push target or returned dead letters (SPEC T8). Claims hold it in every group. */
import { type DeliveryRow, isDropped, type RowClass, UNROUTABLE } from './delivery-row.ts';
import type { GroupSettings } from './group.ts';
import type { GroupState } from './group-state.ts';

/** The rows of this class that start below `end`. */
export interface HoldingClass {
  readonly kind: RowClass;
  readonly end: number;
}

/** The classes that may have such a row. A dead message counts until its dead letter is copied. */
export function holdingClasses(
  { retainRetries, deadLetter }: GroupSettings,
  { totals, needsRecount, lanes = [], outbox }: GroupState,
  hasTarget: boolean,
): readonly HoldingClass[] {
  const classes: RowClass[] = [];
  if (totals.open > 0 || needsRecount)
    classes.push('open', ...lanes.map(({ index }) => `lane${index}` as const));
  if (totals.parked > 0) classes.push('parked');
  if (deadLetter && (totals.dead > 0 || needsRecount)) classes.push('dead');
  return classes.flatMap((kind) => {
    const holdsAll = retainRetries || (hasTarget && kind !== 'dead');
    const end = holdsAll ? Number.POSITIVE_INFINITY : outbox?.returns?.end;
    return end ? { kind, end } : [];
  });
}

export function holdsRetention(row: DeliveryRow, first: number): boolean {
  return !isDropped(row, first) && row.blockedBy !== UNROUTABLE;
}
