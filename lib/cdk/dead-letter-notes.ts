/** Finds, at synthesis, the dead-letter settings that reach no destination within the definitions (SPEC DL2). */

import { deadEndWarnings } from '../core/dead-letters/dead-end-warnings.ts';
import type { DeadEndCause } from '../core/dead-letters/dead-ends.ts';
import { tryParse } from '../core/log/field-table.ts';
import type { Definitions, DefinitionsDocument } from '../core/policies/definitions.ts';
import { parseDefinitions } from '../core/policies/parse-definitions.ts';
import { planDeadLetters } from '../core/policies/planned-dead-letters.ts';
import { planStreams } from '../core/policies/planned-streams.ts';
import { isFields } from '../wire/fields.ts';
import { type Fields, finish, type Sections } from './definitions.ts';

/** These have no bearing on a route, and need more than JSON to be parsed. */
const IGNORED: readonly string[] = ['schedules', 'push', 'filter'];
/** A token in one of these fields gets a stand-in. Any other field with a token is left unset. */
const ROUTING_FIELD =
  /^(?:name|(?:super_)?stream|source|destination)$|(?:exchange|routing.key|dead_letter_queue)$/;
/** The causes that depend on bindings. */
const ROUTED_CAUSES: readonly DeadEndCause[] = [
  'no_binding',
  'own_key_unbound',
  'cycle',
  'destination_expires',
];
const STAND_IN = 'unresolved-token-';

/** Empty for invalid definitions, which fail validation. A route that depends on a token is taken to work. */
export function deadLetterNotes(
  sections: Sections,
  isToken: (value: unknown) => boolean,
): string[] {
  const definitions = knownDefinitions(sections, isToken);
  if (definitions === undefined) return [];
  const existing = { streams: [], exchanges: [], policies: [] };
  const streams = finish(planStreams(definitions, existing));
  const planned = finish(planDeadLetters(definitions, existing, streams));
  if (planned === undefined) return [];
  const sources = planned.sources
    .filter(({ target }) => !hasStandIn(target))
    .map((source) => (hasStandIn([source.queue]) ? { ...source, queue: undefined } : source));
  const hasUnknownRoutes = hasStandIn([definitions.bindings, definitions.exchanges]);
  return finish(deadEndWarnings(sources, planned.topology))
    .filter(({ cause }) => !(hasUnknownRoutes && ROUTED_CAUSES.includes(cause)))
    .map(
      ({ message }) => `definitions: ${message}. Resources declared elsewhere were not checked.`,
    );
}

/** The definitions as far as synthesis knows them. Undefined if they are invalid. */
export function knownDefinitions(
  sections: Sections,
  isToken: (value: unknown) => boolean,
): Definitions | undefined {
  const document = documentOf(withoutTokens(sections, isToken));
  const parsed = tryParse(() => ({ definitions: finish(parseDefinitions(document, undefined)) }));
  return parsed.kind === 'ok' ? parsed.definitions : undefined;
}

function hasStandIn(value: object): boolean {
  return JSON.stringify(value).includes(STAND_IN);
}

function withoutTokens(sections: Sections, isToken: (value: unknown) => boolean): Sections {
  const tokens: unknown[] = [];
  const known = (value: unknown, field: string): unknown => {
    if (isToken(value)) {
      if (!tokens.includes(value)) tokens.push(value);
      return ROUTING_FIELD.test(field) ? STAND_IN + tokens.indexOf(value) : undefined;
    }
    if (Array.isArray(value)) return value.map((one) => known(one, ''));
    if (!isFields(value)) return value;
    const fields = Object.entries(value)
      .filter(([name]) => !IGNORED.includes(name))
      .map(([name, one]) => [name, known(one, name)]);
    return Object.fromEntries(fields.filter(([, one]) => one !== undefined));
  };
  return known(sections, '') as Sections;
}

function documentOf(sections: Sections): DefinitionsDocument {
  const list = (section: string): readonly Fields[] => sections[section] ?? [];
  return {
    keys: Object.keys(sections),
    hasField: (name, section) =>
      (section ? list(section) : Object.values(sections).flat()).some((entry) => name in entry),
    text: () => undefined,
    list,
  };
}
