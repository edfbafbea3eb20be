/** Reduces a deployment to what it changes in the definitions, so that changes made through the API stay (SPEC CDK3). */

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { brokerOf } from '../../core/policies/broker-definitions.ts';
import { finish, plainDocument } from '../../core/policies/plain-document.ts';
import { PUSH_FIELDS } from '../../core/push/parse-target.ts';
import { parseDuration } from '../../core/values/duration.ts';
import { asFields, isFields } from '../../wire/fields.ts';
import { type Changes, type Fields, nameOf, partitionsIn, type Sections } from './definitions.ts';
import { withReturningEntries } from './returning-entries.ts';

/** The groups and queues for which the construct and not the user wrote part of the document. */
export interface Derived {
  /** The target's timeout follows its function's. */
  readonly timeouts?: readonly Fields[];
  /** The entry is here for its target. The stage's own stack applies its settings. */
  readonly movedTargets?: readonly Fields[];
}

export interface Deployment {
  readonly from: Sections;
  readonly to: Sections;
  readonly derived: Derived;
  readonly isRollback: boolean;
}

/** An entry as it was declared, as it is declared now, and as the stage exports it. */
interface Versions {
  readonly before: Fields;
  readonly after: Fields;
  readonly live: Fields | undefined;
}

interface PartitionGroup {
  readonly stream: string;
  readonly live: Fields | undefined;
}

/** Their entries are changed field by field. */
const MERGED_SECTIONS = ['streams', 'queues', 'groups'];
const PUSHED_SECTIONS = ['queues', 'groups'];
const SECRET_BYTES = 32;

/** Calls `exportLive` only if a declared entry has changed, or may need one that is not applied. */
export async function changesOf(
  deployment: Deployment,
  exportLive: () => Promise<Sections>,
): Promise<Changes> {
  const declared = Object.entries(deployment.to).map(([section, entries]) => {
    const earlier = byIdentity(section, deployment.from);
    const pairs = entries.map((after) => ({
      before: earlier.get(identityOf(section, after)) ?? assumedBefore(section, after, deployment),
      after,
    }));
    return { section, pairs };
  });
  const allPairs = declared.flatMap(({ pairs }) => pairs);
  if (allPairs.every(({ before, after }) => isDeepStrictEqual(before, after))) return {};
  // The entries of a broker's export are translated together, into other fields.
  if (allPairs.every(({ before }) => !before) || isBrokerExport(deployment.to))
    return Object.fromEntries(
      declared.map(({ section, pairs }) => [section, pairs.map(({ after }) => [after])]),
    );
  const stage = await exportLive();
  const changes = declared.map(({ section, pairs }) => {
    const existing = byIdentity(section, stage);
    const entries = pairs.map(({ before, after }) => {
      const live = existing.get(identityOf(section, after));
      if (!before) return [after];
      const entry = changedEntry(section, { before, after, live }, deployment);
      if (entry === undefined) return [];
      const partitions = live ? [] : partitionGroups(after, stage);
      return partitions.some((partition) => partition.live)
        ? changedPartitions({ before, after }, partitions, deployment)
        : [entry];
    });
    return [section, entries] as const;
  });
  return withReturningEntries(Object.fromEntries(changes), deployment.to, stage);
}

/** Removing an entry deletes only its target or schedule, so a rollback has nothing else to bring back. */
function assumedBefore(
  section: string,
  entry: Fields,
  { derived, isRollback }: Deployment,
): Fields | undefined {
  const isApplied = isRollback
    ? section !== 'schedules'
    : PUSHED_SECTIONS.includes(section) && isListed(entry, derived.movedTargets);
  return isApplied ? settingsOf(entry) : undefined;
}

function changedEntry(
  section: string,
  versions: Versions,
  deployment: Deployment,
): Fields | undefined {
  const { before, after, live } = versions;
  const push = changedTarget(versions, deployment);
  const settings = { before: settingsOf(before), after: settingsOf(after) };
  if (push === undefined && changedFields(settings).length === 0) return undefined;
  if (!live || !MERGED_SECTIONS.includes(section)) return after;
  return { ...merged({ ...settings, live: settingsOf(live) }), push };
}

/** `undefined` leaves the target alone. */
function changedTarget(entry: Versions, { derived, isRollback }: Deployment): unknown {
  const before = entry.before['push'];
  const after = entry.after['push'] ?? undefined;
  const live = entry.live?.['push'];
  if (!isFields(before)) return isRollback && live ? undefined : after;
  if (!isFields(after)) return after;
  const isOwn = isFields(live) && destinationOf(live) === destinationOf(before);
  const keepsTimeout =
    isListed(entry.after, derived.timeouts) &&
    !(isOwn && isDeepStrictEqual(timeoutOf(live), timeoutOf(before)));
  const versions = {
    before,
    after: keepsTimeout ? { ...after, timeout: before['timeout'] } : after,
  };
  if (changedFields(versions).length === 0) return undefined;
  // The import keeps a pause by itself, except that of a 410 from the previous URL.
  return isOwn ? merged({ ...versions, live: { ...live, paused: undefined } }) : after;
}

export function changedFields({ before, after }: Omit<Versions, 'live'>): string[] {
  return Object.keys({ ...before, ...after }).filter(
    (field) => !isDeepStrictEqual(before[field] ?? null, after[field] ?? null),
  );
}

/** A field that is no longer declared becomes `undefined`, which resets it. */
function merged(versions: Versions): Fields {
  const changed = changedFields(versions).map((field) => [field, versions.after[field]]);
  return { ...versions.live, ...Object.fromEntries(changed) };
}

/** Empty unless the entry is the group of a super stream. An export lists these instead if their settings differ. */
function partitionGroups(
  { super_stream: name, name: group }: Fields,
  stage: Sections,
): PartitionGroup[] {
  const superStream = stage['super_streams']?.find((one) => one['name'] === name);
  if (superStream === undefined) return [];
  const groups = stage['groups']?.filter((one) => one['name'] === group) ?? [];
  const byStream = new Map(groups.map((one) => [one['stream'], one]));
  return partitionsIn(superStream).map((stream) => ({ stream, live: byStream.get(stream) }));
}

function changedPartitions(
  declared: Omit<Versions, 'live'>,
  partitions: readonly PartitionGroup[],
  deployment: Deployment,
): Fields[] {
  // The import would generate another signing key for each partition.
  const hasKey = partitions.some(({ live }) => asFields(live?.['push'])['url']);
  const secrets = [`whsec_${randomBytes(SECRET_BYTES).toString('base64')}`];
  return partitions.flatMap(({ stream, live }) => {
    const entry = changedEntry('groups', { ...declared, live }, deployment);
    if (entry === undefined) return [];
    const target = asFields(entry['push']);
    const needsKey = target['url'] && !target['secrets'] && !hasKey;
    const push = needsKey ? { ...target, secrets } : entry['push'];
    return { ...entry, super_stream: undefined, stream, push };
  });
}

export function isBrokerExport(sections: Sections): boolean {
  return finish(brokerOf(plainDocument(sections))) !== undefined;
}

function byIdentity(section: string, sections: Sections): ReadonlyMap<string, Fields> {
  return new Map(sections[section]?.map((entry) => [identityOf(section, entry), entry]));
}

/** A binding has no name and no settings. */
function identityOf(section: string, entry: Fields): string {
  if (section !== 'bindings') return nameOf(entry);
  return JSON.stringify(entry, (_, value) =>
    isFields(value) ? Object.fromEntries(Object.entries(value).toSorted()) : value,
  );
}

function isListed(entry: Fields, list: readonly Fields[] = []): boolean {
  return list.some((one) => nameOf(one) === nameOf(entry));
}

function settingsOf({ push: _, ...settings }: Fields): Fields {
  return settings;
}

function timeoutOf({ timeout }: Fields): unknown {
  const duration = timeout ?? PUSH_FIELDS.timeout.default;
  const parsed = parseDuration(typeof duration === 'number' ? duration : String(duration));
  return parsed.kind === 'reject' ? duration : parsed.ms;
}

/** In the spelling that the API returns. */
export function destinationOf(target: { function?: unknown; url?: unknown }): unknown {
  return target.function ?? URL.parse(String(target.url))?.href;
}
