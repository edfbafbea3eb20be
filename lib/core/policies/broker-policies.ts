/** Gives a broker's policies the reach that they had there, and finds the results that still differ (SPEC POL13). */

import { isFields } from '../../wire/fields.ts';
import { meansNone } from '../amqp/declarations.ts';
import { compareFields, type Fields } from '../values/field-table.ts';
import type { Broker, Definitions, Skip, Unsupported } from './definitions.ts';
import { patternError } from './pattern.ts';
import {
  compilePolicies,
  isPolicy,
  POLICY_KEYS,
  type Policy,
  type PolicyKind,
  type PolicyMatcher,
  queueKind,
  type ResourceKind,
  settingName,
} from './policy.ts';

const QUEUES = ['classic_queues', 'quorum_queues'];
const EVERYTHING = [...QUEUES, 'streams', 'exchanges'];

const MIRRORING = /^(?:ha-|queue-master-locator$|queue-mode$|max-priority$)/;
const OF_STREAMS = /^(?:max-age|stream-max-segment-size-bytes|initial-cluster-size)$/;
const OF_QUEUES =
  /^(?:expires|message-ttl|dead-letter-.*|max-length|max-in-memory-.*|overflow|delivery-limit)$/;

/** RabbitMQ passes over a whole policy for a type of queue that does not support one of its keys. */
function excludes(target: string, key: string, { major = Infinity }: Broker): boolean {
  const isSingleActive = key === 'single-active-consumer' && major < 4;
  if (target === 'streams') return MIRRORING.test(key) || OF_QUEUES.test(key) || isSingleActive;
  if (target === 'quorum_queues')
    return MIRRORING.test(key) || OF_STREAMS.test(key) || isSingleActive;
  const byVersion = major < 4 ? /^queue-leader-locator$/ : /^(?:max-in-memory-|target-group-size$)/;
  return (
    target === 'classic_queues' &&
    [OF_STREAMS, /^(?:delivery-limit|dead-letter-strategy)$/, byVersion].some((one) =>
      one.test(key),
    )
  );
}

function targetsOf(applyTo: unknown, keys: readonly string[], broker: Broker): readonly string[] {
  const isLavin = broker.name === 'lavinmq';
  let named = [String(applyTo)];
  if (applyTo === 'all') named = EVERYTHING;
  else if (applyTo === 'queues') named = [...QUEUES, 'streams'];
  else if (isLavin && QUEUES.includes(String(applyTo))) named = QUEUES;
  return named.filter((target) => isLavin || !keys.some((key) => excludes(target, key, broker)));
}

function applyToOf(targets: readonly string[]): string {
  if (targets.length === EVERYTHING.length) return 'all';
  return targets.join(',').replace(QUEUES.join(','), 'queues');
}

export interface BrokerPolicy {
  readonly kind: PolicyKind;
  readonly path: string;
  readonly priority: number;
  readonly targets: readonly string[];
  /** The entry in Varve's form, before it is ranked. Absent if it is left out. */
  readonly fields?: Fields;
}

export function brokerPolicy(
  {
    kind,
    path,
    broker,
  }: { readonly kind: PolicyKind; readonly path: string; readonly broker: Broker },
  { name, pattern, priority, definition, 'apply-to': applyTo }: Fields,
  skip: Skip,
): BrokerPolicy {
  // RabbitMQ writes an operator policy's definition as a list of pairs.
  const given =
    Array.isArray(definition) && definition.every(Array.isArray)
      ? Object.fromEntries(definition)
      : definition;
  const entries = Object.entries(isFields(given) ? given : {});
  const keys = entries.map(([key]) => key);
  const targets = targetsOf(applyTo ?? 'all', keys, broker);
  const policy = { kind, path, priority: Number(priority ?? 0), targets };
  const error = typeof pattern === 'string' ? patternError(pattern) : undefined;
  let reason = error && `the pattern is not supported: ${error}`;
  if (String(name).startsWith('amq.')) reason = 'names that start with amq. are reserved';
  if (targets.length === 0)
    reason =
      'RabbitMQ applies it to nothing, because no type of queue in apply-to has all its keys';
  if (reason !== undefined) {
    skip('', reason);
    return policy;
  }
  const settings = entries.flatMap(([key, value]) => {
    const setting =
      key === 'stream-max-segment-size-bytes' ? 'segment_max_bytes' : settingName(key);
    const isKnown =
      Object.hasOwn(POLICY_KEYS[kind], setting) &&
      !(setting === 'alternate_exchange' && value === '');
    if (!isKnown) skip(`.definition.${key}`, 'Varve has no equivalent');
    return isKnown ? [[setting, meansNone(setting, value) ? null : value]] : [];
  });
  const translated = { apply_to: applyToOf(targets), definition: Object.fromEntries(settings) };
  return {
    ...policy,
    fields: {
      name,
      pattern,
      priority: Number.isInteger(priority) ? safeInteger(policy.priority) : priority,
      ...translated,
    },
  };
}

/** RabbitMQ's priorities have no bounds. */
function safeInteger(value: number): number {
  return Math.min(Math.max(value, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
}

/** A policy that is left out no longer hides those below it, so they lose its kinds of resources. */
export function rankedPolicies(
  { policies, unsupported }: Definitions,
  all: readonly BrokerPolicy[],
): Definitions['policies'] {
  const hiding = new Map<string, BrokerPolicy>();
  for (const one of all.filter(({ fields }) => !fields).sort((a, b) => a.priority - b.priority))
    for (const target of one.targets) hiding.set(`${one.kind} ${target}`, one);
  const imported = all.filter(({ fields }) => fields);
  return policies.flatMap((policy, at) => {
    const { path = '', targets = [], priority = 0 } = imported[at] ?? {};
    const above = (target: string) => {
      const other = hiding.get(`${policy.kind} ${target}`);
      return other && other.priority >= priority ? other.path : undefined;
    };
    const kept = targets.filter((target) => !above(target));
    const cause = targets.map(above).find(Boolean);
    const result = kept.length === 0 ? 'left out' : `imported only for ${applyToOf(kept)}`;
    if (cause)
      unsupported.push({
        path,
        reason: `it is ${result}, because it would take the place of ${cause}; correct that policy and import again`,
      });
    if (kept.length === 0) return [];
    return { ...policy, apply_to: applyToOf(kept) };
  });
}

/**
 * The stored policies whose order against the added ones is unknown. Release 0.2 moved a broker's priorities into the
 * range from -128 to 127, so each of an unbroken run from either end can stand for one further out.
 */
export function unorderedPolicies(
  stored: readonly Policy[],
  added: readonly Policy[],
): readonly Policy[] {
  const used = new Set(stored.map(({ priority }) => priority));
  let [low, high] = [-128, 127];
  while (used.has(low)) low++;
  while (used.has(high)) high--;
  const moved = added.filter((one) => stored.find(isPolicy(one))?.priority !== one.priority);
  const isPassed = ({ kind, priority }: Policy) =>
    moved.some((one) => one.kind === kind && (one.priority - priority) * priority >= 0);
  return stored
    .filter(
      ({ priority }) =>
        (priority >= -128 && priority < low) || (priority > high && priority <= 127),
    )
    .filter((one) => !added.some(isPolicy(one)) && isPassed(one));
}

/** The first resource whose settings depend on the place of the `unordered` policies among `all`. Yields after each. */
export function* dependentResource(
  all: readonly Policy[],
  unordered: readonly Policy[],
  resources: readonly { readonly kind: ResourceKind; readonly name: string }[],
): Generator<void, string | undefined> {
  const asStored = yield* compilePolicies(all);
  const outermost = yield* compilePolicies(
    all.map((one) =>
      unordered.includes(one) ? { ...one, priority: one.priority * 2 ** 53 } : one,
    ),
  );
  for (const { kind, name } of resources) {
    if (compareFields(valuesOf(asStored(kind, name)), valuesOf(outermost(kind, name)))) return name;
    yield;
  }
  return undefined;
}

type Applied = ReturnType<PolicyMatcher>;

function valuesOf(applied: Applied): Fields {
  return Object.fromEntries(Object.entries(applied ?? {}).map(([key, { value }]) => [key, value]));
}

/** The resources of a broker's export whose settings in force are not those on the broker. Yields after each. */
export function* policyDifferences(definitions: Definitions): Generator<void, Unsupported[]> {
  const { broker, queues, streams, exchanges } = definitions;
  // Turning the delivery limit off differs from not setting it.
  const policies = definitions.policies.map((one) =>
    one.definition['delivery-limit'] === null
      ? { ...one, definition: { ...one.definition, 'delivery-limit': Number.MAX_SAFE_INTEGER } }
      : one,
  );
  const found: Unsupported[] = [];
  if (broker === undefined) return found;
  const match = yield* compilePolicies(policies);
  const hasTies =
    new Set(policies.map(({ kind, priority }) => `${kind} ${priority}`)).size < policies.length;
  const matchLast = hasTies ? yield* compilePolicies(policies, 'last') : match;
  const resources = [
    ...queues.map((one) => ({ ...one, kind: queueKind({ ...one.implied, ...one.settings }) })),
    ...streams.map((one) => ({ ...one, kind: 'streams' as const })),
    ...exchanges.map((one) => ({ ...one, kind: 'exchanges' as const })),
  ];
  for (const resource of resources) {
    const { path, name, kind } = resource;
    const applied = valuesOf(match(kind, name));
    const tie = hasTies && compareFields(applied, valuesOf(matchLast(kind, name)));
    if (tie)
      found.push({
        path,
        reason: `policies of the same priority disagree on its ${tie.field}; Varve takes the first by name, and the broker may take another`,
      });
    if (broker.name === 'rabbitmq')
      for (const reason of rabbitDifferences(resource, applied, broker))
        found.push({ path, reason });
    yield;
  }
  return found;
}

const RABBITMQ_4_DELIVERY_LIMIT = 20;

function rabbitDifferences(
  {
    kind,
    settings,
    isUnlimited,
  }: { readonly kind: string; readonly settings: object; readonly isUnlimited?: boolean },
  policy: Fields,
  { major = 0 }: Broker,
): readonly string[] {
  const own: Fields = { ...settings };
  const isQuorum = kind.includes('quorum');
  const overridden = Object.keys(policy).filter((key) =>
    kind === 'streams'
      ? Number(own[key]) < Number(policy[key])
      : isQuorum && key === 'overflow' && (own[key] ?? policy[key]) !== policy[key],
  );
  const reasons = overridden.map(
    (key) => `its own ${key} applies, whereas RabbitMQ takes that of its policy`,
  );
  if (isQuorum && (own['overflow'] ?? policy['overflow']) === 'reject-publish-dlx')
    reasons.push('reject-publish-dlx applies, whereas a quorum queue of RabbitMQ uses drop-head');
  if (
    isQuorum &&
    major >= 4 &&
    !isUnlimited &&
    (own['delivery_limit'] ?? policy['delivery_limit']) === undefined
  )
    reasons.push(
      `it has no delivery limit, whereas the default of RabbitMQ 4 is ${RABBITMQ_4_DELIVERY_LIMIT}; set delivery-limit in its policy`,
    );
  return reasons;
}
