/** The requests of a `work()` loop, which sleeps for longer after each empty poll (lib/client/read/polling.ts). */

const FIRST_SLEEP_SECONDS = 0.25;
const SLEEP_SECONDS_MAX = 5;
/** Assumed. It limits the messages of one receive. */
export const WORKER_CONCURRENCY = 10;

export interface WorkerPolls {
  readonly emptyPerSecond: number;
  readonly receivesPerSecond: number;
}

/** For publishes that arrive at random. A cycle lasts from one receive to the next that finds messages. */
export function workerPolls(publishesPerSecond: number, batch: number): WorkerPolls {
  let polls = 0;
  let cycleSeconds = 0;
  let emptyChance = 1;
  for (let seconds = FIRST_SLEEP_SECONDS; seconds < SLEEP_SECONDS_MAX; seconds *= 2) {
    polls += emptyChance;
    cycleSeconds += emptyChance * seconds;
    emptyChance *= Math.exp(-publishesPerSecond * seconds);
  }
  const longestSleeps = emptyChance / -Math.expm1(-publishesPerSecond * SLEEP_SECONDS_MAX);
  cycleSeconds += longestSleeps * SLEEP_SECONDS_MAX;
  const fullReceives = publishesPerSecond * Math.min(batch / WORKER_CONCURRENCY, 1);
  return {
    emptyPerSecond: (polls + longestSleeps) / cycleSeconds,
    receivesPerSecond: Math.max(1 / cycleSeconds, fullReceives),
  };
}
