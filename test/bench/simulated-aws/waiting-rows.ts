/** Sources whose next work is always one interval away: the runs of `deliver` that wait for it, and the stage's bill. */

import { SECONDS_PER_MONTH } from '../../../lib/cli/cost/volume.ts';
import { Nack } from '../../../lib/client/work/nack.ts';
import { INVOKE_MS, runTicking } from './api-function.ts';
import { createLiveStage } from './live-stage.ts';

export interface WaitingLoad {
  readonly cause: keyof typeof CAUSES;
  readonly sources: number;
  readonly intervalSeconds: number;
  readonly handlerMs?: number;
}

const HANDLER_MS = 100;
/** A scheduled run has then followed the first woken one. */
const WARM_UP_SECONDS = 65;
const MEASURED_SECONDS_MIN = 120;
/** Keeps the sources out of step. */
const SETUP_GAP_MS = 700;
const TICK_MS = 250;
const DONE = { kind: 'done', failures: [] };

/** Each has the result of every call to its target. Without one, a worker pulls the queue and nacks with a delay. */
const CAUSES = {
  rate: (ms: number) => ({
    messages: 400,
    target: { batchSize: 1, rate: { calls: 1, per: ms } },
    result: () => DONE,
  }),
  'key rate': (ms: number) => ({
    messages: 400,
    settings: { ratePerKey: { messages: 1, per: ms } },
    result: () => DONE,
  }),
  outage: (ms: number) => ({
    result: () => ({ kind: 'unavailable', code: '503', retryAfterMs: ms }),
  }),
  retries: (ms: number) => ({
    settings: { backoff: { base: ms, cap: ms } },
    result: (offset: number) => ({ ...DONE, failures: [{ offset, reason: 'failed' }] }),
  }),
  'pushed nack': (ms: number) => ({
    result: (offset: number) => ({ ...DONE, failures: [{ offset, reason: 'later', delayMs: ms }] }),
  }),
  'pulled nack': () => ({}),
};

const INTERVALS_SECONDS = [1, 2, 2.5, 3, 5, 11, 15, 30, 60, 300, 3_600];

export const WAITING_ROWS = Object.fromEntries(
  Object.keys(CAUSES).flatMap((cause) =>
    [1, 20].flatMap((sources) =>
      INTERVALS_SECONDS.map((intervalSeconds) => [
        `steady waits: ${cause}, ${sources} waiting for ${intervalSeconds} s`,
        ({ seed }) => measureWaiting({ cause, sources, intervalSeconds }, seed),
      ]),
    ),
  ),
);

export async function measureWaiting(load: WaitingLoad, seed: number) {
  const stage = createLiveStage(seed);
  const stop = new AbortController();
  try {
    return await runTicking(stage, () => measure(stage, load, stop.signal), TICK_MS);
  } finally {
    stop.abort();
  }
}

async function measure(stage, load: WaitingLoad, signal: AbortSignal) {
  const { sources, intervalSeconds, handlerMs = HANDLER_MS } = load;
  const intervalMs = 1_000 * intervalSeconds;
  const { messages = 1, settings = {}, target, result } = CAUSES[load.cause](intervalMs);
  const lastCallsMs = new Map<string, number>();
  let calls = 0;
  let longestGapMs = 0;

  async function handle(name: string): Promise<void> {
    const nowMs = stage.clock.elapsedMs();
    calls++;
    longestGapMs = Math.max(longestGapMs, nowMs - (lastCallsMs.get(name) ?? nowMs));
    lastCallsMs.set(name, nowMs);
    await stage.sleep(handlerMs);
  }

  async function postpone(name: string): Promise<never> {
    await handle(name);
    throw new Nack('later', { delay: intervalMs });
  }

  stage.push.call = async ({ stream, chunks }) => {
    await stage.sleep(INVOKE_MS);
    await handle(stream);
    return result(chunks[0].base);
  };
  for (let source = 0; source < sources; source++) {
    const name = `source-${source}`;
    const queue = stage.client().queue(name);
    await queue.declare(settings);
    await queue.publish(
      Array(messages).fill({ text: 'job', ...(settings.ratePerKey && { key: 'a' }) }),
    );
    if (result) await queue.push.set({ function: 'target', ...target });
    else void queue.work(() => postpone(name), { signal, onFailure() {} });
    await stage.sleep(SETUP_GAP_MS);
  }

  const usage = () => ({ calls, dollars: stage.dollars(), runs: stage.busySeconds('deliver') });
  const seconds = Math.max(MEASURED_SECONDS_MIN, intervalSeconds);
  await stage.sleep(1_000 * WARM_UP_SECONDS);
  const before = usage();
  await stage.sleep(1_000 * seconds);
  const after = usage();
  return {
    'dollars/month': ((after.dollars - before.dollars) / seconds) * SECONDS_PER_MONTH,
    'open runs': (after.runs - before.runs) / seconds,
    calls: after.calls - before.calls,
    'longest gap s': longestGapMs / 1_000,
    'logged errors': stage.figures()['logged errors'],
  };
}
