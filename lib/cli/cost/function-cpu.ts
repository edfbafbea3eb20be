/**
 * The CPU time that is assumed of the functions, from the benchmark rows `lambda`. `varve cost` and the fleet model use
 * it, and `varve qualify` compares it with a real stage.
 */

export const CPU_MS = {
  /** One request to a warm instance, excluding its store calls. */
  request: 4,
  /** Mostly in the SDK and Node's HTTP client. */
  storeCall: 1.4,
  /** Each item in the response to a batch read or a query. */
  item: 0.05,
  /** A call of a push target, without its messages. */
  targetCall: 0.7,
  pushedMessage: 0.02,
  sentKib: 0.03,
  init: { api: 200, other: 140 },
  /** The extra time of an instance's first invocation, for compilation and handshakes. */
  firstInvocation: { api: 100, other: 140 },
} as const;

/** Node's own start, as lambda-perf measures an empty function. It is part of Lambda's `Init Duration`. */
const RUNTIME_START_MS = 120;
/** Lambda gives a function one core for this much memory. Node uses no more than one. */
const CORE_MB = 1_769;

/** How long CPU time takes at a function's share of a core. */
export function elapsedMs(cpuMs: number, memoryMb: number): number {
  return cpuMs / Math.min(memoryMb / CORE_MB, 1);
}

/** The part of a request's duration that is due to CPU time. */
export function computingMs(storeCalls: number, memoryMb: number): number {
  return elapsedMs(CPU_MS.request + storeCalls * CPU_MS.storeCall, memoryMb);
}

/** Third parties report that init has a whole core, whatever the function's memory. */
export function initMs(kind: keyof typeof CPU_MS.init): number {
  return RUNTIME_START_MS + CPU_MS.init[kind];
}
