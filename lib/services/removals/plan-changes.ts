/** The settings that an update of a resource, or a change of the policies, would lead to. Writes nothing (SPEC T33). */
import type { GroupName, GroupSettings } from '../../core/groups/group.ts';
import { isHiddenStream, type StreamName } from '../../core/log/ids.ts';
import { applyChange } from '../../core/log/settings.ts';
import { matchedSettings } from '../../core/policies/matched-settings.ts';
import { compilePattern } from '../../core/policies/pattern.ts';
import type { Policy } from '../../core/policies/policy.ts';
import { isQueueId } from '../../core/queues/queue.ts';
import { streamSettingsOf } from '../../core/queues/queue-settings.ts';
import { changedPolicies, mayTightenStreams } from '../../core/removals/policy-change.ts';
import type { Change } from '../../core/removals/removal.ts';
import { partitionsOf, type SuperStreamName } from '../../core/super-streams/super-stream.ts';
import type { Fields } from '../../core/values/field-table.ts';
import type { StreamEntry } from '../../ports/catalog.ts';
import type { Components } from '../components.ts';
import { groupNotFound } from '../groups/load-group.ts';
import type { ListedStream } from '../policies/check-shadows.ts';
import { listAll } from '../policies/export-definitions.ts';
import { loadMatcher, matcherOf } from '../policies/match-policies.ts';
import { inWaves } from '../shared/in-waves.ts';
import { queueNotFound, streamNotFound, wrongKind } from '../shared/log-error.ts';
import { pacedMap } from '../shared/paced.ts';
import type { SettingsChange } from '../streams/change-stream.ts';
import { loadSuperStream } from '../super-streams/super-streams.ts';
import type { PlannedChange } from './estimate-removals.ts';

export async function loadStreamEntry(
  { catalog }: Components,
  name: StreamName,
): Promise<StreamEntry> {
  const entry = await catalog.load(name);
  if (entry === undefined) throw streamNotFound(name);
  if (entry.settings.queue) throw wrongKind(name, 'queue', 'stream_not_found');
  return entry;
}

export async function loadPartitionEntries(
  components: Components,
  name: SuperStreamName,
): Promise<readonly StreamEntry[]> {
  const { superStreamId, layout } = await loadSuperStream(components, name);
  return await inWaves(partitionsOf(name, superStreamId, layout), (partition) =>
    loadStreamEntry(components, partition.name),
  );
}

export function planStreamChange(entry: StreamEntry, change: SettingsChange): PlannedChange {
  const after = applyChange(entry.settings, change);
  change.check?.(entry.settings, after);
  return { entry, stages: [after] };
}

export async function planQueueChange(
  components: Components,
  name: StreamName,
  change: (declared: Fields) => Fields,
): Promise<PlannedChange> {
  const entry = await components.catalog.load(name);
  const queue = entry?.settings.queue;
  if (entry === undefined || queue?.is_deleted) throw queueNotFound(name);
  if (queue === undefined) throw wrongKind(name, 'stream', 'queue_not_found');
  const settings = streamSettingsOf({ ...queue, declared: change(queue.declared) });
  // Another kind of queue can get another policy.
  return { entry, stages: [matchedSettings(await loadMatcher(components), { name, settings })] };
}

/** `entries` has the stream, or each partition. */
export function planGroupChange(
  { groups }: Components,
  entries: readonly StreamEntry[],
  { name, change }: { readonly name: GroupName; change(before: GroupSettings): GroupSettings },
): Promise<readonly PlannedChange[]> {
  return inWaves(entries, async (entry) => {
    const before = (await groups.load(entry.streamId, name))?.entry.settings;
    if (before === undefined) throw groupNotFound({ stream: entry.name, group: name });
    return { entry, stages: [entry.settings], groups: [{ name, before, after: change(before) }] };
  });
}

export interface PlannedPolicies {
  readonly before: readonly Policy[];
  readonly after: readonly Policy[];
  readonly changes: readonly PlannedChange[];
  /** Every stream and queue, with settings only where the plan needed them. Absent if no policy changes. */
  readonly listed?: readonly ListedStream[];
}

export async function planPolicyChange(
  components: Components,
  change: (before: readonly Policy[]) => readonly Policy[],
): Promise<PlannedPolicies> {
  const { policies: before } = await components.policies.load();
  const after = change(before);
  const policies = { before, after };
  if (changedPolicies(policies).length === 0) return { before, after, changes: [] };
  const isReached = await reachOf(components, policies);
  const needsStreams = mayTightenStreams(policies);
  const listed = new Map<StreamName, ListedStream>();
  const isNeeded = ({ name, streamId }: ListedStream): boolean => {
    listed.set(name, { name, streamId });
    return (needsStreams || isQueueId(streamId)) && !isHiddenStream(name) && isReached(name);
  };
  const entries = await listAll((query) => components.catalog.list({ ...query, isNeeded }));
  const match = await matcherOf(components.clock, after);
  const planned = await pacedMap(components.clock, entries, (entry) =>
    isNeeded(entry) && !entry.settings.queue?.is_deleted
      ? { entry, stages: [matchedSettings(match, entry)] }
      : [],
  );
  for (const entry of entries) listed.set(entry.name, entry);
  return { before, after, changes: planned.flat(), listed: [...listed.values()] };
}

/** Tells whether a changed policy matches a name, which is much faster than matching all policies. */
export async function reachOf(
  { clock }: Components,
  policies: Change<readonly Policy[]>,
): Promise<(name: string) => boolean> {
  const sources = new Set(changedPolicies(policies).map(({ pattern }) => pattern));
  const patterns = await pacedMap(clock, [...sources], (source) => compilePattern(source));
  return (name) => patterns.some(({ test }) => test(name));
}
