/** Turns go on while lines have rows, and would break any other delivery order (SPEC K7). */
import type { GroupSettings } from '../../core/groups/group.ts';
import type { GroupState } from '../../core/groups/group-state.ts';
import { LogError } from '../shared/log-error.ts';

export function requireDrainedLines(
  { totals }: GroupState,
  { mode, ordering, queue }: GroupSettings,
): void {
  if (totals.inLines === 0 || (mode === 'shared' && ordering === 'none')) return;
  const modeField = queue ? 'single_active_consumer' : 'mode';
  const field = ordering === 'none' ? modeField : 'ordering';
  throw new LogError(
    `${field} cannot be changed while ${totals.inLines} messages wait for their key's turn; set fairness to none, and try again once they are delivered`,
    {
      code: 'settings_mismatch',
      details: { field, expected: 'fairness none', actual: 'fairness key' },
    },
  );
}
