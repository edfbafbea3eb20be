/** The system clock. A finished wait removes its abort listener. */
import type { Clock } from '../ports/clock.ts';

export function createSystemClock(): Clock {
  return { nowMs: () => Date.now(), elapsedMs: () => performance.now(), alarm, wait };
}

function alarm(ms: number, callback: () => void): () => void {
  const timer = setTimeout(callback, ms);
  return () => clearTimeout(timer);
}

function wait(ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener('abort', end);
  });
}
