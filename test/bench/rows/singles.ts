/** Publishes of one small message, each acknowledged before the next: the latency that a calling service sees. */
import type { Lanes } from '../contender.ts';
import { sampleLoad } from '../load.ts';
import type { Trial } from '../rounds.ts';

const ROUND_SECONDS = 1;
/** Keeps the pooled latencies of a fast contender from growing the client's heap. */
const LATENCIES_MAX = 10_000;

export function singlesTrial(lanes: Lanes): Trial {
  return {
    async round() {
      const { perSecond, latencies } = await sampleLoad(lanes, ROUND_SECONDS);
      const step = Math.ceil(latencies.length / LATENCIES_MAX);
      return { perSecond, latencies: latencies.filter((_, index) => index % step === 0) };
    },
    close: () => lanes.close(),
  };
}
