/**
 * Measures the contenders of a comparison in alternating rounds. A shared host changes speed by a third within a minute,
 * so figures that are measured one after another give arbitrary ratios.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { Missing } from './contender.ts';
import { timeOf } from './cpu-time.ts';
import { median, percentiles } from './load.ts';
import type { Result } from './results.ts';

/** One contender, ready to be measured repeatedly. */
export interface Trial {
  /** Runs before each round, and is not measured. */
  prepare?(): Promise<void>;
  round(): Promise<Round>;
  close?(): unknown;
}

interface Round {
  readonly perSecond: number;
  readonly latencies?: readonly number[];
  /** The CPU time for each message, if the client has a process of its own. */
  readonly clientUs?: number;
}

export interface Entry {
  readonly row: string;
  readonly contender: string;
  /** The server, whose CPU time is reported. */
  readonly pid?: number;
  /** A peer's failure is reported and the run continues. Any other failure ends the run. */
  readonly isPeer: boolean;
  open(): Promise<Trial> | Trial;
}

export interface RoundOptions {
  readonly rounds: number;
  /** Rounds that come first and are not counted. */
  readonly warmUps: number;
}

/** The contender that runs another checkout. */
export const BASELINE = 'baseline';

const SETTLE_MS = 100;
const SETTLE_STEPS_MAX = 200;
/** One tick of the kernel's accounting. */
const IDLE_MICROSECONDS_MAX = 10_000;

export async function runRounds(entries: readonly Entry[], { rounds, warmUps }: RoundOptions) {
  const runs = entries.map((entry) => ({ entry, trial: undefined, samples: [], missing: '' }));
  const forEach = async (step) => {
    for (const run of runs.filter(({ missing }) => !missing)) {
      try {
        await step(run);
      } catch (error) {
        run.missing = describeFailure(error, run.entry.isPeer);
      }
    }
  };
  try {
    await forEach(async (run) => {
      run.trial = await run.entry.open();
      await settle(run.entry.pid);
    });
    for (let round = -warmUps; round < rounds; round++) {
      await forEach(async ({ entry, trial, samples }) => {
        await trial.prepare?.().then(() => settle(entry.pid));
        const sample = await measureRound(trial, entry.pid);
        if (round >= 0) samples.push(sample);
        await settle(entry.pid);
      });
    }
  } finally {
    for (const { trial } of runs) await trial?.close?.();
  }
  return runs.map(({ entry: { row, contender }, samples, missing }): Result => {
    if (missing) return { row, contender, figures: {}, missing };
    // A baseline has an entry for each of Varve's formats.
    const isRival = (entry: Entry) =>
      entry.contender === BASELINE ? entry.row === row : !entry.contender.startsWith('varve');
    const others = runs.filter((run) => !run.missing && isRival(run.entry));
    const rivals = others.filter((run) => run.entry.contender !== contender);
    // The ratios of a bare server are a bound for Varve's.
    const ratios = (/^(?:varve|bare node)/.test(contender) ? rivals : []).map((other) => [
      other.entry.contender,
      spreadOf(samples.map(({ perSecond }, round) => perSecond / other.samples[round].perSecond)),
    ]);
    return {
      row,
      contender,
      ...summarize(samples),
      ...(ratios.length > 0 && { ratios: Object.fromEntries(ratios) }),
    };
  });
}

export function spreadOf(ratios: readonly number[]) {
  return { lowest: Math.min(...ratios), median: median(ratios), highest: Math.max(...ratios) };
}

/** The text that a report shows in place of figures. Rethrows a failure that must end the run. */
export function describeFailure(error: unknown, isPeer: boolean): string {
  if (error instanceof Missing) return `missing: ${error.message}`;
  if (!isPeer) throw error;
  return `failed: ${error instanceof Error ? error.message : error}`;
}

async function measureRound(trial: Trial, pid: number | undefined) {
  const before = process.cpuUsage();
  const round = Promise.withResolvers<Round>();
  const server = await timeOf(pid ?? process.pid, () => trial.round().then(round.resolve));
  const { user, system } = process.cpuUsage(before);
  const { perSecond, latencies = [], clientUs } = await round.promise;
  const messages = perSecond * server.seconds;
  const serverUs = pid === undefined ? undefined : server.cpuMicroseconds / messages;
  return { perSecond, latencies, serverUs, clientUs: clientUs ?? (user + system) / messages };
}

/** Waits for a server's background work, which would otherwise slow the next contender on that core. */
async function settle(pid: number | undefined): Promise<void> {
  for (let step = 0; pid !== undefined && step < SETTLE_STEPS_MAX; step++) {
    const { cpuMicroseconds } = await timeOf(pid, () => pause(SETTLE_MS));
    if (cpuMicroseconds <= IDLE_MICROSECONDS_MAX) return;
  }
}

/** Rates and CPU times are medians of the rounds. Percentiles are of all their latencies together. */
function summarize(samples) {
  const medianOf = (name: string) => median(samples.map((sample) => sample[name]));
  const latencies = samples.flatMap((sample) => sample.latencies);
  const { p50Ms, p99Ms } = percentiles(latencies);
  return {
    figures: {
      'messages/s': medianOf('perSecond'),
      ...(latencies.length > 0 && { 'p50 ms': p50Ms, 'p99 ms': p99Ms }),
      ...(samples[0]?.serverUs !== undefined && { 'server µs': medianOf('serverUs') }),
      'client µs': medianOf('clientUs'),
    },
  };
}
