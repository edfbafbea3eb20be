/** Checks stored JSON against its type. Unknown fields pass, because a newer build may have written them. */

import { isFields } from '../wire/fields.ts';
import { rethrowLoadFailure } from './load-failure.ts';
import type { Fields } from './values/field-table.ts';

type Check = (value: unknown) => boolean;
type Shape<Type> = (value: unknown) => value is Type;

export const isText: Check = (value) => typeof value === 'string';
export const isNumber: Check = Number.isFinite;
export const isBoolean: Check = (value) => typeof value === 'boolean';

export function oneOf(values: readonly unknown[]): Check {
  return (value) => values.includes(value);
}

export function optional(check: Check): Check {
  return (value) => value === undefined || check(value);
}

export function arrayOf(check: Check): Check {
  return (value) => Array.isArray(value) && value.every(check);
}

/** A field that is added to the type does not compile until it has a check. */
export function shape<Type = Fields>(checks: NoInfer<Record<keyof Type, Check>>): Shape<Type> {
  const entries = Object.entries<Check>(checks);
  return (value): value is Type =>
    isFields(value) && entries.every(([name, check]) => check(value[name]));
}

/** Undefined if the stored value is damaged. */
export function decodeJson<Type>(stored: unknown, isValid: Shape<Type>): Type | undefined {
  if (typeof stored !== 'string') return undefined;
  try {
    const value: unknown = JSON.parse(stored);
    return isValid(value) ? value : undefined;
  } catch (error) {
    rethrowLoadFailure(error);
    return undefined;
  }
}
