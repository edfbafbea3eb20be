/**
 * Runs readers in time slices, yielding to the event loop between them. Otherwise a thousand followers that
 * become ready together would block all other requests.
 */

/** Target duration of a slice. */
const TURN_MS_MAX = 2;

export interface Turns {
  /** Waits for a slice; resolves immediately if idle. */
  take(): Promise<void>;
  /** The number of waiting callers. */
  count(): number;
}

export interface AllTurns {
  /** For followers, whose pieces take up to a millisecond. */
  readonly live: Turns;
  /** Large pages: each takes milliseconds. */
  readonly pages: Turns;
}

export function createAllTurns(): AllTurns {
  return { live: createTurns({ batchSizeMax: 32 }), pages: createTurns({ batchSizeMax: 1 }) };
}

export interface TurnsOptions {
  /** Maximum callers per slice. */
  readonly batchSizeMax: number;
  readonly nowMs?: () => number;
}

export function createTurns({
  batchSizeMax,
  nowMs = () => performance.now(),
}: TurnsOptions): Turns {
  let waiting: (() => void)[] = [];
  let isRunning = false;
  /** Callers per slice: halved after a slow slice, doubled after a fast one. */
  let batchSize = 1;
  let begunMs = 0;

  function begin(): void {
    isRunning = true;
    begunMs = nowMs();
    setImmediate(end);
  }

  function end(): void {
    const tookMs = nowMs() - begunMs;
    batchSize =
      tookMs > TURN_MS_MAX ? Math.ceil(batchSize / 2) : Math.min(batchSize * 2, batchSizeMax);
    isRunning = false;
    if (waiting.length === 0) return;

    const next = waiting.slice(0, batchSize);
    waiting = waiting.slice(batchSize);
    for (const resolve of next) resolve();
    begin();
  }

  return {
    count: () => waiting.length,
    take() {
      if (isRunning || waiting.length > 0) {
        return new Promise((resolve) => {
          waiting.push(resolve);
        });
      }
      begin();
      return Promise.resolve();
    },
  };
}
