/** Hides forwarding targets in the JSON of a queue, group or exchange (SPEC A5). */

import { HIDDEN_NAME, hiddenSettings } from '../../../core/access/hidden-names.ts';
import type { Principal } from '../../../core/access/permission.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import { isFields } from '../../../wire/fields.ts';

/** Takes one resource or a page of them. */
export function hideSettings<Json>(principal: Principal, json: Json): Json {
  if (principal.kind === 'anyone' || !isFields(json)) return json;
  const { items, settings, effective_settings: effective } = json;
  return {
    ...hideDeclared(principal, json),
    ...(Array.isArray(items) && { items: items.map((item) => hideSettings(principal, item)) }),
    ...(isFields(settings) && { settings: hideDeclared(principal, settings) }),
    ...(isFields(effective) && { effective_settings: hideEffective(principal, effective) }),
  } as Json;
}

function hideDeclared(principal: Principal, settings: Fields): Fields {
  const hidden = hiddenSettings(principal, settings).map((field) => [field, HIDDEN_NAME]);
  return { ...settings, ...Object.fromEntries(hidden) };
}

function hideEffective(principal: Principal, settings: Fields): Fields {
  const entries = Object.entries(settings as Record<string, Fields>);
  const values = hideDeclared(
    principal,
    Object.fromEntries(entries.map(([field, { value }]) => [field, value])),
  );
  return Object.fromEntries(
    entries.map(([field, setting]) => [field, { ...setting, value: values[field] }]),
  );
}
