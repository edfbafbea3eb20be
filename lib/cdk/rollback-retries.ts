/**
 * Keeps a rollback from exposing retries to the retention of 0.9.0. That version waits for them only under a push target,
 * stream order, a hold or `retain_retries`, so the setting replaces whichever of the others a rollback removes (SPEC CDK3).
 */

import type { Client, Group } from '../client/connect.ts';
import { asFields } from '../wire/fields.ts';
import { type Changes, entriesOf, type Fields, nameOf, type Sections } from './definitions.ts';

/** Once this layout is writable, every process of 0.9.0 has stopped. */
const LAYOUT_WITHOUT_0_9 = 13;

/** Whether 0.9.0 or an earlier version serves the stage, or can still use its table. True if that is unknown. */
export async function needsRetainRetries(varve: Client): Promise<boolean> {
  const overview = await varve.service.overview().catch(() => undefined);
  return overview?.store !== 'embedded' && (overview?.layout?.writable ?? 0) < LAYOUT_WITHOUT_0_9;
}

/** Call before deleting the group's target. Returns the value that it replaced, if any. */
export async function protectRetries(varve: Client, group: Group): Promise<Fields> {
  const { ready, deferred, inflight, settings } = await group.describe();
  if (ready + deferred + inflight === 0 || retainsRetries(asFields(settings))) return {};
  if (!(await needsRetainRetries(varve))) return {};
  await group.update({ retainRetries: true });
  return { retain_retries: false };
}

/** Shows a group of the stage as having `retain_retries` if its restored settings would no longer imply it. */
export function withImpliedRetention(stage: Sections, changes: Changes): Sections {
  const exposed = (entriesOf(changes)['groups'] ?? []).filter((entry) => !retainsRetries(entry));
  const names = new Set(exposed.map(nameOf));
  const groups = (stage['groups'] ?? []).map((live) =>
    names.has(nameOf(live)) && retainsRetries(live) ? { ...live, retain_retries: true } : live,
  );
  return { ...stage, groups };
}

function retainsRetries(settings: Fields): boolean {
  return (
    settings['retain_retries'] === true ||
    settings['ordering'] === 'stream' ||
    settings['on_failure'] === 'hold'
  );
}
