/** A clock that only tests advance. */
import type { Clock } from '../../lib/ports/clock.ts';

export interface ManualClock extends Clock {
  set(ms: number): void;
  /** Advances the clock and runs the timers that become due. */
  advance(ms: number): Promise<void>;
  /** The number of pending sleeps and alarms. */
  waiting(): number;
  /** Like {@link advance}, but stops at each timer. */
  run(ms: number): Promise<void>;
  /** The time until the earliest of them, or infinity. */
  untilNextMs(): number;
}

interface Wait {
  readonly at: number;
  finish(): void;
}

export function createManualClock(startMs: number): ManualClock {
  let nowMs = startMs;
  // Monotonic, even if the wall clock is set back.
  let elapsedMs = 0;
  const waits = new Set<Wait>();

  return {
    nowMs: () => nowMs,
    elapsedMs: () => elapsedMs,
    set: (ms) => {
      nowMs = ms;
    },
    async advance(ms) {
      nowMs += ms;
      elapsedMs += ms;
      for (const wait of [...waits]) if (wait.at <= elapsedMs) wait.finish();
      await settle();
    },
    async run(ms) {
      const endMs = elapsedMs + ms;
      await settle();
      while (elapsedMs < endMs) {
        const nextMs = Math.min(endMs, ...waits.values().map(({ at }) => at));
        await this.advance(Math.max(Math.ceil(nextMs - elapsedMs), 0));
      }
    },
    waiting: () => waits.size,
    untilNextMs: () => Math.max(Math.min(...[...waits].map(({ at }) => at)) - elapsedMs, 0),
    alarm(ms, ring) {
      const finish = () => {
        waits.delete(wait);
        ring();
      };
      const wait: Wait = { at: elapsedMs + ms, finish };
      waits.add(wait);
      return () => waits.delete(wait);
    },
    wait: (ms, signal) =>
      new Promise((resolve) => {
        const finish = () => {
          waits.delete(wait);
          signal.removeEventListener('abort', finish);
          resolve();
        };
        const wait: Wait = { at: elapsedMs + ms, finish };
        waits.add(wait);
        signal.addEventListener('abort', finish, { once: true });
        if (signal.aborted || ms <= 0) finish();
      }),
  };
}

/** Lets pending promises and immediates run. */
export async function settle(): Promise<void> {
  for (let round = 0; round < 8; round++)
    await new Promise<void>((resolve) => setImmediate(resolve));
}
