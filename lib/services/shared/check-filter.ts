/** The warnings about the filter of a read or a group (SPEC F12, F13). */

import type { FilterWarning } from '../../core/filter/filter-warnings.ts';
import { type AcceptedFilter, parseFilter } from '../../core/filter/parse-filter.ts';
import type { GroupSettings } from '../../core/groups/group.ts';
import { LAYOUT_OF } from '../../core/layout-features.ts';
import { quote } from '../../core/quote.ts';
import type { Components } from '../components.ts';
import { paced } from './paced.ts';

interface FilteredGroup {
  readonly name: string;
  readonly settings: GroupSettings;
  /** The group's place in a definitions document. */
  readonly path?: string;
}

export async function checkFilter(
  { layout }: Pick<Components, 'layout'>,
  parsed: AcceptedFilter,
): Promise<readonly FilterWarning[]> {
  return warningsOf(parsed, await layout.writable(LAYOUT_OF.filterLists));
}

export function checkGroupFilter(
  components: Pick<Components, 'layout' | 'clock'>,
  group: FilteredGroup,
): Promise<FilterWarning[]> {
  return checkGroupFilters(components, [group]);
}

/** Paced, because an import can have megabytes of filters. */
export async function checkGroupFilters(
  { layout, clock }: Pick<Components, 'layout' | 'clock'>,
  groups: readonly FilteredGroup[],
): Promise<FilterWarning[]> {
  if (groups.every(({ settings }) => settings.filter.text === undefined)) return [];
  return await paced(clock, groupWarnings(groups, await layout.writable(LAYOUT_OF.filterLists)));
}

function* groupWarnings(
  groups: readonly FilteredGroup[],
  isUpgraded: boolean,
): Generator<void, FilterWarning[]> {
  const warnings: FilterWarning[] = [];
  for (const { name, settings, path } of groups) {
    const parsed = groupFilterOf(settings);
    if (parsed === undefined) continue;
    for (const { code, field, message } of warningsOf(parsed, isUpgraded))
      warnings.push({
        code,
        field: path === undefined ? field : `${path}.${field}`,
        message: `group ${quote(name)}: ${message}`,
      });
    yield;
  }
  return warnings;
}

function warningsOf(
  { warnings = [], listPath: field }: AcceptedFilter,
  isUpgraded: boolean,
): readonly FilterWarning[] {
  if (field === undefined || isUpgraded) return warnings;
  const message = `${field} is a list, which versions before 0.5.0 never match, so such an instance on this table passes over the wanted messages; run \`varve upgrade\` once every function and server runs this version, and then seek back if messages were missed`;
  return [...warnings, { code: 'filter_needs_upgrade', field, message }];
}

/** Undefined for a group without a filter. */
export function groupFilterOf({ filter }: GroupSettings): AcceptedFilter | undefined {
  const { text } = filter;
  const parsed = text === undefined ? undefined : parseFilter({ ...filter, kind: 'json', text });
  return parsed?.kind === 'ok' ? parsed : undefined;
}
