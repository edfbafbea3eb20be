/** Finds the input that an import would ignore or misread. What is stored already passes (SPEC IN31). */

import { withinEntry } from '../log/setting-warnings.ts';
import type { Definitions, DefinitionsDocument } from '../policies/definitions.ts';
import { loweredLimits } from '../policies/lowered-limits.ts';
import { plannedPolicies } from '../policies/planned-streams.ts';
import {
  matcherFor,
  neverApplies,
  type Policy,
  queueKind,
  type RankedPolicy,
  rankPolicies,
} from '../policies/policy.ts';
import {
  declaredResources,
  exchangeResources,
  policyTies,
  streamResources,
} from '../policies/shadowed-policies.ts';
import { changedPolicies } from '../removals/policy-change.ts';
import { partitionName } from '../super-streams/super-stream.ts';
import type { Fields } from '../values/field-table.ts';
import type { Deployed } from './definition-warnings.ts';
import { misreadSettings } from './entry-warnings.ts';
import type { Misreading } from './warning.ts';
import { changeFinder, filterWarnings, writtenEntries } from './written-entries.ts';

/** A broker's export is read as the broker reads it. Yields after each entry. */
export function* misreadDefinitions(
  document: DefinitionsDocument,
  definitions: Definitions,
  deployed: Deployed,
): Generator<void, Misreading[]> {
  if (definitions.broker) return [];
  const after = plannedPolicies(definitions, deployed);
  const ranked = yield* rankPolicies(after);
  const changed = changedPolicies({ before: deployed.policies, after }).filter((one) =>
    after.includes(one),
  );
  const resources = [
    ...streamResources(deployed.streams),
    ...exchangeResources(deployed.exchanges),
    ...declaredResources(definitions),
  ];
  return [
    ...(yield* misreadEntries(document, deployed)),
    ...changed.flatMap(unusablePolicy),
    ...(changed.length > 0 ? yield* policyTies(ranked, changed, resources) : []),
    ...(yield* loweredEntries(definitions, deployed, ranked)),
  ];
}

function* misreadEntries(
  document: DefinitionsDocument,
  { changes }: Deployed,
): Generator<void, Misreading[]> {
  const changeOf = changeFinder(changes);
  const found: Misreading[] = [];
  for (const entry of writtenEntries(document)) {
    const { push, ...settings } = entry.written;
    const [own, target] = [changeOf(entry), changeOf(entry, 'push')];
    const hasNewFilter = own && entry.section === 'groups' && !hasSameFilter(own.before, own.after);
    const misread = [
      ...(own ? misreadSettings(settings, own) : []),
      ...(target ? misreadSettings({ push }, { before: { push: target.before } }) : []),
      ...(hasNewFilter ? filterWarnings(settings) : []),
    ];
    found.push(...misread.map((one) => withinEntry(one, entry)));
    yield;
  }
  return found;
}

function hasSameFilter(before?: Fields | null, after?: Fields): boolean {
  if (!before) return false;
  return ['filter', 'match'].every(
    (name) => JSON.stringify(before[name]) === JSON.stringify(after?.[name]),
  );
}

function unusablePolicy(policy: Policy): Misreading[] {
  const found = neverApplies(policy);
  const section = policy.kind === 'policy' ? 'policies' : 'operator_policies';
  return found ? [{ ...found, field: `${section}.${policy.name}.${found.field}` }] : [];
}

/** A super stream stands for its first partition. */
function* loweredEntries(
  { streams, superStreams, queues }: Definitions,
  deployed: Deployed,
  ranked: readonly RankedPolicy[],
): Generator<void, Misreading[]> {
  if (ranked.length === 0) return [];
  const match = matcherFor(ranked);
  const stored = new Map(deployed.streams.map(({ name, settings }) => [name, settings]));
  const declarations = [
    ...streams.map((entry) => ({ ...entry, entry, kind: 'streams' as const })),
    ...superStreams.map((entry) => ({
      name: partitionName(entry.name, 0),
      settings: entry.settings.settings,
      entry,
      kind: 'streams' as const,
    })),
    ...queues.map((entry) => ({ ...entry, entry, kind: queueKind(entry.settings) })),
  ];
  const found: Misreading[] = [];
  for (const { name, settings, entry, kind } of declarations) {
    const before = stored.get(name);
    const lowered = loweredLimits(settings, match(kind, name), before?.queue?.declared ?? before);
    found.push(...lowered.map((one) => withinEntry(one, entry)));
    yield;
  }
  return found;
}
