/** Keeps a rollback from tightening a setting that removes messages, because nobody chose to remove them (SPEC CDK3). */

import type { Client, Group, ImportResult, Queue } from '../../client/connect.ts';
import { GROUP_FIELDS } from '../../core/groups/parse-group.ts';
import { STREAM_FIELDS } from '../../core/log/settings.ts';
import { type RemovingTable, tightenedFields } from '../../core/log/tightening.ts';
import { finish } from '../../core/policies/plain-document.ts';
import {
  compilePolicies,
  type PolicyMatcher,
  parsePolicy,
  queueKind,
  type ResourceKind,
  settingName,
} from '../../core/policies/policy.ts';
import { QUEUE_FIELDS } from '../../core/queues/queue-settings.ts';
import { asFields } from '../../wire/fields.ts';
import { changedFields } from './changed-definitions.ts';
import {
  type Changes,
  type Fields,
  nameOf,
  POLICY_SECTIONS,
  partitionsIn,
  type Sections,
} from './definitions.ts';
import type { KeptEntry } from './rollback-command.ts';

export type KeptReporter = (kept: KeptEntry) => void;

const SETTINGS_BY_SECTION: Readonly<Record<string, RemovingTable>> = {
  streams: STREAM_FIELDS,
  super_streams: STREAM_FIELDS,
  queues: QUEUE_FIELDS,
  groups: GROUP_FIELDS,
  policies: { ...STREAM_FIELDS, ...QUEUE_FIELDS },
};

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
      if (live === undefined) return entry;
      const fields = tightenedIn(section, live, entry);
      if (section === 'queues') fields.push(...policies.overriddenBy(live, entry));
      if (fields.length > 0) report({ section, entry, fields: [...new Set(fields)] });
      return withValuesOf(live, fields, entry);
    };
    return [section, positions.map((entries) => entries.flatMap(restore))];
  });
  return Object.fromEntries(sections);
}

/**
 * A push target suspends `expires` and `inactive_after`. Before a rollback deletes the target of a new source in which
 * messages wait, this removes that limit, and returns it. The result also has `push` if the target must stay,
 * because a policy sets `expires`.
 */
export async function protectBacklog(
  source: Group | Queue,
  delayed: Client['delayed'],
): Promise<Fields> {
  const described = await source.describe();
  if ('lag' in described) {
    const { ready, deferred, inflight, lag, settings } = described;
    const waiting = ready + deferred + inflight + lag.messages;
    const limit = settings?.['inactive_after'];
    if (waiting === 0 || !limit) return {};
    const change: Record<string, unknown> = { inactive_after: null };
    await source.update(change);
    return { inactive_after: limit };
  }
  if (!canExpire(described)) return {};
  if (described.depth === 0) {
    const { count, complete } = await delayed.look({ queue: described.name });
    if (count === 0 && complete) return {};
  }
  const change: Record<string, unknown> = { expires: null };
  const updated = await source.update(change);
  return { expires: described.settings['expires'], ...(canExpire(updated) && { push: null }) };
}

function canExpire(queue: object): boolean {
  const { expires } = asFields(asFields(queue)['effective_settings']);
  return Boolean(asFields(expires)['value']);
}

/**
 * For a broker's export, whose entries only a dry run translates. Any change of a policy may tighten its resources.
 * If one entry may tighten, none is restored, so this reports all that differ.
 */
export function mayTighten({ changes }: ImportResult, report: KeptReporter): boolean {
  const isTightening = changes.some(
    ({ section, before, after }) =>
      POLICY_SECTIONS.includes(section) ||
      (before && tightenedIn(section, before, after).length > 0),
  );
  for (const { section, name, before, after } of isTightening ? changes : []) {
    const entry = { ...after, name };
    if (POLICY_SECTIONS.includes(section)) report({ section, entry, fields: ['definition'] });
    else if (before && section in SETTINGS_BY_SECTION)
      report({ section, entry, fields: changedFields({ before, after }) });
  }
  return isTightening;
}

/** Restores policies one by one, because each can change which of the others applies to a resource. */
class PolicyRollback {
  readonly #resources: readonly (readonly [ResourceKind, string])[];
  readonly #report: KeptReporter;
  readonly #liveMatcher: PolicyMatcher;
  #policies: Sections;

  constructor(stage: Sections, report: KeptReporter) {
    const { streams = [], super_streams: superStreams = [], queues = [] } = stage;
    const names = [...streams.map(({ name }) => `${name}`), ...superStreams.flatMap(partitionsIn)];
    this.#resources = [
      ...names.map((name) => ['streams', name] as const),
      ...queues.map((queue) => [queueKind(queue), `${queue['name']}`] as const),
    ];
    this.#report = report;
    this.#liveMatcher = matcherOf(stage);
    this.#policies = stage;
  }

  /** Empty if the policy stays as it is. */
  restore(section: string, entry: Fields): Fields[] {
    const { name } = entry;
    const all = this.#policies[section] ?? [];
    const live = all.find((one) => one['name'] === name);
    const kept = live ? tightenedIn('policies', definitionOf(live), definitionOf(entry)) : [];
    const definition = withValuesOf(definitionOf(live ?? {}), kept, definitionOf(entry));
    const restored = kept.length > 0 ? { ...entry, definition } : entry;
    const next = { ...this.#policies, [section]: [...all.filter((one) => one !== live), restored] };
    const spread = this.#tightenedBy(next);
    const fields = [...new Set([...kept, ...spread])];
    if (fields.length > 0) this.#report({ section, entry, fields });
    if (spread.length > 0) return [];
    this.#policies = next;
    return [restored];
  }

  /** The settings by which a restored queue would override its policy, or get a stricter one. */
  overriddenBy(live: Fields, restored: Fields): string[] {
    const policyOf = (queue: Fields): Fields =>
      valuesOf(this.#liveMatcher(queueKind(queue), `${queue['name']}`));
    const policy = policyOf(live);
    const overriding = tightenedIn('queues', { ...policy, ...live }, restored).filter(
      (field) => restored[field] !== undefined,
    );
    const isStricter = tightenedIn('policies', policy, policyOf(restored)).length > 0;
    return isStricter ? [...overriding, 'count_deliveries'] : overriding;
  }

  /** Another pattern, kind or priority can give a limit to further resources. */
  #tightenedBy(next: Sections): string[] {
    const before = matcherOf(this.#policies);
    const after = matcherOf(next);
    return this.#resources.flatMap((resource) =>
      tightenedIn('policies', valuesOf(before(...resource)), valuesOf(after(...resource))),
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

export function definitionOf({ definition = {} }: Fields): Fields {
  const entries = Object.entries(asFields(definition));
  return Object.fromEntries(entries.map(([key, value]) => [settingName(key), value]));
}

export function tightenedIn(section: string, live: Fields, restored: Fields): string[] {
  return tightenedFields(SETTINGS_BY_SECTION[section] ?? {}, { from: live, to: restored });
}

function withValuesOf(live: Fields, fields: readonly string[], entry: Fields): Fields {
  const values = Object.entries({
    ...entry,
    ...Object.fromEntries(fields.map((field) => [field, live[field]])),
  });
  return Object.fromEntries(values.filter(([, value]) => value !== undefined));
}
