/** Measures total and store time for `Server-Timing`. Overlapping store calls count once. */

import type { Clock } from '../../../ports/clock.ts';
import type { Components } from '../../../services/components.ts';

export class RequestTiming {
  readonly #clock: Clock;
  readonly #startMs: number;
  #isStoreUsed = false;
  /** The number of calls in flight, and when the first began. */
  #open = 0;
  #openMs = 0;
  #storeMs = 0;
  #headMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startMs = clock.elapsedMs();
  }

  /** Time until the response headers were built, or until now. */
  headMs(): number {
    return this.#headMs ?? this.#clock.elapsedMs() - this.#startMs;
  }

  async within<Result>(work: () => Promise<Result>): Promise<Result> {
    this.enterStore();
    try {
      return await work();
    } finally {
      this.leaveStore();
    }
  }

  enterStore(): void {
    this.#isStoreUsed = true;
    if (this.#open++ === 0) this.#openMs = this.#clock.elapsedMs();
  }

  leaveStore(): void {
    if (--this.#open === 0) this.#storeMs += this.#clock.elapsedMs() - this.#openMs;
  }

  /** Call when building the headers. Undefined if the store was not used. */
  serverTiming(): string | undefined {
    if (!this.#isStoreUsed) return undefined;
    const nowMs = this.#clock.elapsedMs();
    const storeMs = this.#storeMs + (this.#open > 0 ? nowMs - this.#openMs : 0);
    this.#headMs = nowMs - this.#startMs;
    return `store;dur=${millis(storeMs)}, total;dur=${millis(this.#headMs)}`;
  }
}

/** Formats integers, which is three times faster than formatting a fraction. */
function millis(ms: number): string {
  const micros = Math.round(ms * 1000);
  return `${Math.floor(micros / 1000)}.${String(1000 + (micros % 1000)).slice(1)}`;
}

/** A per-request view of the components that records the time spent in store calls. */
export function timedComponents(components: Components, timing: RequestTiming): Components {
  const handler: ProxyHandler<object> = {
    get(port, name) {
      const method: unknown = Reflect.get(port, name);
      if (typeof method !== 'function') return method;
      return (...args: unknown[]) => timing.within(() => method.apply(port, args));
    },
  };
  const timed = <Port extends object>(port: Port) => new Proxy<Port>(port, handler);
  return {
    ...components,
    log: timed(components.log),
    catalog: timed(components.catalog),
    consumers: timed(components.consumers),
    exchanges: timed(components.exchanges),
    superStreams: timed(components.superStreams),
    policies: timed(components.policies),
    timers: timed(components.timers),
    schedules: timed(components.schedules),
    groups: timed(components.groups),
    appends: timed(components.appends),
  };
}
