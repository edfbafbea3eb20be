/** Spreads retries in time. Separate from aws-call.ts, so that the protocol does not load the SDK. */
import type { Random } from '../../../ports/random.ts';

/** A uniformly random part of `ms`, in whole milliseconds. */
export function jittered(ms: number, random: Random): number {
  return Math.round((ms * Number.parseInt(random.hex128().slice(0, 8), 16)) / 2 ** 32);
}
