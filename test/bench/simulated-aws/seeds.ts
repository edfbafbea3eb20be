/** Repeats a row with consecutive seeds, whose number `VARVE_BENCH_SEEDS` limits. */
import process from 'node:process';

const SEEDS = Number(process.env['VARVE_BENCH_SEEDS'] ?? 3);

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
