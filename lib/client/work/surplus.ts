/** Returns what a worker has claimed for a fast handler and not started, once the handler has turned slow (SPEC LR46). */
import { ignored } from '../resources/group-request.ts';
import type { Timer } from '../shared/timer.ts';
import type { HeldClaim } from './claim.ts';
import type { DeliveredMessage } from './received.ts';

/** Ten times what the claim was sized for. */
const KEPT_MS = 1_000;

export class Surplus {
  readonly #claim: HeldClaim;
  readonly #timer: Timer;
  readonly #dueMs: number;
  readonly #cancel: () => void;
  readonly #started = new Set<DeliveredMessage>();
  #returned: Promise<unknown> | undefined;

  constructor(claim: HeldClaim, timer: Timer) {
    this.#claim = claim;
    this.#timer = timer;
    this.#dueMs = (timer.now?.() ?? Number.POSITIVE_INFINITY) + KEPT_MS;
    this.#cancel = timer.after(KEPT_MS, () => this.#return());
  }

  started(message: DeliveredMessage): void {
    this.#started.add(message);
  }

  /** If true, the surplus is on its way back, and no message may start. Handlers that never yield keep the timer from firing. */
  isDue(): boolean {
    if ((this.#timer.now?.() ?? 0) >= this.#dueMs) this.#return();
    return this.#returned !== undefined;
  }

  /** Rejects if the release failed. */
  async end(): Promise<void> {
    this.#cancel();
    await this.#returned;
  }

  #return(): void {
    const claim = this.#claim;
    if (this.#returned !== undefined) return;
    this.#returned = claim.release(claim.messages.filter((one) => !this.#started.has(one)));
    this.#returned.catch(ignored);
  }
}
