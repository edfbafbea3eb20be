/** Says what is doubtful in the settings of one resource, as they were written (SPEC IN27, T38). */
import { asFields } from '../../wire/fields.ts';
import { GROUP_FIELDS } from '../groups/parse-group.ts';
import { cacheSizeWarning } from '../log/deduplication-warnings.ts';
import { STREAM_FIELDS } from '../log/settings.ts';
import { PUSH_FIELDS } from '../push/parse-target.ts';
import { QUEUE_FIELDS } from '../queues/queue-settings.ts';
import { looksLikeSeconds } from '../values/bare-durations.ts';
import { formatDuration, parseDuration } from '../values/duration.ts';
import { type Field, type FieldTable, objectType } from '../values/field-table.ts';
import type { Misreading, Warning } from './warning.ts';

export const AMBIGUOUS_UNIT = 'ambiguous_unit';

export interface EntryChange {
  /** The settings that the resource has so far, parsed or formatted. Unset for a new resource. */
  readonly before?: unknown;
}

/** A name means the same in every table that has it. */
const RESOURCE_FIELDS: FieldTable = {
  ...GROUP_FIELDS,
  ...QUEUE_FIELDS,
  ...STREAM_FIELDS,
  ...PUSH_FIELDS,
};
/** An entry of a document has its target in `push`, and a policy has its settings in `definition`. */
const ENTRY_FIELDS: FieldTable = {
  ...RESOURCE_FIELDS,
  push: { type: objectType(PUSH_FIELDS), description: '' },
  definition: { type: objectType(RESOURCE_FIELDS), description: '' },
};
const BARE_UNIT = /^(\d+(?:\.\d+)?) ?([mM])$/;

/** A value as it was written, with the row of its setting. */
interface WrittenSetting {
  readonly field: string;
  readonly row: Field & { readonly removesIf?: unknown };
  readonly value: unknown;
}

/** Takes any input, also invalid settings. Without `change`, the resource counts as having these settings already. */
export function entryWarnings(written: unknown, change?: EntryChange): Warning[] {
  const warnings: (Warning | undefined)[] = [];
  for (const setting of settingsIn(ENTRY_FIELDS, written)) {
    const { field, row, value } = setting;
    if (row.type === STREAM_FIELDS.deduplication.type)
      warnings.push(cacheSizeWarning(value, field));
    warnings.push(secondsWarning(setting));
    if (change && lengthOf(value) !== lengthOf(valueAt(change.before, field)))
      warnings.push(unitWarning(setting));
  }
  return warnings.filter((warning) => warning !== undefined);
}

/** The doubtful settings that a declaration may not introduce. One that the resource has already passes (SPEC IN31). */
export function misreadSettings(written: unknown, { before }: EntryChange): Misreading[] {
  return settingsIn(ENTRY_FIELDS, written)
    .filter(({ field, value }) => lengthOf(value) !== lengthOf(valueAt(before, field)))
    .flatMap((setting) => secondsWarning(setting) ?? []);
}

/** Includes the parts of a setting. Other objects, such as filters, are user data. */
function settingsIn(table: FieldTable, written: unknown, path = ''): WrittenSetting[] {
  return Object.entries(asFields(written)).flatMap(([key, value]) => {
    const name = key.replaceAll('-', '_');
    const row = Object.hasOwn(table, name) ? table[name] : undefined;
    if (row === undefined) return [];
    const field = path + key;
    const { shape } = row.type;
    const parts = shape.kind === 'object' ? settingsIn(shape.table, value, `${field}.`) : [];
    return [{ field, row, value }, ...parts];
  });
}

/** A policy's keys can have hyphens or underscores. */
function valueAt(settings: unknown, field: string): unknown {
  return field.split('.').reduce((parent, key) => {
    const fields = asFields(parent);
    return fields[key.replaceAll('-', '_')] ?? fields[key.replaceAll('_', '-')];
  }, settings);
}

function lengthOf(value: unknown): number | undefined {
  if (typeof value !== 'string' && typeof value !== 'number') return undefined;
  const parsed = parseDuration(value);
  return parsed.kind === 'ok' ? parsed.ms : undefined;
}

/** Seconds that are sent as milliseconds would end every wait a thousand times too early. */
function secondsWarning({ field, row, value }: WrittenSetting): Warning | undefined {
  const { shape } = row.type;
  if (shape.kind !== 'duration' || typeof value !== 'number' || !looksLikeSeconds(value, shape))
    return undefined;
  return {
    code: 'duration_in_milliseconds',
    field,
    message: `${field} ${value} means ${value} milliseconds; add a unit, such as "${formatDuration(value * 1_000)}" if you meant seconds, or "${value}ms"`,
  };
}

/** For an `m` that may mean months where less removes messages, and an `M` that may mean minutes in a delay. */
export function unitWarning({ field, row, value }: WrittenSetting): Warning | undefined {
  const { shape } = row.type;
  if (shape.kind !== 'duration' || typeof value !== 'string') return undefined;
  const [, amount, unit] = BARE_UNIT.exec(value) ?? [];
  const ending = Number(amount) === 1 ? '' : 's';
  const inMinutes = `"${amount}min"`;
  const inMonths = `"${amount}month${ending}"`;
  const meaning = (text: string): Warning => ({
    code: AMBIGUOUS_UNIT,
    field,
    message: `${field} ${value} means ${amount} ${text}`,
  });
  if (unit === 'm' && row.removesIf === 'lowered')
    return meaning(
      `minute${ending}, the same as ${inMinutes}; if you meant months, write ${inMonths}`,
    );
  if (unit !== 'M' || !shape.isDelay) return undefined;
  const isTooLong = (lengthOf(value) ?? 0) > (shape.max ?? Number.POSITIVE_INFINITY);
  const remark = isTooLong ? 'which is above the maximum' : `the same as ${inMonths}`;
  return meaning(`month${ending}, ${remark}; if you meant minutes, write ${inMinutes}`);
}
