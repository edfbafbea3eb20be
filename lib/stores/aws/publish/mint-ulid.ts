/** Generates object ids above the stream's horizon, as commits require. */

import type { Clock } from '../../../ports/clock.ts';
import type { Random } from '../../../ports/random.ts';
import {
  compareBytes,
  encodeUlid,
  ULID_BYTES,
  type Ulid,
  ulidOf,
  ulidTimeMs,
} from '../../format/ulid.ts';

interface MintSource {
  readonly clock: Clock;
  readonly random: Random;
}

export function mintUlid({ clock, random }: MintSource, horizon?: Uint8Array): Ulid {
  const ulid = encodeUlid(clock.nowMs(), random.hex128());
  if (horizon === undefined || compareBytes(ulid, horizon) > 0) return ulid;

  // The horizon may be the id of an instance whose clock runs ahead.
  const beyondMs = horizon.length === ULID_BYTES ? ulidTimeMs(ulidOf(horizon)) + 1 : 0;
  return encodeUlid(Math.max(clock.nowMs(), beyondMs), random.hex128());
}

/** A new idempotency token for a transaction. */
export function transactionToken(source: MintSource): string {
  return Buffer.from(mintUlid(source)).toString('hex');
}
