/** The rows that hold retention (SPEC T8, T29). Claims and plans of dead letters hold it in every group. */
import { type DeliveryRow, isDropped, type RowClass, UNROUTABLE } from './delivery-row.ts';
import type { GroupSettings } from './group.ts';
import type { GroupState } from './group-state.ts';

/** The rows of this class that start below `end`. */
export interface HoldingClass {
  readonly kind: RowClass;
  readonly end: number;
}

/** Stream order and a hold imply `retain_retries`, or the successors of a dropped retry would run without it. */
export function retainsRetries({ retainRetries, ordering, onFailure }: GroupSettings): boolean {
  return retainRetries === true || ordering === 'stream' || onFailure === 'hold';
}

/** The classes that may have a retry that holds retention, or the dead message of a hold. */
export function holdingClasses(
  settings: GroupSettings,
  { totals, needsRecount, lanes = [], outbox }: GroupState,
  hasTarget: boolean,
): readonly HoldingClass[] {
  const classes: RowClass[] = [];
  if (totals.open > 0 || needsRecount)
    classes.push('open', ...lanes.map(({ index }) => `lane${index}` as const));
  if (totals.parked > 0) classes.push('parked');
  if (settings.onFailure === 'hold' && (totals.dead > 0 || needsRecount)) classes.push('dead');
  const holdsAll = retainsRetries(settings) || hasTarget;
  const end = holdsAll ? Number.POSITIVE_INFINITY : outbox?.returns?.end;
  return end ? classes.map((kind) => ({ kind, end })) : [];
}

/** Whether dead rows may be waiting for their dead letters. They hold retention in every group. */
export function mayHaveUncopied(
  { deadLetter }: GroupSettings,
  { totals, needsRecount }: GroupState,
): boolean {
  return deadLetter !== undefined && (totals.dead > 0 || needsRecount === true);
}

export function holdsRetention(
  row: DeliveryRow,
  first: number,
  { onFailure }: GroupSettings,
): boolean {
  return !isDropped(row, first) && (row.blockedBy !== UNROUTABLE || onFailure === 'hold');
}
