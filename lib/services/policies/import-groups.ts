/** Plans the step that creates or changes a group of an import (SPEC POL7, POL8). */

import { ANYONE } from '../../core/access/permission.ts';
import type { GroupSettings } from '../../core/groups/group.ts';
import { groupFields } from '../../core/groups/parse-group.ts';
import type { Fields } from '../../core/log/field-table.ts';
import {
  chosenGroupFields,
  type GroupDefinition,
  isSameGroup,
} from '../../core/policies/group-definition.ts';
import type { GroupEntry } from '../../ports/groups.ts';
import type { Components } from '../components.ts';
import { changeGroup, declareGroup } from '../groups/declare-group.ts';
import { changeSuperGroup, declareSuperGroup } from '../groups/partitioned/partition-groups.ts';
import { requireGroupLayout } from '../shared/require-layout.ts';
import { change, type Step } from './import-step.ts';

const principal = ANYONE;

/** `existing` has an element for the stream, or one for each partition. */
export function groupStep(
  components: Components,
  { source, name: group, settings, start }: GroupDefinition,
  existing: readonly (GroupEntry | undefined)[],
): Step | undefined {
  const differing = existing.find((one) => one && !isSameGroup(one.settings, settings));
  const isMissing = existing.includes(undefined);
  if (!differing && !isMissing) return undefined;

  const sides = differing
    ? ([shown(differing.settings, groupFields), shown(settings, groupFields)] as const)
    : ([undefined, shown(settings, chosenGroupFields)] as const);
  // An existing partition's group keeps its settings until the update.
  const declaration = { principal, settings: existing.some(Boolean) ? undefined : settings, start };
  const update = { principal, change: () => settings };
  return {
    changes: [change('groups', `${source.name}/${group}`, sides)],
    check: () => requireGroupLayout(components, settings),
    async run() {
      if (source.kind === 'stream') {
        const reference = { stream: source.name, group };
        if (isMissing) await declareGroup(components, reference, declaration);
        else await changeGroup(components, reference, update);
        return;
      }
      const reference = { superStream: source.name, group };
      if (isMissing) await declareSuperGroup(components, reference, declaration);
      if (existing.some(Boolean)) await changeSuperGroup(components, reference, update);
    },
  };
}

function shown(settings: GroupSettings, fieldsOf: (settings: GroupSettings) => Fields): Fields {
  const { text } = settings.filter;
  return { ...fieldsOf(settings), ...(text !== undefined && { filter: JSON.parse(text) }) };
}
