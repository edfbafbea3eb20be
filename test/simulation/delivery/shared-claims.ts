/** An expired lease is the last attempt only of a message that its member held alone (SPEC S22). */
import { laneOfClaim } from '../../../lib/core/groups/group-state.ts';
import { demand } from '../oracle/violation.ts';
import { SKEW_MS_END } from '../simulated-clock.ts';
import type { Places } from './places.ts';

export class SharedClaims {
  /** The numbers of the claims whose member held two messages at once, on every clock. */
  readonly #shared = new Set<number>();

  check(before: Places, places: Places, { maxAttempts, nowMs }): void {
    for (const [at, { kind, row }] of places) {
      const claim = before.get(at)?.claim;
      if (kind === 'leased' || claim === undefined || maxAttempts === 1) continue;
      const isLast = kind === 'dead' || row?.failures >= maxAttempts;
      demand(
        !(isLast && row.reason === 'lease_expired' && this.#shared.has(claim.n)),
        'DIED_OF_SHARED_CRASH',
        () => `offset ${at} in claim ${claim.n}`,
      );
    }
    const open = [...places.values()].flatMap(({ claim }) =>
      claim?.deadlineMs > nowMs + SKEW_MS_END ? claim : [],
    );
    for (const held of Map.groupBy(open, ({ n, order }) => `${laneOfClaim(n)} ${order}`).values())
      if (held.length > 1) for (const { n } of held) this.#shared.add(n);
  }
}
