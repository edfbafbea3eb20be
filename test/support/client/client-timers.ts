/** Client timers that never wait for real time. */
import type { Timer } from '../../../lib/client/shared/timer.ts';
import type { ManualClock } from '../manual-clock.ts';

/** Separates back-off, `Retry-After` and linger (shorter) from heartbeats and other limits (longer). */
const PATIENCE_MS_MIN = 20_000;

export interface PromptTimer extends Timer {
  /** The requested waits in order, excluding response timeouts. */
  readonly waits: readonly number[];
}

/** Waits end immediately, and response timeouts never fire. */
export function createPromptTimer(): PromptTimer {
  const waits: number[] = [];
  return {
    waits,
    after(ms, run) {
      if (ms >= PATIENCE_MS_MIN || run.name === 'timeOut') return () => undefined;
      waits.push(ms);
      const handle = setImmediate(run);
      return () => clearImmediate(handle);
    },
  };
}

export interface ManualTimer extends Timer {
  /** The durations of the pending timers. */
  waiting(): readonly number[];
  /** Fires a pending timer with this duration. Throws if there is none. */
  fire(ms: number): void;
}

export function createManualTimer(): ManualTimer {
  const waits = new Set<{ readonly ms: number; run(): void }>();
  return {
    after(ms, run) {
      const wait = { ms, run };
      waits.add(wait);
      return () => waits.delete(wait);
    },
    waiting: () => [...waits].map(({ ms }) => ms),
    fire(ms) {
      const wait = [...waits].find((one) => one.ms === ms);
      if (wait === undefined) throw new Error(`nothing waits ${ms} ms`);
      waits.delete(wait);
      wait.run();
    },
  };
}

/** Runs on the API's clock, so that the client and the service agree about leases and timeouts. */
export function timerOf(clock: ManualClock): Timer {
  return { now: () => clock.elapsedMs(), after: (ms, run) => clock.alarm(ms, run) };
}
