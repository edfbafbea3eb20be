/** An edit is the stored value with the user's changes, and nothing else (SPEC CF8). */
import { asFields, type Fields } from '../../wire/fields.ts';
import { type Field, parsed, type Texts, textsOf } from './schema-fields.ts';

export const UNCHANGED = 'Nothing was changed.';

/** The inputs whose text differs from the one that the form started with. */
export function touchedTexts(initial: Texts, texts: Texts): Texts {
  return Object.fromEntries(
    Object.entries(texts).filter(([name, text]) => name in initial && text !== initial[name]),
  );
}

/** Undefined removes the value, and then each object that has become empty. */
function withValue(stored: unknown, [name, ...path]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  const fields = { ...asFields(stored), [name]: withValue(asFields(stored)[name], path, value) };
  const entries = Object.entries(fields).filter(([, one]) => one !== undefined);
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** The settings that have a touched field, each with its other fields as they are stored. A cleared one is null. */
export function changesOf(fields: readonly Field[], stored: object, texts: Texts): Fields {
  const touched = touchedTexts(textsOf(fields, stored), texts);
  const settings = new Set<string>();
  let edited: unknown = stored;
  for (const field of fields) {
    const text = touched[field.name];
    if (text === undefined) continue;
    const path = field.name.split('.');
    edited = withValue(edited, path, parsed(field, text));
    settings.add(path[0] ?? '');
  }
  return Object.fromEntries([...settings].map((name) => [name, asFields(edited)[name] ?? null]));
}
