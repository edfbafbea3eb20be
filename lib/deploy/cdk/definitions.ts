/** The types of a definitions document and its check at synthesis, both derived from the API's parsers (SPEC CDK2). */

import type { EXCHANGE_FIELDS } from '../../core/exchanges/parse-exchange.ts';
import { GROUP_ALIASES, type GROUP_INPUT } from '../../core/groups/parse-group.ts';
import type { STREAM_FIELDS } from '../../core/log/settings.ts';
import { type BINDING_FIELDS, parseDefinitions } from '../../core/policies/parse-definitions.ts';
import type { POLICY_FIELDS } from '../../core/policies/policy.ts';
import type { PUSH_FIELDS } from '../../core/push/parse-target.ts';
import { QUEUE_ALIASES, type QUEUE_INPUT } from '../../core/queues/queue-settings.ts';
import type { SCHEDULE_FIELDS } from '../../core/schedules/parse-schedule.ts';
import {
  PARTITIONS_MAX,
  partitionName,
  type SuperStreamName,
} from '../../core/super-streams/super-stream.ts';
import { type AliasTable, withoutAliases } from '../../core/values/field-aliases.ts';
import { type DeclaredOf, type FieldTable, tryParse } from '../../core/values/field-table.ts';
import { asFields, isFields } from '../../wire/fields.ts';

/** Fields as in the HTTP API, in snake_case. */
export type Fields = { readonly [field: string]: unknown };
export type Sections = { readonly [section: string]: readonly Fields[] };
/** The entries to import, at the position of their declaration. An entry that stays has none. */
export type Changes = { readonly [section: string]: readonly (readonly Fields[])[] };

/** The values that may remove or repeat messages, by the name of their resource or policy, or by `STREAM/GROUP`. */
export type AcceptLoss = { readonly [name: string]: Fields };

/** A parsed value as it is written: a duration can be text, and a name has no brand. */
type Written<Value> = Value extends number
  ? number | string
  : Value extends string
    ? keyof Value extends keyof string
      ? Value
      : string
    : Value extends object
      ? { readonly [Name in keyof Value]?: Written<Value[Name]> | null }
      : Value;
type Settings<Table extends FieldTable> = Written<DeclaredOf<Table>>;
type Entries<Table extends FieldTable, More = unknown> = readonly (Settings<Table> & {
  name: string;
} & More)[];
type Pushed = { push?: Settings<typeof PUSH_FIELDS> };

export type PushSettings = Omit<
  Settings<typeof PUSH_FIELDS>,
  'function' | 'url' | 'secrets' | 'authorization' | 'headers'
>;

export type Definitions = {
  streams?: Entries<typeof STREAM_FIELDS>;
  super_streams?: Entries<
    Omit<typeof STREAM_FIELDS, 'delete_after'>,
    { partitions: number } | { binding_keys: readonly string[] }
  >;
  queues?: Entries<typeof QUEUE_INPUT, Pushed>;
  groups?: Entries<
    typeof GROUP_INPUT,
    Pushed & { start?: string | number } & ({ stream: string } | { super_stream: string })
  >;
  exchanges?: Entries<typeof EXCHANGE_FIELDS>;
  bindings?: readonly Settings<typeof BINDING_FIELDS>[];
  schedules?: Entries<typeof SCHEDULE_FIELDS, { message: Fields }>;
  policies?: Entries<typeof POLICY_FIELDS>;
  operator_policies?: Entries<typeof POLICY_FIELDS>;
};

export const POLICY_SECTIONS: readonly string[] = ['policies', 'operator_policies'];

/** Identifies an entry within its section. */
export function nameOf(entry: {
  stream?: unknown;
  super_stream?: unknown;
  name?: unknown;
}): string {
  const { stream, super_stream, name } = entry;
  return JSON.stringify({ stream, super_stream, name }, (_, value) => value ?? undefined);
}

const ALIASES: Readonly<Record<string, AliasTable>> = {
  queues: QUEUE_ALIASES,
  groups: GROUP_ALIASES,
};

/** In the spelling of an export. An invalid entry stays as it is, for the import to reject. */
export function inStoredSpelling(sections: Sections): Sections {
  const respelled = Object.entries(sections).map(([section, entries]) => [
    section,
    entries.map((entry) => {
      const parsed = tryParse(() => ({ fields: withoutAliases(ALIASES[section] ?? {}, entry) }));
      return parsed.kind === 'ok' ? parsed.fields : entry;
    }),
  ]);
  return Object.fromEntries(respelled);
}

export function entriesOf(changes: Changes): Sections {
  return Object.fromEntries(Object.entries(changes).map(([section, all]) => [section, all.flat()]));
}

/** The names of the partitions of a super stream's entry. */
export function partitionsIn({ name, partitions, binding_keys: keys }: Fields): string[] {
  const length = Math.min(Array.isArray(keys) ? keys.length : Number(partitions), PARTITIONS_MAX);
  return Array.from({ length }, (_, number) => partitionName(name as SuperStreamName, number));
}

const NAMES = [
  'name',
  'stream',
  'super_stream',
  'queue',
  'exchange',
  'source',
  'destination',
  'function',
  'dead_letter_queue',
];
/** The errors that no value of another field could prevent. */
const CERTAIN =
  /unknown field|must be (?:an integer|a number|true or false|one of).*, not (?!null)/;

/** A token in a name or URL gets a stand-in. Any other is left unset, so its entry is checked only in part. */
export function definitionErrors(
  sections: Sections,
  isToken: (value: unknown) => boolean,
): string[] {
  const tokens: unknown[] = [];
  let isPartial = false;
  const standIn = (token: unknown, key: string) => {
    if (!tokens.includes(token)) tokens.push(token);
    if (NAMES.includes(key)) return `token-${tokens.indexOf(token)}`;
    if (key === 'url') return 'https://token.example';
    isPartial = true;
    return null;
  };
  const known = (value: unknown, key: string): unknown => {
    if (isToken(value)) return standIn(value, key);
    if (Array.isArray(value)) return value.map((one) => known(one, ''));
    if (!isFields(value)) return value;
    const set = Object.entries(value).filter(([, one]) => one !== undefined);
    return Object.fromEntries(set.map(([name, one]) => [name, known(one, name)]));
  };
  let entries = Object.entries(sections).flatMap(([section, all]) =>
    all.map((entry, at) => {
      isPartial = false;
      const fields = { ...asFields(known(entry, '')) };
      if (section === 'groups' && 'filter' in fields)
        fields['filter'] = JSON.stringify(fields['filter']);
      return { section, path: `${section}[${at}]`, fields, isPartial };
    }),
  );
  const list = (key?: string) => entries.filter(({ section }) => !key || section === key);
  const entryAt = (path: string) => list(path.split('[')[0])[Number(/\[(\d+)/.exec(path)?.[1])];
  const document = {
    keys: Object.keys(sections),
    hasField: (name: string, key?: string) => list(key).some(({ fields }) => name in fields),
    text: () => undefined,
    list: (key: string) => list(key).map(({ fields }) => fields),
  };
  for (;;) {
    const parsed = tryParse(() => ({ steps: [...parseDefinitions(document, undefined)] }));
    if (parsed.kind === 'ok') return [];
    const entry = entryAt(parsed.field);
    const reason = parsed.reason.replace(/\w+\[\d+\]/g, (path) => entryAt(path)?.path ?? path);
    if (!entry?.isPartial || CERTAIN.test(reason)) return [`definitions: ${reason}`];
    entries = entries.filter((one) => one !== entry);
  }
}
