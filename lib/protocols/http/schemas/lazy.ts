/**
 * Lazy schemas. Building all of them at startup would add 10 ms. They are memoized, because a named schema must
 * be a single instance.
 */

import type * as z from 'zod';
import type { RawJson } from '../shared/response.ts';
export function lazy<Value>(make: () => Value): () => Value {
  let cached: { readonly value: Value } | undefined;
  return () => {
    cached ??= { value: make() };
    return cached.value;
  };
}

/** The read-only type of the values that a lazy schema describes. */
export type Json<Make extends () => z.ZodType> = DeepReadonly<z.output<ReturnType<Make>>>;

type DeepReadonly<Value> = Value extends object
  ? { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> }
  : Value;

/** Marks a response field that the handler supplies as JSON text. The schema only documents it. */
export function verbatim(schema: z.ZodType): z.ZodType<RawJson> {
  return schema as z.ZodType<RawJson>;
}
