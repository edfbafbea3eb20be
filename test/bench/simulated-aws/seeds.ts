/** Repeats a row with consecutive seeds, whose number `VARVE_BENCH_SEEDS` limits. */
import process from 'node:process';

const SEEDS = Number(process.env['VARVE_BENCH_SEEDS'] ?? 3);

export async function meanOfSeeds({ first, count = SEEDS }, measure) {
  const runs = Math.min(count, SEEDS);
  const mean = {};
  for (let seed = first; seed < first + runs; seed++)
    for (const [name, value] of Object.entries(await measure(seed)))
      mean[name] = (mean[name] ?? 0) + value / runs;
  return mean;
}

/** Returns the worst value of each figure. */
export async function worstOfSeeds({ first, count = SEEDS, isHigherBetter }, measure) {
  const worst = {};
  for (let seed = first; seed < first + Math.min(count, SEEDS); seed++) {
    for (const [name, value] of Object.entries(await measure(seed))) {
      const pick = isHigherBetter(name) ? Math.min : Math.max;
      worst[name] = pick(worst[name] ?? value, value);
    }
  }
  return worst;
}
