/** Refuses a feature whose stored structures an older build on the same table would misread (PROTOCOL R27). */

import type { GroupSettings } from '../../core/groups/group.ts';
import { newestGroupSetting } from '../../core/groups/parse-group.ts';
import { LAYOUT_OF } from '../../core/layout-features.ts';
import type { Fields } from '../../core/log/field-table.ts';
import { newestStreamSetting, type StreamSettings } from '../../core/log/settings.ts';
import { hasSameFilter } from '../../core/policies/group-definition.ts';
import { newestSetting } from '../../core/queues/queue-settings.ts';
import type { StorePorts } from '../../ports/store-ports.ts';
import { groupFilterOf } from './check-filter.ts';
import { LogError } from './log-error.ts';

/** Call before the first write of a request that uses a field. `subject` names its value, if only that is new. */
export async function requireLayout(
  { layout }: Pick<StorePorts, 'layout'>,
  needed: number,
  use: string | { readonly field: string; readonly subject: string },
): Promise<void> {
  if (await layout.writable(needed)) return;
  // The cached state may predate `varve upgrade`.
  const state = await layout.state();
  if (state === undefined || state.writable >= needed) return;
  const atMs = state.version >= needed ? state.writableAtMs : undefined;
  // biome-ignore lint/style/noRestrictedGlobals: formats a given time without reading the clock.
  const at = atMs === undefined ? undefined : new Date(atMs).toISOString();
  const fix =
    at === undefined
      ? `but the table has layout ${state.writable}: run \`varve upgrade\` once every function and server runs this version`
      : `and \`varve upgrade\` is waiting for older instances to stop: try again from ${at}`;
  const { field, subject } = typeof use === 'string' ? { field: use, subject: use } : use;
  throw new LogError(`${subject} needs table layout ${needed}, ${fix}`, {
    code: 'setting_not_supported',
    details: { field, ...(at !== undefined && { available_at: at }) },
  });
}

/** For the settings of a queue, or the definition of a policy. */
export async function requireSettingsLayout(
  ports: Pick<StorePorts, 'layout'>,
  settings: Fields,
): Promise<void> {
  const newest = newestSetting(settings);
  if (newest) await requireLayout(ports, newest.layout, newest.field);
}

/** For the settings of a stream or a super stream. */
export async function requireStreamLayout(
  ports: Pick<StorePorts, 'layout'>,
  settings: StreamSettings | undefined,
): Promise<void> {
  const newest = settings && newestStreamSetting(settings);
  if (newest) await requireLayout(ports, newest.layout, newest.field);
}

export async function requireGroupLayout(
  ports: Pick<StorePorts, 'layout'>,
  settings: GroupSettings,
  before?: GroupSettings,
): Promise<void> {
  const newest = newestGroupSetting(settings);
  const stored = (before && newestGroupSetting(before)?.layout) ?? LAYOUT_OF.basics;
  if (newest && newest.layout > stored) await requireLayout(ports, newest.layout, newest.field);
  // Older builds stored lists too, so a stored list is no evidence of the table's layout (SPEC F13).
  const listPath = groupFilterOf(settings)?.listPath;
  if (listPath === undefined || (before && hasSameFilter(before, settings))) return;
  await requireLayout(ports, LAYOUT_OF.filterLists, {
    field: listPath,
    subject: `the list in ${listPath}`,
  });
}
