/** Runs load for a fixed time and reports the results. */
import type { Lanes } from './contender.ts';
import { Missing } from './contender.ts';

export interface RowOptions {
  readonly runs: number;
  readonly seconds: number;
}

export interface LoadResult {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Each lane sends again after its response. A warm-up of a fifth of the time comes first. */
export async function runLoad(lanes: Lanes, seconds: number): Promise<LoadResult> {
  const { perSecond, latencies } = await sampleLoad(lanes, seconds);
  return { perSecond, ...percentiles(latencies) };
}

/** Like {@link runLoad}, with every latency. */
export async function sampleLoad({ senders, messages }: Lanes, seconds: number) {
  const latencies: number[] = [];
  const countFromMs = performance.now() + seconds * 200;
  const endMs = countFromMs + seconds * 1000;

  await Promise.all(
    senders.map(async (send) => {
      for (let sentMs = performance.now(); sentMs < endMs;) {
        await send();
        const answeredMs = performance.now();
        if (sentMs >= countFromMs) latencies.push(answeredMs - sentMs);
        sentMs = answeredMs;
      }
    }),
  );
  if (latencies.length === 0)
    throw new Missing(`the warm-up requests outlasted the ${seconds} s of measurement`);
  const elapsed = (performance.now() - countFromMs) / 1000;
  return { perSecond: (latencies.length * messages) / elapsed, latencies };
}

export function percentiles(latencies: readonly number[]) {
  const sorted = Float64Array.from(latencies).sort();
  const at = (share: number) => sorted[Math.floor((sorted.length - 1) * share)] ?? 0;
  return { p50Ms: at(0.5), p99Ms: at(0.99) };
}

export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return ((sorted[Math.floor(middle)] ?? 0) + (sorted[Math.ceil(middle)] ?? 0)) / 2;
}
