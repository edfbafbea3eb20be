/**
 * Hedged GETs. About 1% of S3 responses take ten times as long as usual, which a page of many
 * objects often hits. A slow GET is duplicated and the first response wins. At most 5% of GETs are
 * hedged, to avoid adding load to a slow store.
 */
import type { Clock } from '../../../ports/clock.ts';
import type { Counter } from '../../../ports/meter.ts';

/** Latency is tracked separately for each class. */
export type SizeClass = 'small' | 'block' | 'large' | 'whole';

export interface HedgedGetOptions {
  readonly clock: Clock;
  readonly hedged: Counter;
}

type Get<Result> = (signal: AbortSignal) => Promise<Result>;

export interface HedgedGet {
  /** Rejects only if every attempt fails. */
  run<Result>(sizeClass: SizeClass, signal: AbortSignal, get: Get<Result>): Promise<Result>;
}

const SMALL_BYTES_MAX = 64 * 1_024;
/** A segment block is about 1 MiB. */
const BLOCK_BYTES_MAX = 2 * 1_024 * 1_024;
/** Enough samples to estimate p95, and few enough to follow changes. */
const WINDOW = 100;
const WINDOW_MIN = 20;
/** Used until there are enough samples. It allows for cold connections. */
const UNKNOWN_DELAY_MS = 500;
/** Hedging earlier costs more than it saves. */
const DELAY_MS_MIN = 50;
const HEDGES_PER_GET = 0.05;
/** Caps the burst of hedges after a quiet period. */
const CREDIT_MAX = 10;

export function rangeSizeClass(bytes: number): SizeClass {
  if (bytes <= SMALL_BYTES_MAX) return 'small';
  return bytes <= BLOCK_BYTES_MAX ? 'block' : 'large';
}

export function createHedgedGet({ clock, hedged }: HedgedGetOptions): HedgedGet {
  const durations = new Map<SizeClass, RecentDurations>();
  let credit = 1;

  function takeCredit(): boolean {
    if (credit < 1) return false;
    credit -= 1;
    hedged.add(1);
    return true;
  }

  return {
    run(sizeClass, signal, get) {
      const recent = durations.getOrInsertComputed(sizeClass, () => new RecentDurations());
      credit = Math.min(CREDIT_MAX, credit + HEDGES_PER_GET);
      const timed: typeof get = async (either) => {
        const startMs = clock.elapsedMs();
        const response = await get(either);
        recent.add(clock.elapsedMs() - startMs);
        return response;
      };
      return firstResponse(timed, signal, (send) =>
        clock.alarm(recent.hedgeDelayMs(), () => {
          if (takeCredit()) send();
        }),
      );
    },
  };
}

/** `whenSlow` schedules the second attempt and returns a function that cancels it. */
function firstResponse<Result>(
  get: Get<Result>,
  signal: AbortSignal,
  whenSlow: (send: () => void) => () => void,
): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  const over = new AbortController();
  const abort = () => over.abort();
  // AbortSignal.any, and an abort that nothing waits for, would each add CPU time to every GET.
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort);
  let open = 0;
  const end = (settle: () => void) => {
    cancelHedge();
    settle();
    signal.removeEventListener('abort', abort);
    if (open > 0) abort();
  };
  const send = () => {
    open++;
    get(over.signal).then(
      (response) => {
        open--;
        end(() => resolve(response));
      },
      (error: unknown) => {
        open--;
        if (open === 0) end(() => reject(error));
      },
    );
  };
  const cancelHedge = whenSlow(send);
  send();
  return promise;
}

class RecentDurations {
  readonly #window: number[] = [];
  #next = 0;

  add(ms: number): void {
    this.#window[this.#next] = ms;
    this.#next = (this.#next + 1) % WINDOW;
  }

  /** The 95th percentile of recent latencies. */
  hedgeDelayMs(): number {
    if (this.#window.length < WINDOW_MIN) return UNKNOWN_DELAY_MS;
    const rising = new Float64Array(this.#window).sort();
    return Math.max(DELAY_MS_MIN, rising[Math.floor(rising.length * 0.95)] ?? 0);
  }
}
