/**
 * The rate and the pauses of each key, after each step (SPEC K10, K11). Time is the latest clock of any instance that
 * has written the group, so skew and steps of the clock count once. A stalled write counts when it was planned.
 */
import type { KeyRate } from '../../../lib/core/fairness/settings.ts';
import { demand } from '../oracle/violation.ts';
import type { Source } from './ledger.ts';
import type { Place, Places } from './places.ts';

const CATCH_UP_MS = 250;

export class KeyRates {
  /** The fastest rate that may have been in force. */
  rate: KeyRate | undefined;
  /** The changes of the rate that were sent. Each may give every key its burst, and end its pause. */
  changes = 0;
  /** The keys whose workers delay messages without a pause. */
  readonly neverPaused = new Set<string>();
  readonly #source: Source;
  readonly #claimsMs = new Map<string, number[]>();
  readonly #pausedUntilMs = new Map<string, number>();
  #writtenMs = 0;
  #claimedMs = 0;

  constructor(source: Source) {
    this.#source = source;
    this.rate = source.settings.ratePerKey;
  }

  check(before: Places, places: Places): void {
    if (this.rate === undefined) return;
    const { log, items } = this.#source;
    const { usedMs } = items.root;
    this.#writtenMs = Math.max(this.#writtenMs, usedMs);
    for (const [at, place] of places) {
      const was = before.get(at);
      const key = log.messages[at].key && Buffer.from(log.messages[at].key).toString();
      // The key of a message that retention has passed is unknown.
      if (!key || !log.isStored(at)) continue;
      if (isClaimed(was, place, usedMs)) this.#claim(key, usedMs);
      const isDelayed = (place.row?.delays ?? 0) > (was?.row?.delays ?? 0);
      if (isDelayed && !this.neverPaused.has(key)) this.#pause(key, place.row.dueMs);
    }
  }

  /** When the key's latest claim or pause must have stopped holding it back. */
  freeMs(key: string): number {
    const { burst, perMs, messages } = this.rate;
    const claimedMs = this.#claimsMs.get(key)?.at(-1) ?? 0;
    return Math.max(claimedMs + (burst * perMs) / messages, this.#pausedUntilMs.get(key) ?? 0);
  }

  #claim(key: string, usedMs: number): void {
    const { burst, perMs, messages } = this.rate;
    // A change also forgets the clock.
    this.#claimedMs = this.changes > 0 ? usedMs : Math.max(this.#claimedMs, usedMs);
    const claimsMs = [...(this.#claimsMs.get(key) ?? []), this.#claimedMs];
    this.#claimsMs.set(key, claimsMs);
    for (const [index, sinceMs] of claimsMs.entries()) {
      const periodMs = this.#writtenMs - Math.min(...claimsMs.slice(index)) + CATCH_UP_MS;
      const count = claimsMs.length - index;
      demand(
        count <= (1 + this.changes) * burst + (periodMs * messages) / perMs,
        'OVER_KEY_RATE',
        () => `${count} of ${key} in ${this.#writtenMs - sinceMs} ms`,
      );
    }
    const leftMs = (this.#pausedUntilMs.get(key) ?? 0) - this.#writtenMs;
    demand(leftMs <= 0 || this.changes > 0, 'CLAIMED_IN_PAUSE', () => `${key}, ${leftMs} ms early`);
  }

  #pause(key: string, untilMs: number): void {
    this.#pausedUntilMs.set(key, Math.max(this.#pausedUntilMs.get(key) ?? 0, untilMs));
  }
}

/** One write can end an expired claim and make a new one. Merging open claims delivers nothing. */
function isClaimed(was: Place | undefined, { kind, claim }: Place, usedMs: number): boolean {
  if (kind !== 'leased' || claim.n === was?.claim?.n) return false;
  return was?.kind !== 'leased' || was.claim.deadlineMs <= usedMs;
}
