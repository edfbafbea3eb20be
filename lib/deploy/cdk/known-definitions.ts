/** Parses definitions at synthesis, when some of their values are still tokens. */

import type { Definitions } from '../../core/policies/definitions.ts';
import { parsePlain } from '../../core/policies/plain-document.ts';
import { isFields } from '../../wire/fields.ts';
import type { Sections } from './definitions.ts';

/** A token in one of these fields gets a stand-in. Any other field with a token is left unset. */
const ROUTING_FIELD =
  /^(?:name|(?:super_)?stream|source|destination)$|(?:exchange|routing.key|dead_letter_queue)$/;
const STAND_IN = 'unresolved-token-';

/** The definitions as far as synthesis knows them. Undefined if they are invalid. */
export function knownDefinitions(
  sections: Sections,
  isToken: (value: unknown) => boolean,
): Definitions | undefined {
  return parsePlain(withoutTokens(sections, isToken));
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
    const fields = Object.entries(value).map(([name, one]) => [name, known(one, name)]);
    return Object.fromEntries(fields.filter(([, one]) => one !== undefined));
  };
  return known(sections, '') as Sections;
}
