/** Refuses the settings of a stream, super stream, queue, exchange or policy that would not do what they say (SPEC IN31, POL19). */

import { exchangeFields } from '../../../core/exchanges/parse-exchange.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { loweredLimits } from '../../../core/policies/lowered-limits.ts';
import {
  isPolicy,
  neverApplies,
  type Policy,
  queueKind,
  type ResourceKind,
} from '../../../core/policies/policy.ts';
import type { QueueSettings } from '../../../core/queues/queue-settings.ts';
import { changedPolicies } from '../../../core/removals/policy-change.ts';
import { partitionName, type SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import { type ExchangeReference, rejectDefault } from '../../../services/exchanges/exchanges.ts';
import { withPolicies } from '../../../services/policies/change-policies.ts';
import { findTie } from '../../../services/policies/check-shadows.ts';
import { loadMatcher } from '../../../services/policies/match-policies.ts';
import { planPolicyChange } from '../../../services/removals/plan-changes.ts';
import { refuse } from '../../../services/shared/log-error.ts';
import type { RouteRequest } from './request.ts';

type Context = Pick<RouteRequest, 'components' | 'warnings'>;

export function checkStream(
  context: Context,
  name: StreamName,
  declared: Fields = {},
): Promise<void> {
  return checkDeclared(context, { kind: 'streams', name }, declared);
}

/** Its first partition stands for it. */
export function checkSuperStream(
  context: Context,
  name: SuperStreamName,
  declared?: Fields,
): Promise<void> {
  return checkStream(context, partitionName(name, 0), declared);
}

export function checkQueue(
  context: Context,
  name: StreamName,
  declared: QueueSettings = {},
): Promise<void> {
  return checkDeclared(context, { kind: queueKind(declared), name }, declared);
}

export function checkExchange(
  { components, warnings }: Context,
  name: ExchangeReference,
): Promise<void> {
  return warnings.checkUpdate(async () => {
    const stored = await components.exchanges.load(rejectDefault(name));
    return stored && exchangeFields(stored.settings);
  });
}

async function checkDeclared(
  { components, warnings }: Context,
  { kind, name }: { readonly kind: ResourceKind; readonly name: StreamName },
  declared: Fields,
): Promise<void> {
  const loadStored = async (): Promise<Fields | undefined> => {
    const settings = (await components.catalog.load(name))?.settings;
    return settings?.queue?.declared ?? settings;
  };
  await warnings.checkUpdate(loadStored);
  if (!Object.values(declared).some((value) => typeof value === 'number')) return;
  const policy = (await loadMatcher(components))(kind, name);
  if (loweredLimits(declared, policy).length > 0)
    refuse(loweredLimits(declared, policy, await loadStored())[0]);
}

export async function checkPolicy(
  { components, principal, warnings }: Context & Pick<RouteRequest, 'principal'>,
  policy: Policy,
): Promise<void> {
  const { policies } = await components.policies.load();
  const before = policies.find(isPolicy(policy));
  warnings.checkChange({ before });
  if (changedPolicies({ before: policies, after: withPolicies(policies, [policy]) }).length === 0)
    return;
  refuse(neverApplies(policy));
  const mayTie = policies.some(
    (one) => one !== before && one.kind === policy.kind && one.priority === policy.priority,
  );
  if (!mayTie) return;
  const { after, listed = [] } = await planPolicyChange(components, (stored) =>
    withPolicies(stored, [policy]),
  );
  refuse(await findTie(components, principal, { policy, after, listed }));
}
