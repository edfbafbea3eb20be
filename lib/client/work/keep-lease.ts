/** The heartbeat that extends a claim's lease three times per lease period. */

import { linkAbort } from '../../wire/linked-abort.ts';
import { ignored } from '../resources/group-request.ts';
import type { Timer } from '../shared/timer.ts';
import type { HeldClaim } from './claim.ts';

export const BEATS_PER_LEASE = 3;

/** Runs until the returned function is called. `onBeat` continues after the claim is lost, as its handlers do. */
export function keepLease(claim: HeldClaim, timer: Timer, onBeat: () => void): () => void {
  const { leaseMs } = claim;
  const beatMs = Math.floor(leaseMs / BEATS_PER_LEASE);
  let attempt = linkAbort(claim.signal);
  let cancel = () => {};
  const wait = () => {
    cancel = timer.after(beatMs, () => {
      // A hung request could outlast the lease, so each heartbeat replaces the previous one.
      attempt.end();
      attempt = linkAbort(claim.signal);
      // A lost claim aborts its own signal. The next heartbeat retries any other failure.
      if (!claim.signal.aborted) claim.extend(leaseMs, attempt.signal).catch(ignored);
      wait();
      onBeat();
    });
  };
  wait();
  return () => {
    cancel();
    attempt.end();
  };
}
