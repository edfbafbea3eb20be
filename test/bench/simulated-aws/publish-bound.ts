/**
 * A run in virtual time takes as long as the CPU needs for its publishes, so their number is bounded. A row then stays
 * under ten minutes with all its seeds. A `VARVE_BENCH_SIZE` above 1 raises the bound.
 */
import { BENCH_SIZE } from './bench-size.ts';

/** For each seed. A batch counts once. */
export const PUBLISHES_MAX = 150_000 * Math.max(BENCH_SIZE, 1);

interface Load {
  /** Publishes a second. */
  readonly rate: number;
  readonly seconds: number;
}

/** For a row that measures a rate: the load ends sooner if it exceeds the bound. */
export function shortenToBound<Given extends Load>(load: Given): Given {
  return { ...load, seconds: Math.min(load.seconds, PUBLISHES_MAX / load.rate) };
}

/** For a row that needs its whole duration: the load is slower if it exceeds the bound. */
export function slowToBound<Given extends Load>(load: Given): Given {
  return { ...load, rate: Math.min(load.rate, PUBLISHES_MAX / load.seconds) };
}
