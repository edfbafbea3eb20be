/** The entries of a definitions document as they were written, and what an import changes in each. */
import { asFields } from '../../wire/fields.ts';
import { parseFilter, parseMatch } from '../filter/parse-filter.ts';
import { type DefinitionsDocument, SECTIONS, type Section } from '../policies/definitions.ts';
import type { Fields } from '../values/field-table.ts';
import type { Warning } from './warning.ts';

/** As an import reports it. */
export interface EntryDifference {
  readonly section: string;
  readonly name: string;
  readonly before: Fields | null;
  readonly after: Fields;
}

export interface WrittenEntry {
  readonly section: Section;
  readonly path: string;
  readonly name: string;
  readonly written: Fields;
}

type ChangeFinder = (entry: WrittenEntry, section?: string) => Partial<EntryDifference> | undefined;

/** Bindings and schedules have no settings. */
const SETTING_SECTIONS = SECTIONS.filter((one) => one !== 'bindings' && one !== 'schedules');

export function* writtenEntries(document: DefinitionsDocument): Generator<WrittenEntry> {
  for (const section of SETTING_SECTIONS) {
    let at = 0;
    for (const entry of document.list(section) ?? []) {
      const written = asFields(entry);
      yield { section, path: `${section}[${at++}]`, name: String(written['name']), written };
    }
  }
}

/** The result gives undefined for an entry that changes nothing. Without `changes`, every entry counts as new. */
export function changeFinder(changes: readonly EntryDifference[] | undefined): ChangeFinder {
  if (changes === undefined) return () => ({});
  const byName = new Map(changes.map((one) => [`${one.section} ${one.name}`, one]));
  return ({ name, written, ...entry }, section = entry.section) => {
    const source = written['stream'] ?? written['super_stream'];
    return byName.get(`${section} ${entry.section === 'groups' ? `${source}/` : ''}${name}`);
  };
}

export function filterWarnings({ filter: text, match }: Fields): readonly Warning[] {
  if (typeof text !== 'string') return [];
  const mode = parseMatch(String(match)) ?? 'all';
  const parsed = parseFilter({ kind: 'json', text, match: mode, matchUnfiltered: false });
  return parsed.kind === 'ok' ? (parsed.warnings ?? []) : [];
}
