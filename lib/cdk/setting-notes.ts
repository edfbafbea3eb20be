/** Prints, at synthesis, the warnings that the service would give the definitions (SPEC IN28). */
import type { SettingWarning } from '../core/log/setting-warnings.ts';
import { finish, parsePlain, plainDocument } from '../core/policies/plain-document.ts';
import { definitionWarnings, NOTHING_DEPLOYED } from '../core/warnings/definition-warnings.ts';
import { NO_BACKOFF, NO_DEAD_LETTERS } from '../core/warnings/entry-warnings.ts';
import { asFields, isFields } from '../wire/fields.ts';
import { knownDefinitions } from './dead-letter-notes.ts';
import { POLICY_SECTIONS, type Sections } from './definitions.ts';

type IsToken = (value: unknown) => boolean;

/** Invalid for every setting, so that nothing is concluded from it. */
const UNKNOWN = 'unresolved-token';
/** These depend on the policy that a resource gets. */
const MATCHED_CODES: readonly string[] = [NO_BACKOFF, NO_DEAD_LETTERS, 'policy_shadowed'];

/** `pushedQueues` get their targets from other stacks. */
export function settingNotes(
  sections: Sections,
  isToken: IsToken,
  pushedQueues: readonly string[] = [],
): string[] {
  const written = withUnknowns(sections, isToken);
  // An entry can be invalid without its tokens. The settings of each entry are then still checked.
  const definitions = knownDefinitions(sections, isToken) ?? parsePlain({});
  if (definitions === undefined) return [];
  const deployed = { ...NOTHING_DEPLOYED, pushedQueues };
  return finish(definitionWarnings(plainDocument(written), definitions, deployed))
    .filter((warning) => !dependsOnToken(warning, written))
    .map(({ message }) => `definitions: ${message}.`);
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

function dependsOnToken({ code, field }: SettingWarning, written: Sections): boolean {
  if (!MATCHED_CODES.includes(code)) return false;
  const [, at] = /^queues\[(\d+)\]/.exec(field) ?? [];
  const { name, delivery_limit, max_attempts, backoff } = asFields(written['queues']?.[Number(at)]);
  const policies = POLICY_SECTIONS.flatMap((section) => written[section] ?? []);
  if ([delivery_limit, max_attempts, backoff].includes(UNKNOWN)) return true;
  return policies.length > 0 && (name === UNKNOWN || JSON.stringify(policies).includes(UNKNOWN));
}
