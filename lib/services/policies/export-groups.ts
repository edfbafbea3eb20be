/** Exports groups, and the push targets of groups and queues (SPEC POL8, POL12). */

import { chosenGroupFields, isSameGroup } from '../../core/policies/group-definition.ts';
import { commonTarget } from '../../core/policies/target-definition.ts';
import type { PushTarget } from '../../core/push/target.ts';
import { partitionName } from '../../core/super-streams/super-stream.ts';
import type { Fields } from '../../core/values/field-table.ts';
import type { GroupEntry } from '../../ports/groups.ts';
import type { SuperStreamEntry } from '../../ports/super-streams.ts';

export interface ExportedGroup {
  readonly fields: Fields;
  /** JSON text. */
  readonly filter: string | undefined;
  readonly target: PushTarget | undefined;
}

/** A group that is the same on every partition belongs to the super stream. */
export function exportGroups(
  lists: readonly (readonly [stream: string, groups: readonly GroupEntry[]])[],
  superStreams: readonly SuperStreamEntry[],
): ExportedGroup[] {
  const byStream = new Map(
    lists.map(([stream, all]) => [stream, new Map(all.map((group) => [group.name, group]))]),
  );
  const shared = superStreams.flatMap(({ name, layout }) => {
    const partitions = Array.from({ length: layout.partitions }, (_, number) =>
      byStream.get(partitionName(name, number)),
    );
    return [...(partitions[0]?.values() ?? [])].flatMap((group) => {
      const all = partitions.map((groups) => groups?.get(group.name));
      const target = commonTarget(all.map((one) => one?.push));
      const isSame = (one: GroupEntry | undefined) =>
        one && isSameGroup(one.settings, group.settings) && !one.push === !target;
      if (!all.every(isSame)) return [];
      for (const groups of partitions) groups?.delete(group.name);
      return { ...exported({ super_stream: name }, group), target };
    });
  });
  const own = [...byStream].flatMap(([stream, groups]) =>
    [...groups.values()].map((group) => exported({ stream }, group)),
  );
  return [...own, ...shared];
}

function exported(source: Fields, { name, settings, push }: GroupEntry): ExportedGroup {
  const fields = { ...source, name, ...chosenGroupFields(settings) };
  return { fields, filter: settings.filter.text, target: push };
}
