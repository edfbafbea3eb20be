/** The changes that precede a claim, and share its write if they fit (SPEC S2). */
import { fitsOneWrite, type GroupChange } from '../../../core/groups/group-change.ts';
import { joinChanges } from '../../../core/groups/join-changes.ts';
import type { MaintenancePlan } from '../../../core/groups/plan-maintenance.ts';

export interface PendingSettlement {
  readonly change: GroupChange;
  /** Number of messages settled. */
  readonly count: number;
}

export interface Preliminary {
  readonly settling?: PendingSettlement;
  readonly maintenanceSteps: readonly MaintenancePlan[];
  /** The combined change. */
  readonly change?: GroupChange;
}

/** Returns undefined if the result would not fit in one write. */
export function joinMaintenance(
  before: Preliminary,
  step: MaintenancePlan,
): Preliminary | undefined {
  const change = joinMaybe(before.change, step.change) ?? step.change;
  if (!fitsOneWrite(change) && before.change !== undefined) return undefined;
  return { ...before, maintenanceSteps: [...before.maintenanceSteps, step], change };
}

export function joinMaybe(
  first: GroupChange | undefined,
  second: GroupChange | undefined,
): GroupChange | undefined {
  return first === undefined || second === undefined
    ? (first ?? second)
    : joinChanges(first, second);
}
