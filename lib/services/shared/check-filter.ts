/** The warnings about the filter of a read or a group (SPEC F12, F13). */

import type { FilterWarning } from '../../core/filter/filter-warnings.ts';
import { type AcceptedFilter, parseFilter } from '../../core/filter/parse-filter.ts';
import type { GroupSettings } from '../../core/groups/group.ts';
import { LAYOUT_OF } from '../../core/layout-features.ts';
import { quote } from '../../core/quote.ts';
import type { StorePorts } from '../../ports/store-ports.ts';

type Ports = Pick<StorePorts, 'layout'>;

export async function checkFilter(
  { layout }: Ports,
  { warnings = [], listPath: field }: AcceptedFilter,
): Promise<readonly FilterWarning[]> {
  if (field === undefined || (await layout.writable(LAYOUT_OF.filterLists))) return warnings;
  const message = `${field} is a list, which versions before 0.5.0 never match, so such an instance on this table passes over the wanted messages; run \`varve upgrade\` once every function and server runs this version, and then seek back if messages were missed`;
  return [...warnings, { code: 'filter_needs_upgrade', field, message }];
}

/** `path` is that of the group in a definitions document. */
export async function checkGroupFilter(
  ports: Ports,
  { name, settings, path }: { name: string; settings: GroupSettings; path?: string },
): Promise<FilterWarning[]> {
  const parsed = groupFilterOf(settings);
  if (parsed === undefined) return [];
  return (await checkFilter(ports, parsed)).map(({ code, field, message }) => ({
    code,
    field: path === undefined ? field : `${path}.${field}`,
    message: `group ${quote(name)}: ${message}`,
  }));
}

/** Undefined for a group without a filter. */
export function groupFilterOf({ filter }: GroupSettings): AcceptedFilter | undefined {
  const { text } = filter;
  const parsed = text === undefined ? undefined : parseFilter({ ...filter, kind: 'json', text });
  return parsed?.kind === 'ok' ? parsed : undefined;
}
