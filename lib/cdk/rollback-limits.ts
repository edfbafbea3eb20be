/** Keeps a rollback from tightening a setting that removes messages, because nobody chose to remove them (SPEC CDK3). */

import type { ImportResult } from '../client/connect.ts';
import { parseDuration } from '../core/log/duration.ts';
import {
  compilePolicies,
  type PolicyMatcher,
  parsePolicy,
  queueKind,
  type ResourceKind,
  settingName,
} from '../core/policies/policy.ts';
import { asFields } from '../wire/fields.ts';
import {
  type Changes,
  type Fields,
  finish,
  nameOf,
  partitionsIn,
  type Sections,
} from './definitions.ts';

/** Receives each entry of which the rollback leaves these settings as they are. */
export type KeptReporter = (kept: { section: string; name: unknown; fields: string[] }) => void;

/** For each setting that removes messages, a rank that is higher for a value that keeps more. */
const RANKS: Readonly<Record<string, (value: unknown) => number>> = {
  max_age: amountOf,
  max_length: amountOf,
  max_length_bytes: amountOf,
  message_ttl: amountOf,
  expires: amountOf,
  delivery_limit: amountOf,
  inactive_after: amountOf,
  overflow: (value) => Number((value ?? 'drop-head') !== 'drop-head'),
  limits_apply_to: (value) => Number(value === 'waiting'),
  allow_drop_past_committed: (value) => Number(value !== true),
  retain_retries: (value) => Number(value === true),
};

const POLICY_SECTIONS: readonly string[] = ['policies', 'operator_policies'];

export function withoutTightening(
  changes: Changes,
  stage: Sections,
  report: KeptReporter,
): Changes {
  const policies = new PolicyRollback(stage, report);
  const sections = Object.entries(changes).map(([section, positions]) => {
    const existing = new Map(stage[section]?.map((entry) => [nameOf(entry), entry]));
    const restore = (entry: Fields): Fields | Fields[] => {
      if (POLICY_SECTIONS.includes(section)) return policies.restore(section, entry);
      const live = existing.get(nameOf(entry));
      const fields = live ? tightenedFields(live, entry) : [];
      if (fields.length > 0) report({ section, name: entry['name'], fields });
      return withValuesOf(live ?? {}, fields, entry);
    };
    return [section, positions.map((entries) => entries.flatMap(restore))];
  });
  return Object.fromEntries(sections);
}

/** For a broker's export, whose entries only a dry run translates. Any change of a policy may tighten its resources. */
export function mayTighten({ changes }: ImportResult, report: KeptReporter): boolean {
  const tightening = changes.flatMap(({ section, name, before, after }) => {
    if (POLICY_SECTIONS.includes(section)) return { section, name, fields: ['definition'] };
    const fields = before ? tightenedFields(before, after) : [];
    return fields.length > 0 ? { section, name, fields } : [];
  });
  for (const kept of tightening) report(kept);
  return tightening.length > 0;
}

/** Restores policies one by one, because each can change which of the others applies to a resource. */
class PolicyRollback {
  readonly #resources: readonly (readonly [ResourceKind, string])[];
  readonly #report: KeptReporter;
  #policies: Sections;

  constructor(stage: Sections, report: KeptReporter) {
    const { streams = [], super_streams: superStreams = [], queues = [] } = stage;
    const names = [...streams.map(({ name }) => `${name}`), ...superStreams.flatMap(partitionsIn)];
    this.#resources = [
      ...names.map((name) => ['streams', name] as const),
      ...queues.map((queue) => [queueKind(queue), `${queue['name']}`] as const),
    ];
    this.#report = report;
    this.#policies = stage;
  }

  /** Empty if the policy stays as it is. */
  restore(section: string, entry: Fields): Fields[] {
    const { name } = entry;
    const all = this.#policies[section] ?? [];
    const live = all.find((one) => one['name'] === name);
    const kept = live ? tightenedFields(definitionOf(live), definitionOf(entry)) : [];
    const definition = withValuesOf(definitionOf(live ?? {}), kept, definitionOf(entry));
    const restored = kept.length > 0 ? { ...entry, definition } : entry;
    const next = { ...this.#policies, [section]: [...all.filter((one) => one !== live), restored] };
    const spread = this.#tightenedBy(next);
    const fields = [...new Set([...kept, ...spread])];
    if (fields.length > 0) this.#report({ section, name, fields });
    if (spread.length > 0) return [];
    this.#policies = next;
    return [restored];
  }

  /** Another pattern, kind or priority can give a limit to further resources. */
  #tightenedBy(next: Sections): string[] {
    const before = matcherOf(this.#policies);
    const after = matcherOf(next);
    return this.#resources.flatMap((resource) =>
      tightenedFields(valuesOf(before(...resource)), valuesOf(after(...resource))),
    );
  }
}

function matcherOf(sections: Sections): PolicyMatcher {
  const policies = POLICY_SECTIONS.flatMap((section) =>
    (sections[section] ?? []).map(({ name, ...fields }) =>
      parsePolicy(section === 'policies' ? 'policy' : 'operator', `${name}`, fields),
    ),
  );
  return finish(compilePolicies(policies));
}

function valuesOf(applied: ReturnType<PolicyMatcher> = {}): Fields {
  return Object.fromEntries(Object.entries(applied).map(([name, { value }]) => [name, value]));
}

function definitionOf({ definition = {} }: Fields): Fields {
  const entries = Object.entries(asFields(definition));
  return Object.fromEntries(entries.map(([key, value]) => [settingName(key), value]));
}

function tightenedFields(live: Fields, restored: Fields): string[] {
  return Object.entries(RANKS)
    .filter(([field, rank]) => rank(effective(restored, field)) < rank(effective(live, field)))
    .map(([field]) => field);
}

/** Stream order and a hold imply `retain_retries`. */
function effective(entry: Fields, field: string): unknown {
  const isImplied = entry['ordering'] === 'stream' || entry['on_failure'] === 'hold';
  return field === 'retain_retries' && isImplied ? true : entry[field];
}

function withValuesOf(live: Fields, fields: readonly string[], entry: Fields): Fields {
  const values = Object.entries({
    ...entry,
    ...Object.fromEntries(fields.map((field) => [field, effective(live, field)])),
  });
  return Object.fromEntries(values.filter(([, value]) => value !== undefined));
}

/** A count or a duration. A token of CloudFormation gives a number as text. */
function amountOf(value: unknown): number {
  if (value === undefined || value === null) return Number.POSITIVE_INFINITY;
  const parsed = parseDuration(String(value));
  return parsed.kind === 'ok' ? parsed.ms : Number(value);
}
