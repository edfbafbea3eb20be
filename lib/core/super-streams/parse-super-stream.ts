/** Parses and serializes super stream declarations (SPEC SS1). */

import { routingKeyError } from '../exchanges/binding.ts';
import { parseSettings } from '../log/parse-settings.ts';
import { quote } from '../quote.ts';
import type { Fields, RejectedSetting } from '../values/field-table.ts';
import {
  PARTITIONS_MAX,
  type PartitionLayout,
  type SuperStreamDeclaration,
} from './super-stream.ts';

export type ParsedSuperStream =
  { readonly kind: 'ok'; readonly declaration: SuperStreamDeclaration } | RejectedSetting;

type ParsedLayout = { readonly kind: 'ok'; readonly layout: PartitionLayout } | RejectedSetting;

/** Fields other than the layout are partition settings. A null field counts as omitted. */
export function parseSuperStream(fields: Fields): ParsedSuperStream {
  const { partitions, binding_keys: keys, ...rest } = fields;
  const layout = parseLayout(partitions ?? undefined, keys ?? undefined);
  if (layout.kind === 'reject') return layout;
  const parsed = parseSettings(rest);
  if (parsed.kind === 'reject') return parsed;
  const { settings } = parsed;
  if (settings.delete_after !== undefined)
    return invalid(
      'delete_after',
      'delete_after does not apply to partitions; remove it, or use max_age',
    );
  return { kind: 'ok', declaration: { layout: layout.layout, settings } };
}

/** The stored form, with normalized units. */
export function superStreamFields({ layout, settings }: SuperStreamDeclaration): Fields {
  const { partitions, bindingKeys } = layout;
  return { ...(bindingKeys ? { binding_keys: bindingKeys } : { partitions }), ...settings };
}

function parseLayout(partitions: unknown, keys: unknown): ParsedLayout {
  if (partitions !== undefined && keys !== undefined) {
    return rejectRequest(
      'binding_keys',
      'partitions and binding_keys are mutually exclusive; each binding key defines one partition',
    );
  }
  if (keys !== undefined) return parseKeys(keys);
  if (partitions === undefined) {
    return rejectRequest(
      'partitions',
      `either partitions (1 to ${PARTITIONS_MAX}) or binding_keys is required`,
    );
  }
  const isCount = Number.isInteger(partitions) && isWithin(Number(partitions));
  if (typeof partitions !== 'number' || !isCount) {
    return invalid('partitions', `partitions must be an integer from 1 to ${PARTITIONS_MAX}`);
  }
  return { kind: 'ok', layout: { partitions } };
}

function parseKeys(keys: unknown): ParsedLayout {
  if (!Array.isArray(keys) || !isWithin(keys.length)) {
    return invalid(
      'binding_keys',
      `binding_keys must be an array of 1 to ${PARTITIONS_MAX} strings`,
    );
  }
  const indexByKey = new Map<string, number>();
  for (const [at, key] of keys.entries()) {
    const field = `binding_keys[${at}]`;
    if (typeof key !== 'string') return invalid(field, `${field} must be a string`);
    const error = routingKeyError(key);
    if (error !== undefined) return invalid(field, `${field} ${quote(key)} ${error}`);
    const first = indexByKey.get(key);
    if (first !== undefined) {
      return invalid(
        field,
        `${field} ${quote(key)} duplicates binding_keys[${first}]; keys must be unique`,
      );
    }
    indexByKey.set(key, at);
  }
  return {
    kind: 'ok',
    layout: { partitions: indexByKey.size, bindingKeys: [...indexByKey.keys()] },
  };
}

function isWithin(count: number): boolean {
  return count >= 1 && count <= PARTITIONS_MAX;
}

function rejectRequest(field: string, reason: string): RejectedSetting {
  return { kind: 'reject', code: 'invalid_request', field, reason };
}

function invalid(field: string, reason: string): RejectedSetting {
  return { kind: 'reject', code: 'invalid_setting', field, reason };
}
