/** The rows that hold retention in a group that retains retries, or has a push target or returned dead letters (SPEC T8). Claims hold it in every group. */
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

/** The classes that may have such a row. A dead message counts while it holds, or until its dead letter is copied. */
export function holdingClasses(
  settings: GroupSettings,
  { totals, needsRecount, lanes = [], outbox }: GroupState,
  hasTarget: boolean,
): readonly HoldingClass[] {
  const classes: RowClass[] = [];
  if (totals.open > 0 || needsRecount)
    classes.push('open', ...lanes.map(({ index }) => `lane${index}` as const));
  if (totals.parked > 0) classes.push('parked');
  const needsDead = settings.deadLetter !== undefined || settings.onFailure === 'hold';
  if (needsDead && (totals.dead > 0 || needsRecount)) classes.push('dead');
  return classes.flatMap((kind) => {
    const holdsAll = retainsRetries(settings) || (hasTarget && kind !== 'dead');
    const end = holdsAll ? Number.POSITIVE_INFINITY : outbox?.returns?.end;
    return end ? { kind, end } : [];
  });
}

export function holdsRetention(
  row: DeliveryRow,
  first: number,
  { onFailure }: GroupSettings,
): boolean {
  return !isDropped(row, first) && (row.blockedBy !== UNROUTABLE || onFailure === 'hold');
}
