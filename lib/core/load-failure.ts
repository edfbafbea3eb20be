/** A function loads some libraries on first use, so a call of one can fail for a reason other than its input (SPEC DR8). */
import { asFields } from '../wire/fields.ts';

/** The `name` of the error that the function bundles throw. */
export const LOAD_FAILURE = 'LoadFailure';

/** For a `catch` that takes an error for invalid input or damaged data. */
export function rethrowLoadFailure(error: unknown): void {
  if (asFields(error)['name'] === LOAD_FAILURE) throw error;
}
