/** Calls of the real client at random times, and the stage that they need. */
import { seededRandom } from '../../support/seeded-random.ts';
import { connectClient, invokeApp, startApp } from './api-function.ts';
import { type Arrivals, sendAtRandom } from './arrivals.ts';
import { createLiveStage } from './live-stage.ts';

export interface Outcome {
  /** The calls that got 429 or a server error. */
  readonly refused: number;
  /** Of the others. */
  readonly latencies: readonly number[];
}

/** Its `admin` is a client whose requests take no time or capacity, for preparing data. */
export function createClientStage(seed: number) {
  const stage = createLiveStage(seed);
  const app = startApp(stage.open({ table: stage.table, objects: stage.objects }));
  const timeless = { ...stage, sleep: async () => {} };
  const invoke = (url: URL, init: RequestInit) => invokeApp(app, url, init);
  const random = seededRandom(seed);
  return {
    ...stage,
    admin: connectClient(timeless, invoke, { onWarning() {} }),
    client: (settings = {}) => stage.client({ random, ...settings }),
  };
}

/** Any other error fails the run. */
export async function offer(
  stage,
  arrivals: Arrivals,
  call: (index: number) => Promise<unknown>,
): Promise<Outcome> {
  const results = await sendAtRandom(stage, arrivals, async (index) => {
    const beganMs = stage.clock.elapsedMs();
    try {
      await call(index);
      return stage.clock.elapsedMs() - beganMs;
    } catch (error) {
      if (error.status === 429 || error.status >= 500) return undefined;
      throw error;
    }
  });
  const latencies = results.filter((ms) => ms !== undefined);
  return { refused: results.length - latencies.length, latencies };
}
