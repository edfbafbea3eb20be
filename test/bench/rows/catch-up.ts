/** Reads the batches from the beginning, decoding and checking every message. */
import type { Contender } from '../contender.ts';
import type { Trial } from '../rounds.ts';

export function catchUpTrial(contender: Contender, form: string, count: number): Trial {
  return timed(count, () => contender.read(form, count));
}

const PARSED_PAGES = 200;

/** The fastest that one client thread can decode JSON pages of these bodies. */
export function jsonParseTrial(bodies: readonly string[]): Trial {
  const page = Buffer.from(`[${bodies.join(',')}]`);
  return timed(PARSED_PAGES * bodies.length, () => {
    for (let pages = 0; pages < PARSED_PAGES; pages++) JSON.parse(page.toString());
  });
}

function timed(count: number, read: () => unknown): Trial {
  return {
    async round() {
      const startMs = performance.now();
      await read();
      return { perSecond: count / ((performance.now() - startMs) / 1000) };
    },
  };
}
