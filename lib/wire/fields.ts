/** Narrows values from outside: parsed JSON, caught errors and the arguments of JavaScript callers. Any layer may import it. */

export type Fields = Readonly<Record<string, unknown>>;

/** An object that is not an array. */
export function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Lets any value be asked for a field, whose type is then unknown. `null` and `undefined` have none. */
export function asFields(value: unknown): Fields {
  // biome-ignore lint/plugin: this is where its result gets a type.
  return Object(value);
}
