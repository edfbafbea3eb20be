/** Timers and timeouts. The client waits only through `Timer`, so tests can replace it. */

export interface Timer {
  /** Returns a cancel function. */
  after(ms: number, run: () => void): () => void;
  /** Monotonic milliseconds. Without it, `work` claims only for its free slots, and a stop has no deadline. */
  now?(): number;
}

export const systemTimer: Timer = {
  // biome-ignore lint/style/noRestrictedGlobals: this is the client's source of time.
  now: () => performance.now(),
  after(ms, run) {
    const handle = setTimeout(run, ms);
    return () => clearTimeout(handle);
  },
};

/** For a date from outside, and for a frozen instance, in which only the wall clock is known to advance. */
export function wallMs(): number {
  // biome-ignore lint/style/noRestrictedGlobals: this is the client's source of time.
  return Date.now();
}

/** Absent in browsers. Read on load, so that fake timers in an application's tests do not stall the client. */
const { setImmediate: immediate } = globalThis as { setImmediate?: (run: () => void) => unknown };

/** Node's `fetch` takes two turns of the event loop to send a request on an open connection. A browser needs none. */
export function letRequestsLeave(): Promise<void> | undefined {
  return immediate && new Promise((resolve) => immediate(() => immediate(resolve)));
}

/** Rejects with the signal's reason when that aborts first. */
export function wait(timer: Timer, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = () => {
      cancel();
      signal.removeEventListener('abort', end);
      if (signal.aborted) reject(signal.reason);
      else resolve();
    };
    const cancel = timer.after(ms, end);
    signal.addEventListener('abort', end, { once: true });
    if (signal.aborted) end();
  });
}

export interface Patience {
  readonly timer: Timer;
  readonly ms: number;
  readonly signal: AbortSignal;
  /** The timeout's error message. */
  readonly fault: string;
}

/** Uses a race because some `fetch` implementations and response bodies ignore abort signals. */
export async function within<Result>(
  { timer, ms, signal, fault }: Patience,
  work: Promise<Result>,
): Promise<Result> {
  let stop = () => {};
  const end = new Promise<never>((_resolve, reject) => {
    const abort = () => reject(signal.reason);
    const timeOut = () => reject(new Error(fault));
    const cancel = timer.after(ms, timeOut);
    signal.addEventListener('abort', abort, { once: true });
    if (signal.aborted) abort();
    stop = () => {
      cancel();
      signal.removeEventListener('abort', abort);
    };
  });
  try {
    return await Promise.race([work, end]);
  } finally {
    stop();
  }
}
