/**
 * The latencies that are assumed of AWS, lognormal for S3 and DynamoDB. `varve cost` and the fleet model use them, and
 * `varve qualify` measures them.
 */

export interface Latency {
  readonly medianMs: number;
  readonly p99Ms: number;
}

/** For objects and items of a few KiB, within one region. */
export const STORE_LATENCY = {
  s3Put: { medianMs: 60, p99Ms: 300 },
  /** To the first byte. */
  s3Get: { medianMs: 30, p99Ms: 150 },
  dynamodbWrite: { medianMs: 5, p99Ms: 20 },
  dynamodbRead: { medianMs: 3, p99Ms: 15 },
} as const satisfies { readonly [call: string]: Latency };

/** An asynchronous invocation is accepted after `callMs`, and starts `startMs` later. A synchronous one starts after `handlerMs`. */
export const INVOKE_LATENCY = { callMs: 30, startMs: 100, handlerMs: 20 } as const;

/** The bandwidth of a function, and of a client in its region. */
export const LINK_BYTES_PER_MS = 75_000;

/** Standard deviations between the median and the 99th percentile. */
const Z_99 = 2.326_347_874;

/** The standard deviation of the latency's logarithm. */
export function deviationOf({ medianMs, p99Ms }: Latency): number {
  return Math.log(p99Ms / medianMs) / Z_99;
}

export function meanMs(latency: Latency): number {
  return latency.medianMs * Math.exp(deviationOf(latency) ** 2 / 2);
}

/** Approximates the mean of the slowest of several concurrent calls. */
export function slowestMs(latency: Latency, calls: number): number {
  return meanMs(latency) * (1 + deviationOf(latency) * Math.log(Math.max(calls, 1)));
}
