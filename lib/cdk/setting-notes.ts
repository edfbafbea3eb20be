/** Finds, at synthesis, the filters and stream settings that the service would warn of (SPEC F12, T3, T21). */
import { parseFilter, parseMatch } from '../core/filter/parse-filter.ts';
import { type SettingWarning, withinEntry } from '../core/log/setting-warnings.ts';
import { planStreams } from '../core/policies/planned-streams.ts';
import { definitionWarnings } from '../core/policies/policy-warnings.ts';
import { knownDefinitions } from './dead-letter-notes.ts';
import { finish, type Sections } from './definitions.ts';

/** Empty for invalid definitions, which fail validation. */
export function settingNotes(sections: Sections, isToken: (value: unknown) => boolean): string[] {
  const definitions = knownDefinitions(sections, isToken);
  if (definitions === undefined) return [];
  const streams = finish(planStreams(definitions, { streams: [], policies: [] }));
  const warnings = [
    ...finish(definitionWarnings(definitions, streams)),
    ...filterWarnings(sections),
  ];
  return warnings.map(({ message }) => `definitions: ${message}.`);
}

function filterWarnings({ groups = [] }: Sections): SettingWarning[] {
  return groups.flatMap(({ name, filter, match = 'all' }, at) => {
    const text = JSON.stringify(filter ?? {});
    const mode = parseMatch(String(match)) ?? 'all';
    const parsed = parseFilter({ kind: 'json', text, match: mode, matchUnfiltered: false });
    const entry = { path: `groups[${at}]`, name: String(name) };
    const warnings = parsed.kind === 'ok' ? (parsed.warnings ?? []) : [];
    return warnings.map((warning) => withinEntry(warning, entry));
  });
}
