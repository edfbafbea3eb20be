/** Decides whether a reader that is behind asks for the largest pages (SPEC LR50, LR51). */

import { READ_BYTES_MAX } from '../../wire/request-limits.ts';
import { isTimeout, type Transport } from '../transport/transport.ts';
import { isSmallFunction } from './small-function.ts';

/** A link that is too slow for a large page then loses little time to further attempts. */
const PAGES_AFTER_TIMEOUT = 32;

/** For each client, how many more pages keep the default size. */
const defaultPagesLeft = new WeakMap<Transport, number>();

/** Calls `request` with the `max_bytes` to ask for, which is undefined for the default. */
export async function requestLarge<Result>(
  transport: Transport,
  request: (bytesMax: number | undefined) => Promise<Result>,
): Promise<Result> {
  const left = defaultPagesLeft.get(transport) ?? 0;
  if (left > 0) defaultPagesLeft.set(transport, left - 1);
  if (left > 0 || isSmallFunction()) return await request(undefined);
  try {
    return await request(READ_BYTES_MAX);
  } catch (error) {
    if (isTimeout(error)) defaultPagesLeft.set(transport, PAGES_AFTER_TIMEOUT);
    throw error;
  }
}
