/** An open-loop load in virtual time: requests begin at random, whether or not earlier ones have ended. */
import type { Clock } from '../../../lib/ports/clock.ts';
import { seededRandom } from '../../support/seeded-random.ts';

export interface Arrivals {
  /** Requests a second, on average. */
  readonly rate: number;
  readonly seconds: number;
  readonly seed: number;
  /** Ends the arrivals before the time is up. */
  readonly signal?: AbortSignal;
}

interface Time {
  readonly clock: Pick<Clock, 'elapsedMs'>;
  sleep(ms: number): Promise<void>;
}

/** Calls `send` at the times of a Poisson process. Resolves when the time is up and every request has ended. */
export async function sendAtRandom<Result>(
  { clock, sleep }: Time,
  { rate, seconds, seed, signal }: Arrivals,
  send: (index: number, random: () => number) => Promise<Result>,
): Promise<Result[]> {
  const random = seededRandom(seed);
  const endMs = clock.elapsedMs() + 1_000 * seconds;
  const requests: Promise<Result>[] = [];
  let atMs = clock.elapsedMs();
  while (rate > 0 && atMs < endMs && !signal?.aborted) {
    if (atMs - clock.elapsedMs() >= 1) await sleep(atMs - clock.elapsedMs());
    requests.push(send(requests.length, random));
    atMs -= (1_000 * Math.log(1 - random())) / rate;
  }
  if (!signal?.aborted) await sleep(endMs - clock.elapsedMs());
  return await Promise.all(requests);
}
