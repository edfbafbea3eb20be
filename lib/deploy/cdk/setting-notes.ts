/** Prints, at synthesis, what the service would refuse or warn of in the definitions. A refusal depends on what is stored (SPEC IN28). */

import type { Definitions } from '../../core/policies/definitions.ts';
import { finish, parsePlain, plainDocument } from '../../core/policies/plain-document.ts';
import { quote } from '../../core/quote.ts';
import type { Fields } from '../../core/values/field-table.ts';
import { definitionWarnings, NOTHING_DEPLOYED } from '../../core/warnings/definition-warnings.ts';
import { misreadDefinitions } from '../../core/warnings/misread-definitions.ts';
import { asFields, isFields } from '../../wire/fields.ts';
import { POLICY_SECTIONS, type Sections } from './definitions.ts';
import { knownDefinitions } from './known-definitions.ts';

type IsToken = (value: unknown) => boolean;

/** Invalid for every setting, so that nothing is concluded from it. */
const UNKNOWN = 'unresolved-token';

export function settingNotes(sections: Sections, isToken: IsToken): string[] {
  const written = withUnknowns(sections, isToken);
  const definitions =
    knownDefinitions(sections, isToken) ?? validEntries(sections, isToken) ?? parsePlain({});
  if (definitions === undefined) return [];
  const document = plainDocument(written);
  const found = [
    ...finish(misreadDefinitions(document, definitions, NOTHING_DEPLOYED)),
    ...finish(definitionWarnings(document, definitions, NOTHING_DEPLOYED)),
  ];
  return [...new Set(found.map(({ message }) => message))]
    .filter((message) => !dependsOnToken(message, written))
    .map((message) => `definitions: ${message}.`);
}

function withUnknowns(sections: Sections, isToken: IsToken): Sections {
  const known = (value: unknown): unknown => {
    if (isToken(value)) return UNKNOWN;
    if (Array.isArray(value)) return value.map(known);
    if (!isFields(value)) return value;
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, known(one)]));
  };
  return known(sections) as Sections;
}

/** An entry can be invalid without its tokens. It then loses the settings that hold them, or else is left out. */
function validEntries(sections: Sections, isToken: IsToken): Definitions | undefined {
  const kept: Record<string, Fields[]> = {};
  const paths = new Map<string, string>();
  for (const [section, entries] of Object.entries(sections)) {
    const valid: Fields[] = [];
    for (const [at, entry] of [entries].flat().filter(isFields).entries()) {
      const usable = [entry, withoutPartialSettings(entry, isToken)].find((one) =>
        knownDefinitions({ [section]: [one] }, isToken),
      );
      if (usable === undefined) continue;
      paths.set(`${section}[${valid.length}]`, `${section}[${at}]`);
      valid.push(usable);
    }
    kept[section] = valid;
  }
  const definitions = knownDefinitions(kept, isToken);
  if (definitions === undefined) return undefined;
  const placed = <Entry extends { readonly path: string }>(entries: readonly Entry[]): Entry[] =>
    entries.map((entry) => ({ ...entry, path: paths.get(entry.path) ?? entry.path }));
  return {
    ...definitions,
    streams: placed(definitions.streams),
    superStreams: placed(definitions.superStreams),
    queues: placed(definitions.queues),
    bindings: placed(definitions.bindings),
  };
}

/** Leaves out each setting that has a token in one of its parts. No warning depends on the number of partitions. */
function withoutPartialSettings(entry: Fields, isToken: IsToken): Fields {
  const fields = Object.entries(entry).flatMap(([name, value]): [string, unknown][] => {
    if (name === 'definition') return [[name, withoutPartialSettings(asFields(value), isToken)]];
    if (name === 'partitions' && isToken(value)) return [[name, 1]];
    return Object.values(asFields(value)).some(isToken) ? [] : [[name, value]];
  });
  return Object.fromEntries(fields);
}

function hasUnknown(value: unknown): boolean {
  return JSON.stringify([value]).includes(UNKNOWN);
}

function dependsOnToken(message: string, written: Sections): boolean {
  if (!/^the policies |would have no effect/.test(message)) return false;
  return POLICY_SECTIONS.flatMap((section) => written[section] ?? [])
    .map(asFields)
    .filter(hasUnknown)
    .some(({ name }) => message.includes(name === UNKNOWN ? UNKNOWN : quote(String(name))));
}
