/** Process metrics: memory, CPU time and event loop delay. */
import type { Meter } from '../ports/meter.ts';

export interface ProcessInfo {
  memoryUsage(): { readonly rss: number; readonly heapUsed: number };
  /** In microseconds, since the start. */
  cpuUsage(): { readonly user: number; readonly system: number };
  readonly version: string;
}

export interface ProcessMetricsOptions {
  readonly process: ProcessInfo;
  readonly version: string;
  readonly startedMs: number;
}

/** Call once per meter. */
export function registerProcessMetrics(
  meter: Meter,
  { process, version, startedMs }: ProcessMetricsOptions,
): void {
  meter.reading(
    {
      name: 'varve_build_info',
      help: 'Always 1, labelled with the Varve and Node versions.',
      kind: 'gauge',
      labels: { version, node: process.version.replace('v', '') },
    },
    () => 1,
  );
  registerStartTime(meter, startedMs);
  registerUsage(meter, process);
}

function registerUsage(meter: Meter, process: ProcessInfo): void {
  meter.reading(
    {
      name: 'varve_process_cpu_seconds_total',
      help: 'User and system CPU time of all threads.',
      kind: 'counter',
    },
    () => {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1_000_000;
    },
  );
  meter.reading(
    {
      name: 'varve_process_resident_memory_bytes',
      help: 'Resident memory size.',
      kind: 'gauge',
    },
    () => process.memoryUsage().rss,
  );
  meter.reading(
    {
      name: 'varve_process_heap_used_bytes',
      help: 'JavaScript heap in use on the main thread.',
      kind: 'gauge',
    },
    () => process.memoryUsage().heapUsed,
  );
}

/** Frequent enough to catch stalls, at negligible cost. */
export const LOOP_CHECK_MS = 100;

const LATE_BOUNDS = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2];

/** Call the returned function every {@link LOOP_CHECK_MS}. It records how late each call is. */
export function createLoopCheck(meter: Meter, elapsedMs: () => number): () => void {
  const delay = meter.histogram({
    name: 'varve_event_loop_delay_seconds',
    help: 'Event loop delay, measured as the lateness of a periodic timer.',
    bounds: LATE_BOUNDS,
  });
  let lastMs = elapsedMs();
  return () => {
    const nowMs = elapsedMs();
    delay.observe(Math.max(nowMs - lastMs - LOOP_CHECK_MS, 0) / 1000);
    lastMs = nowMs;
  };
}

/** Also tells the scrapes of function instances apart. */
export function registerStartTime(meter: Meter, startedMs: number): void {
  meter.reading(
    {
      name: 'varve_process_start_time_seconds',
      help: 'Process start time in seconds since the Unix epoch.',
      kind: 'gauge',
    },
    () => startedMs / 1000,
  );
}
