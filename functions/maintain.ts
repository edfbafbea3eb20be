/** Runs store maintenance every minute. */

import { withOrphanRemoval } from '../lib/services/delayed/drop-orphans.ts';
import { withPolicyRollout } from '../lib/services/policies/change-policies.ts';
import { writeBacklogMetrics } from './backlog-metrics.ts';
import { functionDependencies } from './components.ts';
import { startDuringInit } from './runtime.ts';
import { scheduled } from './scheduled.ts';

startDuringInit(functionDependencies);

export const handler = scheduled('maintained', async (dependencies, signal) => {
  const { store, components } = dependencies;
  const maintenance = withPolicyRollout(
    withOrphanRemoval(store.maintenance, components),
    components,
  );
  const [{ done, failed, overdueMs }] = await Promise.all([
    maintenance.run(signal),
    writeBacklogMetrics(dependencies, signal),
  ]);
  return { done, failed, overdue: { overdue_ms: overdueMs } };
});
