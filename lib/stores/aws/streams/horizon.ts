/**
 * The horizon is a ULID. Objects with older ids can no longer be committed and may be collected.
 */
import { encodeUlid, type Ulid } from '../../format/ulid.ts';

/**
 * Lets readers with presigned URLs finish after an object is dropped. Safety does not depend on it.
 */
export const GRACE_MS = 3_600_000;

/** The smallest ULID with this timestamp. */
export function horizonAt(timeMs: number): Ulid {
  return encodeUlid(Math.max(timeMs, 0), '0'.repeat(20));
}
