/** The settings of a super stream that can change after its creation (SPEC SS11). */

import { parseSettings } from '../log/parse-settings.ts';
import type { SettingName, StreamSettings } from '../log/settings.ts';
import { type Fields, pickFields, type RejectedSetting } from '../values/field-table.ts';

export const RETENTION_SETTINGS: readonly SettingName[] = [
  'max_age',
  'max_length',
  'max_length_bytes',
  'segment_max_bytes',
  'segment_max_age',
  'allow_drop_past_committed',
];

export interface RetentionChange {
  readonly settings: StreamSettings;
  readonly reset: readonly SettingName[];
}

export function isRetentionSetting(field: string): boolean {
  return RETENTION_SETTINGS.some((name) => name === field);
}

export function parseRetentionChange(fields: Fields): ReturnType<typeof parseSettings> {
  const layoutField = ['partitions', 'binding_keys'].find((name) => name in fields);
  if (layoutField !== undefined) return rejectFixed(layoutField);
  const parsed = parseSettings(fields);
  if (parsed.kind === 'reject') return parsed;
  const fixed = [...Object.keys(parsed.settings), ...parsed.reset].find(
    (name) => !isRetentionSetting(name),
  );
  return fixed === undefined ? parsed : rejectFixed(fixed);
}

function rejectFixed(field: string): RejectedSetting {
  const reason = `${field} of a super stream cannot be changed; give only ${RETENTION_SETTINGS.join(', ')}`;
  return { kind: 'reject', code: 'invalid_setting', field, reason };
}

/** The change that gives any stream the retention of these settings. */
export function retentionOf(settings: StreamSettings): RetentionChange {
  return {
    settings: pickFields(settings, RETENTION_SETTINGS),
    reset: RETENTION_SETTINGS.filter((name) => settings[name] === undefined),
  };
}
