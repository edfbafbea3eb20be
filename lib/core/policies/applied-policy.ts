/** The policy values that are stored with a resource, and how they combine with its own settings (SPEC POL3, POL5). */
import type { Fields } from '../values/field-table.ts';

export type SettingSource = 'argument' | 'default' | `policy:${string}` | `operator:${string}`;

/** By setting name. Stored as JSON under these field names. */
export type AppliedPolicy = Readonly<
  Record<string, { readonly value: unknown; readonly source: SettingSource }>
>;

/** The lower of two numbers wins. Any other value, and a tie, keeps what is already set. */
export function overrides(value: unknown, current: unknown): boolean {
  return (
    current === undefined ||
    (typeof value === 'number' && typeof current === 'number' && value < current)
  );
}

export function withPolicy<Declared extends Fields>(
  declared: Declared,
  policy: AppliedPolicy | undefined,
): Declared {
  if (policy === undefined) return declared;
  const winning = Object.entries(policy).filter(([name, { value }]) =>
    overrides(value, declared[name]),
  );
  return { ...declared, ...Object.fromEntries(winning.map(([name, { value }]) => [name, value])) };
}

export function settingSource(
  name: string,
  declared: unknown,
  policy: AppliedPolicy | undefined,
): SettingSource {
  const applied = policy?.[name];
  if (applied && overrides(applied.value, declared)) return applied.source;
  return declared === undefined ? 'default' : 'argument';
}
