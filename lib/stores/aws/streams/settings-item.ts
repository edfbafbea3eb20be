/**
 * A stream's settings: r revision, d values, z restores. They take effect when the tail's epoch advances to the
 * revision (PROTOCOL R11).
 */

import type { Deduplication } from '../../../core/log/deduplication.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import type { Restorable } from '../../../core/log/restores.ts';
import {
  SETTING_NAMES,
  type SettingName,
  type SettingValue,
  type StreamSettings,
  settingFromNumber,
} from '../../../core/log/settings.ts';
import { decodeJson } from '../../../core/stored-json.ts';
import { decoded } from '../../../ports/store-error.ts';
import { isQueueDefinition } from '../../format/stored-records.ts';
import { mapOf, mapValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Attribute, Item } from '../shared/table.ts';
import { settingsKey } from '../shared/table-key.ts';

export interface StoredSettings extends Restorable {
  readonly revision: number;
  readonly settings: StreamSettings;
}

export function encodeSettings(id: StreamId, { revision, settings }: StoredSettings): Item {
  const { k, s } = settingsKey(id);
  return {
    k: textValue(k),
    s: textValue(s),
    r: numberValue(revision),
    d: settingsValue(settings),
  };
}

export function settingsValue({ queue, policy, ...settings }: StreamSettings) {
  return mapValue({
    ...Object.fromEntries(
      Object.entries(settings).map(([name, value]) => [name, settingValue(value)]),
    ),
    ...(policy && { policy: textValue(JSON.stringify(policy)) }),
    ...(queue && { queue: textValue(JSON.stringify(queue)) }),
  });
}

function settingValue(value: SettingValue): Attribute {
  if (typeof value === 'string') return textValue(value);
  if (typeof value !== 'object') return numberValue(Number(value));
  const { header, cache_size, cache_ttl } = value;
  return mapValue({
    header: textValue(header),
    cache_size: numberValue(cache_size),
    ...(cache_ttl !== null && { cache_ttl: numberValue(cache_ttl) }),
  });
}

function decodeSetting(stored: Item, name: SettingName): SettingValue {
  if (name === 'storage_class') return textOf(stored, name) === 'express' ? 'express' : 'standard';
  return name === 'deduplication'
    ? decodeDeduplication(mapOf(stored, name))
    : settingFromNumber(name, numberOf(stored, name));
}

function decodeDeduplication(stored: Item): Deduplication {
  return {
    header: textOf(stored, 'header'),
    cache_size: numberOf(stored, 'cache_size'),
    cache_ttl: stored['cache_ttl'] === undefined ? null : numberOf(stored, 'cache_ttl'),
  };
}

export function decodeSettings(item: Item): StoredSettings {
  const stored = mapOf(item, 'd');
  const names = SETTING_NAMES.filter((name) => stored[name] !== undefined);
  return {
    revision: numberOf(item, 'r'),
    ...(item['z'] && {
      restores: decoded('the restores of a stream', () => JSON.parse(textOf(item, 'z'))),
    }),
    settings: {
      ...Object.fromEntries(names.map((name) => [name, decodeSetting(stored, name)])),
      ...(stored['policy'] && {
        policy: decoded('the policy of a stream', () => JSON.parse(textOf(stored, 'policy'))),
      }),
      ...(stored['queue'] && {
        queue: decoded('the definition of a queue', () =>
          decodeJson(textOf(stored, 'queue'), isQueueDefinition),
        ),
      }),
    },
  };
}
