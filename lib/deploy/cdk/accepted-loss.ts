/** Decides whether `acceptLoss` covers what a deployment would remove or repeat (SPEC CDK8). */

import { isDeepStrictEqual } from 'node:util';
import type { ImportResult, Removal, Repeat } from '../../client/connect.ts';
import { compilePattern } from '../../core/policies/pattern.ts';
import { settingName } from '../../core/policies/policy.ts';
import { removalNotes, repeatNote } from '../../reports/removals.ts';
import { changedFields } from './changed-definitions.ts';
import {
  type AcceptLoss,
  type Fields,
  inStoredSpelling,
  POLICY_SECTIONS,
  partitionsIn,
  type Sections,
} from './definitions.ts';
import { definitionOf, tightenedIn } from './rollback-limits.ts';

type Change = ImportResult['changes'][number];
type PlannedImport = Pick<ImportResult, 'changes' | 'removals' | 'repeats'>;

/** The fields of one entry that cause a loss, with their new values. */
interface Cause {
  readonly section: string;
  /** A group has the name `STREAM/GROUP`. */
  readonly name: string;
  readonly values: Fields;
}

/** These decide which resources get the limits of a policy. */
const POLICY_SCOPE = ['pattern', 'apply_to', 'priority'];
/** CloudFormation cuts a long reason, and the fix must stay. */
const NOTES_MAX = 3;

interface Stack {
  readonly declared: Sections;
  readonly accepted: AcceptLoss;
  /** The groups, as `STREAM/GROUP`, whose targets the deployment deletes after its import. */
  readonly leaving: ReadonlySet<string>;
}

/** The reason to refuse the import, which names the fix. Undefined if it loses nothing, or only what is accepted. */
export function unacceptedLoss(
  planned: PlannedImport,
  { declared, accepted, leaving }: Stack,
): string | undefined {
  const { removals } = planned;
  const repeats = (planned.repeats ?? [])
    .map((one) =>
      leaving.has(`${one.name}/${one.delivered_by}`) ? { ...one, doubles: false } : one,
    )
    .filter(({ messages, doubles }) => messages > 0 || doubles);
  const causes = [
    ...(removals?.resources ?? []).flatMap((removal) =>
      causesIn(planned.changes.filter((change) => reaches(change, removal, declared))),
    ),
    ...(removals?.complete === false ? causesIn(planned.changes) : []),
    ...repeats.map((repeat) => startOf(repeat, declared)),
  ];
  const missing = causes.filter((cause) => !isAccepted(cause, accepted[cause.name], declared));
  if (missing.length === 0) return undefined;
  const fix: Record<string, Fields> = {};
  for (const { name, values } of missing) fix[name] = { ...fix[name], ...values };
  const notes = [
    ...(removals ? removalNotes({ ...removals, later: [] }, NOTES_MAX) : []),
    ...repeats.slice(0, NOTES_MAX).map(repeatNote),
  ];
  return `the definitions would remove or repeat messages. To apply them anyway, give the construct acceptLoss: ${JSON.stringify(fix)}. Cause: ${notes.join('; ')}`;
}

function reaches(
  { section, name, before, after }: Change,
  removal: Removal,
  declared: Sections,
): boolean {
  if (section === 'groups') return name.startsWith(`${removal.name}/`);
  if (!POLICY_SECTIONS.includes(section))
    return section === `${removal.kind}s` && name === removal.name;
  if (removal.kind === 'super_stream') {
    const entry = declared['super_streams']?.find((one) => one['name'] === removal.name);
    // The partitions of a super stream from elsewhere are unknown.
    if (entry === undefined) return true;
    return partitionsIn(entry).some((partition) => matches([before, after], partition));
  }
  return matches([before, after], removal.name);
}

function matches(policies: readonly (Fields | null)[], name: string): boolean {
  return policies.some((policy) => policy && compilePattern(String(policy['pattern'])).test(name));
}

/** A change can also cause a loss without tightening a limit of its own, as a policy does by hiding another. */
function causesIn(changes: readonly Change[]): readonly Cause[] {
  const applicable = changes.filter(
    ({ section, before }) => POLICY_SECTIONS.includes(section) || (before && section !== 'push'),
  );
  const tightening = applicable.flatMap((change) => causeOf(change, tightenedBy(change)));
  if (tightening.length > 0) return tightening;
  return applicable.flatMap((change) => {
    const { section, before, after } = change;
    const versions = { before: flattened(section, before ?? {}), after: flattened(section, after) };
    return causeOf(change, before ? changedFields(versions) : ['pattern']);
  });
}

function tightenedBy({ section, before, after }: Change): readonly string[] {
  if (!POLICY_SECTIONS.includes(section)) return tightenedIn(section, before ?? {}, after);
  const scope = before ? changedFields({ before, after }) : [];
  return [
    ...tightenedIn('policies', definitionOf(before ?? {}), definitionOf(after)),
    ...scope.filter((field) => POLICY_SCOPE.includes(field)),
  ];
}

function causeOf({ section, name, after }: Change, fields: readonly string[]): readonly Cause[] {
  const all = flattened(section, after);
  const values = Object.fromEntries(fields.map((field) => [field, all[field] ?? null]));
  return fields.length > 0 ? [{ section, name, values }] : [];
}

function startOf({ name, group }: Repeat, declared: Sections): Cause {
  const key = { section: 'groups', name: `${name}/${group}` };
  return { ...key, values: { start: declaredEntry(key, declared)['start'] ?? 'first' } };
}

/** A value can be written as in the definitions, or as the stage shows it. */
function isAccepted(cause: Cause, given: Fields | undefined, declared: Sections): boolean {
  const { section, values } = cause;
  const [stored = {}] = inStoredSpelling({ [section]: [given ?? {}] })[section] ?? [];
  const accepted = new Map(Object.entries(stored).map(([key, value]) => [settingName(key), value]));
  const written = flattened(section, declaredEntry(cause, declared));
  return Object.entries(values).every(([field, value]) =>
    [value, written[field] ?? value].some((one) => isDeepStrictEqual(one, accepted.get(field))),
  );
}

function declaredEntry({ section, name }: Omit<Cause, 'values'>, declared: Sections): Fields {
  const isNamed = (entry: Fields): boolean =>
    [entry['stream'] ?? entry['super_stream'] ?? [], entry['name']].flat().join('/') === name;
  return declared[section]?.find(isNamed) ?? {};
}

/** Puts the keys of a policy's definition beside its other fields. */
function flattened(section: string, entry: Fields): Fields {
  if (!POLICY_SECTIONS.includes(section)) return entry;
  const { definition: _, ...scope } = entry;
  return { ...scope, ...definitionOf(entry) };
}
