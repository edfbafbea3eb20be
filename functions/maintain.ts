/** Runs store maintenance every minute. */

import { withOrphanRemoval } from '../lib/services/delayed/drop-orphans.ts';
import { withPolicyRollout } from '../lib/services/policies/change-policies.ts';
import { scheduled } from './scheduled.ts';

export const handler = scheduled('maintained', ({ store, components }, signal) =>
  withPolicyRollout(withOrphanRemoval(store.maintenance, components), components).run(signal),
);
