/** One run of maintenance, with the work that accompanies it. */
import type { Assistants } from '../lib/ports/assistants.ts';
import type { Maintenance, WorkReport } from '../lib/ports/maintenance.ts';
import { withOrphanRemoval } from '../lib/services/delayed/drop-orphans.ts';
import { withPolicyRollout } from '../lib/services/policies/change-policies.ts';
import type { FunctionDependencies } from './components.ts';

export function maintainStore(
  { store, components }: Pick<FunctionDependencies, 'store' | 'components'>,
  signal: AbortSignal,
  assistants: Assistants,
): Promise<WorkReport> {
  const tasks: Maintenance = { run: (until) => store.maintenance.run(until, { assistants }) };
  return withPolicyRollout(withOrphanRemoval(tasks, components), components).run(signal);
}
