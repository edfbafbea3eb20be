/** Settings that are another spelling of stored ones. They are replaced on input, and never stored or returned (SPEC Q1). */

import { describeValue } from '../quote.ts';
import { type Field, type Fields, invalidSetting } from './field-table.ts';

export interface Alias extends Field {
  /** The stored fields that a parsed value stands for. For null, each is null. */
  expand(value: unknown): Fields;
  /** Whether a stored field that is given as well says the same in other words. */
  isEquivalent?(field: string, given: unknown): boolean;
}

export type AliasTable = Readonly<Record<string, Alias>>;

/** A null yields to the other spelling, so an alias can be added to a description. Throws FieldError. */
export function withoutAliases(aliases: AliasTable, input: Fields): Fields {
  const fields = { ...input };
  for (const [name, alias] of Object.entries(aliases)) {
    const written = input[name];
    delete fields[name];
    if (written === undefined) continue;
    const parsed = written === null ? null : alias.type.parse(written, name);
    for (const [field, value] of Object.entries(alias.expand(parsed))) {
      const given = input[field] ?? value;
      if (value !== null && given !== value && !alias.isEquivalent?.(field, given))
        throw invalidSetting(
          name,
          `${describeValue(written)} means ${field} ${describeValue(value)}, not ${describeValue(given)}; remove one of the two`,
        );
      fields[field] = value ?? given;
    }
  }
  return fields;
}
