/** Warns of a message that has run for several leases, because the heartbeat keeps it from every other member (SPEC LR20). */
import type { GroupPlace } from '../resources/group-request.ts';
import { warnOnConsole } from '../shared/options.ts';
import { BEATS_PER_LEASE } from './keep-lease.ts';
import type { DeliveredMessage } from './received.ts';
import { type Handler, offsetText } from './work.ts';

const SLOW_LEASES = 3;

/** Serves one claim. Counts its heartbeats, so that a message needs no timer of its own. */
export class SlowHandlers {
  readonly #place: GroupPlace;
  readonly #slowSeconds: number;
  readonly #running = new Set<DeliveredMessage>();
  readonly #beats = new Map<DeliveredMessage, number>();

  constructor(place: GroupPlace, leaseMs: number) {
    this.#place = place;
    this.#slowSeconds = Math.round((leaseMs * SLOW_LEASES) / 1_000);
  }

  watch(handler: Handler): Handler {
    return async (message, context) => {
      this.#running.add(message);
      try {
        await handler(message, context);
      } finally {
        this.#running.delete(message);
      }
    };
  }

  /** Call at each heartbeat of `work`. */
  checkHandlers(): void {
    const { warn = warnOnConsole, path } = this.#place;
    for (const message of this.#running) {
      if (!this.#becomesSlow(message)) continue;
      warn(
        `the handler of ${path()} has run for about ${this.#slowSeconds} s at ${offsetText(message)}, and keeps that message for as long as it runs; give work() a timeout above your longest job`,
      );
    }
  }

  /** Call at each heartbeat of `claims`, whose loop shows progress only by settling. */
  checkLoop([first]: readonly DeliveredMessage[]): void {
    if (first === undefined || !this.#becomesSlow(first)) return;
    const { warn = warnOnConsole, path } = this.#place;
    warn(
      `a claims() loop of ${path()} has left ${offsetText(first)} unsettled for about ${this.#slowSeconds} s, and keeps that message until it continues; give slow calls a timeout, or raise the lease option for long jobs`,
    );
  }

  #becomesSlow(message: DeliveredMessage): boolean {
    const beats = (this.#beats.get(message) ?? 0) + 1;
    this.#beats.set(message, beats);
    return beats === SLOW_LEASES * BEATS_PER_LEASE;
  }
}
