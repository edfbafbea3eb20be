/** Parses policies and selects the ones that apply to a resource (SPEC POL1, POL2, POL4, POL7). */
import { RE2JS } from 're2js';
import { DEAD_LETTER_FIELDS } from '../dead-letters/target.ts';
import { EXCHANGE_FIELDS } from '../exchanges/parse-exchange.ts';
import {
  customType,
  enumType,
  FieldError,
  type Fields,
  type FieldTable,
  integerType,
  invalidSetting,
  isFields,
  parseFields,
  textType,
} from '../log/field-table.ts';
import { STREAM_FIELDS } from '../log/settings.ts';
import { QUEUE_FIELDS } from '../queues/queue-settings.ts';
import { type AppliedPolicy, overrides } from './applied-policy.ts';
import { PATTERN_COST_MAX, patternCost } from './pattern-cost.ts';

export type PolicyKind = 'policy' | 'operator';
export type ResourceKind = 'streams' | 'standard_queues' | 'priority_queues' | 'exchanges';

/** Stored as JSON under these field names. */
export interface Policy {
  readonly kind: PolicyKind;
  readonly name: string;
  readonly pattern: string;
  readonly apply_to: ResourceKind | 'queues' | 'all';
  readonly priority: number;
  /** As the user wrote it. */
  readonly definition: Fields;
}

const {
  max_length,
  max_length_bytes,
  message_ttl,
  expires,
  overflow,
  delivery_limit,
  consumer_timeout,
  backoff,
  lease,
} = QUEUE_FIELDS;
const { max_age, segment_max_bytes, segment_max_age } = STREAM_FIELDS;
const OPERATOR_KEYS = { max_length, max_length_bytes, message_ttl, expires };
const QUEUE_KEYS = {
  ...OPERATOR_KEYS,
  overflow,
  delivery_limit,
  consumer_timeout,
  backoff,
  lease,
  ...DEAD_LETTER_FIELDS,
};
const KEYS_BY_RESOURCE: Record<ResourceKind, FieldTable> = {
  streams: { max_length, max_length_bytes, max_age, segment_max_bytes, segment_max_age },
  standard_queues: QUEUE_KEYS,
  priority_queues: QUEUE_KEYS,
  exchanges: {
    alternate_exchange: EXCHANGE_FIELDS.alternate_exchange,
    delayed_message: EXCHANGE_FIELDS.delayed,
  },
};
export const POLICY_KEYS: Record<PolicyKind, FieldTable> = {
  policy: Object.assign({}, ...Object.values(KEYS_BY_RESOURCE)),
  operator: OPERATOR_KEYS,
};

export const POLICY_FIELDS = {
  pattern: {
    type: textType({ min: 0, max: 255 }),
    description: 'A regular expression in RE2 syntax, searched for in each resource name.',
  },
  definition: {
    type: customType((input) => input),
    description: 'The settings to apply. Keys can have hyphens or underscores.',
  },
  apply_to: {
    type: enumType(['all', 'queues', 'streams', 'exchanges', 'standard_queues', 'priority_queues']),
    default: 'all',
    description: 'The kinds of resources to match.',
  },
  priority: {
    type: integerType({ min: -128, max: 127 }),
    default: 0,
    description:
      'Of the matching policies, only the one with the highest priority applies; on a tie, the first by name.',
  },
} satisfies FieldTable;

/** Matching is linear in the name, times the size of the compiled pattern. */
const PROGRAM_SIZE_MAX = 2_000;

/** Throws {@link FieldError}. */
export function parsePolicy(kind: PolicyKind, name: string, fields: Fields): Policy {
  const { pattern, definition, ...rest } = parseFields(POLICY_FIELDS, withUnderscores(fields, ''));
  if (pattern === null)
    throw new FieldError(
      'invalid_request',
      'pattern',
      'pattern is required; use ".*" to match every name',
    );
  if (!isFields(definition))
    throw new FieldError(
      'invalid_request',
      'definition',
      'definition must be an object of settings, such as {"max-length": 1000}',
    );
  const error = patternError(pattern);
  if (error !== undefined) throw invalidSetting('pattern', error);
  const policy = { kind, name, pattern, definition, ...rest };
  policyValues(policy);
  return policy;
}

export function patternError(pattern: string): string | undefined {
  if (patternCost(pattern) > PATTERN_COST_MAX)
    return 'is too complex; use smaller repetition counts, and with (?i) fewer ranges beyond ASCII';
  try {
    return RE2JS.compile(pattern).programSize() > PROGRAM_SIZE_MAX
      ? 'is too complex; use smaller repetition counts'
      : undefined;
  } catch (error) {
    return `${Object(error).message}; use RE2 syntax, which has no lookaround or backreferences`;
  }
}

export function settingName(key: string): string {
  return key.replaceAll('-', '_');
}

function withUnderscores(fields: Fields, prefix: string): Fields {
  for (const key of Object.keys(fields)) {
    const twin = key.includes('-') && Object.hasOwn(fields, settingName(key));
    if (twin)
      throw invalidSetting(
        prefix + key.slice(0, 64),
        'is also given with underscores; remove one spelling',
      );
  }
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [settingName(key), value]),
  );
}

/** The parsed definition, by setting name. Errors name a key as it was written. */
export function policyValues({ kind, definition }: Policy): Fields {
  const table = POLICY_KEYS[kind];
  const entries = Object.entries(definition).map(([key, value]) => {
    const path = `definition.${key.slice(0, 64)}`;
    const field = Object.hasOwn(table, settingName(key)) && table[settingName(key)];
    if (!field)
      throw invalidSetting(
        path,
        `unknown key; valid keys are ${Object.keys(table).join(', ').replaceAll('_', '-')}`,
      );
    return [key, value === null ? undefined : field.type.parse(value, path)] as const;
  });
  return withUnderscores(Object.fromEntries(entries), 'definition.');
}

export type PolicyMatcher = (resource: ResourceKind, name: string) => AppliedPolicy | undefined;

/** Yields after each pattern. Applies no limit, because stored policies can predate it. */
export function* compilePolicies(policies: readonly Policy[]): Generator<void, PolicyMatcher> {
  const ranked: (Policy & { readonly regex: RE2JS; readonly values: Fields })[] = [];
  for (const policy of policies) {
    ranked.push({ ...policy, regex: RE2JS.compile(policy.pattern), values: policyValues(policy) });
    yield;
  }
  ranked.sort((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1));
  return (resource, name) => {
    const matches = ({ apply_to, regex }: (typeof ranked)[number]) =>
      (apply_to === 'all' || resource.endsWith(apply_to)) && regex.matcher(name).find();
    const winners = ['policy', 'operator'].flatMap(
      (kind) => ranked.find((one) => one.kind === kind && matches(one)) ?? [],
    );
    const applied: Record<string, AppliedPolicy[string]> = {};
    for (const key of Object.keys(KEYS_BY_RESOURCE[resource])) {
      for (const {
        kind,
        name: source,
        values: { [key]: value },
      } of winners) {
        if (value !== undefined && overrides(value, applied[key]?.value))
          applied[key] = { value, source: `${kind}:${source}` };
      }
    }
    return Object.keys(applied).length === 0 ? undefined : applied;
  };
}
