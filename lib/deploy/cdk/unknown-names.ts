/** Finds, at synthesis, the names that the definitions use or a grant names, but that nothing declares (SPEC CDK4). */

import { isBrokerExport } from './changed-definitions.ts';
import { partitionsIn, type Sections } from './definitions.ts';

const KINDS = ['stream', 'super_stream', 'queue', 'exchange'] as const;
type Kind = (typeof KINDS)[number];

const BUILT_IN_EXCHANGE = /^amq\./;

/** A token could be any name, so a kind that has one is not checked. */
export function unknownNameNotes(
  sections: Sections,
  granted: Iterable<string>,
  isToken: (value: unknown) => boolean,
): string[] {
  if (Object.keys(sections).length === 0 || isBrokerExport(sections)) return [];
  const isDeclared = (kind: Kind, name: string): boolean => {
    const entries = sections[`${kind}s`] ?? [];
    if (isToken(name) || entries.some((one) => one['name'] === name || isToken(one['name'])))
      return true;
    if (kind === 'exchange')
      return BUILT_IN_EXCHANGE.test(name) || isDeclared('super_stream', name);
    const superStreams = kind === 'stream' ? (sections['super_streams'] ?? []) : [];
    return superStreams.some(
      (one) => Object.values(one).some(isToken) || partitionsIn(one).includes(name),
    );
  };
  const references = ['groups', 'schedules'].flatMap((section) =>
    (sections[section] ?? []).flatMap((entry, at) =>
      KINDS.flatMap((kind) => {
        const name = entry[kind];
        if (typeof name !== 'string' || isDeclared(kind, name)) return [];
        return `definitions: ${section}[${at}].${kind} is ${JSON.stringify(name)}, which is not in definitions.${kind}s`;
      }),
    ),
  );
  const grants = [...granted]
    .filter((name) => !name.includes('*') && !KINDS.some((kind) => isDeclared(kind, name)))
    .map((name) => `a grant names ${JSON.stringify(name)}, which is not in definitions`);
  return [...references, ...grants].map(
    (problem) => `${problem}; correct the name or declare it, unless it is created elsewhere`,
  );
}
