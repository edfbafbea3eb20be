/** Runs store maintenance every minute. */

import { withOrphanRemoval } from '../lib/services/delayed/drop-orphans.ts';
import { withPolicyRollout } from '../lib/services/policies/change-policies.ts';
import { scheduled } from './scheduled.ts';

export const handler = scheduled('maintained', async ({ store, components }, signal) => {
  const maintenance = withPolicyRollout(
    withOrphanRemoval(store.maintenance, components),
    components,
  );
  const { done, failed, overdueMs } = await maintenance.run(signal);
  return { done, failed, overdue: { overdue_ms: overdueMs } };
});
