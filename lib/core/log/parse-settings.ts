/** Parses stream settings. Queue settings are rejected by name (SPEC T16). */
import { FIXED_FLAGS, QUEUE_ONLY } from '../queues/queue-settings.ts';
import {
  type Fields,
  parseDeclared,
  type RejectedSetting,
  tryParse,
} from '../values/field-table.ts';
import { SETTING_NAMES, type SettingName, STREAM_FIELDS, type StreamSettings } from './settings.ts';

const QUEUE_SETTINGS = new Set([...QUEUE_ONLY, ...Object.keys(FIXED_FLAGS)]);

export type ParsedSettings =
  | {
      readonly kind: 'ok';
      readonly settings: StreamSettings;
      readonly reset: readonly SettingName[];
    }
  | RejectedSetting;

/** `reset` lists the settings given as null, which revert to their defaults. */
export function parseSettings(fields: Fields): ParsedSettings {
  const field = Object.keys(fields).find((name) => QUEUE_SETTINGS.has(name));
  if (field !== undefined) {
    const reason = `${field} is a queue setting and does not apply to streams; remove it`;
    return { kind: 'reject', code: 'invalid_setting', field, reason };
  }
  return tryParse(() => ({
    settings: parseDeclared(STREAM_FIELDS, fields),
    reset: SETTING_NAMES.filter((name) => fields[name] === null),
  }));
}
