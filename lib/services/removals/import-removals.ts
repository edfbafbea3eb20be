/** What the changes of an import would remove (SPEC T33). */

import { ANYONE } from '../../core/access/permission.ts';
import { STREAM_FIELDS, type StreamSettings } from '../../core/log/settings.ts';
import type { AppliedPolicy } from '../../core/policies/applied-policy.ts';
import type { Definitions } from '../../core/policies/definitions.ts';
import { isSamePolicy, matchedSettings } from '../../core/policies/matched-settings.ts';
import { type PlannedStream, plannedPolicies } from '../../core/policies/planned-streams.ts';
import type { PolicyMatcher } from '../../core/policies/policy.ts';
import { QUEUE_FIELDS, streamSettingsOf } from '../../core/queues/queue-settings.ts';
import { type Fields, parseDeclared } from '../../core/values/field-table.ts';
import type { StreamEntry } from '../../ports/catalog.ts';
import type { Components } from '../components.ts';
import type { Inventory } from '../policies/import-plan.ts';
import type { DefinitionChange } from '../policies/import-step.ts';
import { matcherOf } from '../policies/match-policies.ts';
import { pacedMap } from '../shared/paced.ts';
import { estimateRemovals, type Removals } from './estimate-removals.ts';
import type { PlannedGroup } from './measure-stream.ts';
import { reachOf } from './plan-changes.ts';

interface PlannedImport {
  readonly existing: Inventory;
  readonly changes: readonly DefinitionChange[];
  /** They already have their new policies, which are slow to match. */
  readonly streams: readonly PlannedStream[];
}

/** The caller of an import administers, and so may know of every resource. */
export async function importRemovals(
  components: Components,
  definitions: Definitions,
  { existing, changes, streams }: PlannedImport,
): Promise<Removals> {
  const { clock } = components;
  const policies = { before: existing.policies, after: plannedPolicies(definitions, existing) };
  const isReached = await reachOf(components, policies);
  const match = await matcherOf(clock, policies.after);
  const matched = new Map(streams.map(({ name, settings }) => [name, settings.policy]));
  // What an unfinished rollout has yet to apply is no effect of this import.
  const rematch = (entry: StreamEntry): StreamSettings => {
    if (!isReached(entry.name)) return entry.settings;
    return entry.settings.queue
      ? matchedSettings(match, entry)
      : withApplied(entry.settings, matched.get(entry.name));
  };
  const updates = new Map<string, Fields>(
    changes.flatMap(({ section, name, before, after }) =>
      before ? [[`${section} ${name}`, after] as const] : [],
    ),
  );
  const groupsOf = groupPlanner(definitions, existing);
  const planned = await pacedMap(clock, existing.streams, (entry) => {
    const settings = rematch(entry);
    const fields = updates.get(updateKey(entry));
    const last = fields ? withOwnSettings({ ...entry, settings }, fields, match) : settings;
    return { entry, stages: [last, settings], groups: groupsOf(entry) };
  });
  return await estimateRemovals(components, ANYONE, planned);
}

function withApplied(settings: StreamSettings, policy: AppliedPolicy = {}): StreamSettings {
  return isSamePolicy(policy, settings.policy) ? settings : { ...settings, policy };
}

function updateKey({ name, settings, superStream }: StreamEntry): string {
  if (superStream) return `super_streams ${superStream}`;
  return `${settings.queue ? 'queues' : 'streams'} ${name}`;
}

/** Another kind of queue can get another policy. */
function withOwnSettings(
  { name, settings: { queue, policy } }: StreamEntry,
  fields: Fields,
  match: PolicyMatcher,
): StreamSettings {
  if (!queue) return { ...parseDeclared(STREAM_FIELDS, fields), ...(policy && { policy }) };
  const settings = streamSettingsOf({ ...queue, declared: parseDeclared(QUEUE_FIELDS, fields) });
  return matchedSettings(match, { name, settings });
}

function groupPlanner(
  definitions: Definitions,
  existing: Inventory,
): (entry: StreamEntry) => readonly PlannedGroup[] {
  const stored = new Map(existing.groups);
  const wanted = new Map(
    definitions.groups.map(({ source, name, settings }) => [
      JSON.stringify([source.kind, source.name, name]),
      settings,
    ]),
  );
  return ({ name: stream, superStream }) =>
    (stored.get(stream) ?? []).flatMap(({ name, settings: before }) => {
      const after =
        wanted.get(JSON.stringify(['stream', stream, name])) ??
        wanted.get(JSON.stringify(['super_stream', superStream, name]));
      return after ? { name, before, after } : [];
    });
}
