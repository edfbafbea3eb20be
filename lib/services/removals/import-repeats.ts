/** What the new groups of an import would send to their targets again (SPEC GS4, GS5). */

import type { StreamName } from '../../core/log/ids.ts';
import type { Definitions } from '../../core/policies/definitions.ts';
import type { GroupDefinition } from '../../core/policies/group-definition.ts';
import type { TargetDefinition } from '../../core/policies/target-definition.ts';
import { partitionsOf } from '../../core/super-streams/super-stream.ts';
import type { Components } from '../components.ts';
import type { Inventory } from '../policies/import-plan.ts';
import { findRepeats, type NewTarget, type Repeat } from './find-repeats.ts';

export function importRepeats(
  components: Components,
  definitions: Definitions,
  existing: Inventory,
): Promise<readonly Repeat[]> {
  const stored = new Map(existing.groups);
  const targets = new Map(definitions.targets.map((one) => [keyOf(one), one.target]));
  const imported = new Map(
    definitions.groups.flatMap((definition) =>
      streamsOf(definition, existing).map((stream) => [
        JSON.stringify([stream, definition.name]),
        definition,
      ]),
    ),
  );
  const siblingsOf = (stream: StreamName): NewTarget['siblings'] =>
    (stored.get(stream) ?? []).map((entry) => {
      const definition = imported.get(JSON.stringify([stream, entry.name]));
      if (definition === undefined) return entry;
      const push = targets.get(keyOf(definition)) ?? entry.push;
      return { ...entry, imported: { settings: definition.settings, ...(push && { push }) } };
    });
  const added = definitions.groups.flatMap((definition) => {
    const { source, name: group, settings, start } = definition;
    const target = targets.get(keyOf(definition));
    if (target === undefined) return [];
    return streamsOf(definition, existing).flatMap((stream): NewTarget[] => {
      const own = stored.get(stream)?.find(({ name }) => name === group);
      if (own?.push) return [];
      const siblings = siblingsOf(stream);
      const superStream = source.kind === 'super_stream' ? source.name : undefined;
      const named = { stream, superStream, group };
      return [{ ...named, settings, target, siblings, start: own ? undefined : start }];
    });
  });
  return findRepeats(components, added);
}

function keyOf({ source, name }: GroupDefinition | TargetDefinition): string {
  return JSON.stringify([source.kind, source.name, name]);
}

/** Empty for a super stream that the import creates. */
function streamsOf({ source }: GroupDefinition, existing: Inventory): readonly StreamName[] {
  if (source.kind === 'stream') return [source.name];
  const found = existing.superStreams.find(({ name }) => name === source.name);
  if (found === undefined) return [];
  return partitionsOf(found.name, found.superStreamId, found.layout).map(({ name }) => name);
}
