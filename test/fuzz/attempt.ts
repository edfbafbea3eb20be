/** Captures a call's result or its expected rejection. Any other error is rethrown. */

type Refusal = abstract new (...given: never[]) => Error;

export type Attempt<Value> =
  | { readonly kind: 'ok'; readonly value: Value }
  | { readonly kind: 'refused'; readonly error: Error };

export function attempt<Value>(refusal: Refusal, call: () => Value): Attempt<Value> {
  try {
    return { kind: 'ok', value: call() };
  } catch (error) {
    if (error instanceof refusal) return { kind: 'refused', error };
    throw error;
  }
}
