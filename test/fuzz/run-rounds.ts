/** Runs the rounds of a fuzz target. Each round has its own seed, so a failure can be replayed by itself. */
import { Chance } from './chance.ts';

/** Generates one input, and throws if it breaks an invariant. */
export type Round = (chance: Chance) => void | Promise<void>;

export interface FuzzTarget {
  readonly name: string;
  /** The rounds for `npm run test:full`. `npm run test:slow` runs a third of them. */
  readonly ciRounds: number;
  /** Called before the first round, and disposed of after the last. */
  start(): Promise<{ readonly round: Round } & AsyncDisposable>;
}

export interface Rounds {
  /** The first round's seed. Later rounds count up from it. */
  readonly from: number;
  readonly count: number;
  /** Called before each round. */
  readonly onRound?: (seed: number) => void;
}

/** Far above the slowest round on a busy machine. A small input that takes this long is a denial-of-service bug. */
const ROUND_MS_MAX = 5_000;

/** A target without set-up. */
export function plainTarget(name: string, ciRounds: number, round: Round): FuzzTarget {
  const started = { round, [Symbol.asyncDispose]: async () => undefined };
  return { name, ciRounds, start: async () => started };
}

export async function runRounds(target: FuzzTarget, { from, count, onRound }: Rounds) {
  await using started = await target.start();
  for (let seed = from; seed < from + count; seed++) {
    onRound?.(seed);
    const startMs = performance.now();
    try {
      await started.round(new Chance(seed));
      const elapsedMs = performance.now() - startMs;
      if (elapsedMs > ROUND_MS_MAX) throw new Error(`the round took ${Math.round(elapsedMs)} ms`);
    } catch (cause) {
      throw new Error(failure(target.name, seed, cause), { cause });
    }
  }
}

function failure(name: string, seed: number, cause: unknown): string {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return `target ${name} failed at seed ${seed}: ${reason}
run it again: npm run fuzz -- --target ${name} --from ${seed} --rounds 1`;
}
