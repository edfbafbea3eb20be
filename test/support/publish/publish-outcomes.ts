/** Converts a client publisher's results to comparable values. */
import { ClientError } from '../../../lib/client/shared/client-error.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';

/** A failure without side effects. */
export const UNAVAILABLE = new StoreError('full', { kind: 'unavailable', sideEffects: 'none' });
/** A failure with possible side effects. */
export const TIMED_OUT = new StoreError('late', { kind: 'timeout', sideEffects: 'possible' });

/** Returns the result, or the error's code, side effects and message. */
export async function outcome(published: Promise<object>): Promise<unknown> {
  try {
    return await published;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const { code, sideEffects, message } = error;
    return { code, sideEffects, message };
  }
}
