/** Reads definitions that a program holds as plain objects, for checks outside the service. */
import { asFields, isFields } from '../../wire/fields.ts';
import { type Fields, tryParse } from '../values/field-table.ts';
import type { Definitions, DefinitionsDocument } from './definitions.ts';
import { parseDefinitions } from './parse-definitions.ts';

/** Runs work that yields only to let a server pause it. */
export function finish<Result>(work: Generator<void, Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

export function plainDocument(sections: Fields): DefinitionsDocument {
  const entriesOf = (section: string): readonly Fields[] =>
    [sections[section]].flat().filter(isFields);
  const keys = Object.keys(sections);
  return {
    keys,
    hasField: (name, section) =>
      (section ? [section] : keys).flatMap(entriesOf).some((entry) => name in entry),
    text: () => undefined,
    list: (section) =>
      entriesOf(section).map((entry) =>
        section === 'groups' && entry['filter'] !== undefined
          ? { ...entry, filter: JSON.stringify(entry['filter']) }
          : entry,
      ),
  };
}

/** Leaves out schedules, push targets and filters, which only the service can judge. Undefined if the rest is invalid. */
export function parsePlain(sections: Fields): Definitions | undefined {
  const document = plainDocument(sections);
  const list = (section: string): Fields[] =>
    Array.from(section === 'schedules' ? [] : (document.list(section) ?? []), (entry) => {
      const { push: _push, filter: _filter, ...settings } = asFields(entry);
      return settings;
    });
  const parsed = tryParse(() => ({
    definitions: finish(parseDefinitions({ ...document, list }, undefined)),
  }));
  return parsed.kind === 'ok' ? parsed.definitions : undefined;
}
