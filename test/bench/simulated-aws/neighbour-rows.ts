/** Each row offers one operation at two rates, on a new stage each, beside a quiet neighbour. It has one seed. */
import { runTicking } from './api-function.ts';
import { BENCH_SIZE } from './bench-size.ts';
import { type Measured, verdictOf } from './neighbour-verdict.ts';
import { createClientStage, offer } from './offered-calls.ts';
import { percentiles } from './push-rows.ts';
import { prepareNeighbour } from './quiet-neighbour.ts';
import { OPERATIONS, type Operation } from './repeated-operations.ts';

const RATES = [10, 50];
const SECONDS = 60 * BENCH_SIZE;
/** Harm may last this long after the load. A second neighbour then runs for `LATER_SECONDS`. */
const RECOVERY_SECONDS = 60 * BENCH_SIZE;
const LATER_SECONDS = 10;
const TICK_MS = 2;

/** By seed, a run without a load. */
const idleRuns = new Map<number, Measured>();

export const NEIGHBOUR_ROWS = Object.fromEntries(
  Object.entries(OPERATIONS).map(([name, operation]) => [
    `neighbours: ${name}`,
    async ({ seed }) => {
      const runs: Measured[] = [];
      for (const rate of RATES) runs.push(await measure(operation, { seed, rate }));
      if (!idleRuns.has(seed)) idleRuns.set(seed, await measure(async () => {}, { seed, rate: 0 }));
      return Object.assign(verdictOf(runs, idleRuns.get(seed).dollars), ...runs.map(figuresOf));
    },
  ]),
);

function measure(operation: Operation, { seed, rate }): Promise<Measured> {
  const stage = createClientStage(seed);
  const stop = new AbortController();
  async function run(): Promise<Measured> {
    const call = await operation({
      admin: stage.admin,
      client: stage.client({ retry: { attempts: 1 } }),
      worker: stage.client(),
      // Far above any number of random arrivals.
      callsMax: 1.2 * rate * SECONDS + 100,
      signal: stop.signal,
    });
    const runFirst = await prepareNeighbour(stage, 'quiet', seed);
    const runLater = await prepareNeighbour(stage, 'later', seed);
    const [load, during, later] = await Promise.all([
      offer(stage, { rate, seconds: SECONDS, seed }, call),
      runFirst(SECONDS + RECOVERY_SECONDS),
      stage.sleep(1_000 * (SECONDS + RECOVERY_SECONDS)).then(() => runLater(LATER_SECONDS)),
    ]);
    stop.abort();
    const errors = stage.figures()['logged errors'];
    return { rate, load, during, later, errors, dollars: stage.dollars() };
  }
  return runTicking(stage, run, TICK_MS);
}

function figuresOf({ rate, load, during, later, errors }: Measured) {
  const lateness = Object.entries(during.lateMs).map(([name, ms]) => [
    `neighbour's ${name} ms`,
    ms,
  ]);
  const figures = {
    'refused calls': load.refused,
    'call p99 ms': percentiles('call', load.latencies)['call p99 ms'] ?? 0,
    "neighbour's refusals": during.refused,
    ...Object.fromEntries(lateness),
    'worst a minute later ms': Math.max(...Object.values(later.lateMs)),
    'logged errors': errors,
  };
  return Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [`${rate}/s: ${name}`, value]),
  );
}
