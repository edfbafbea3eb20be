/** Compares a row that starts its own server with the same row on another checkout. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { median } from './load.ts';
import type { Result } from './results.ts';
import { BASELINE, spreadOf } from './rounds.ts';

/** Even, so that each version runs first equally often. */
const PAIRS = 4;

/**
 * Calls `measure` with a folder of its own and the `entry` of a server. Without a baseline it does so once. Otherwise the
 * figures are medians, and each has a ratio to the baseline's.
 */
export async function measureBeside(row, { baseline, ...place }, measure): Promise<Result[]> {
  const run = async (entry) => {
    const folder = await mkdtemp(join(place.folder, 'row-'));
    return await measure({ ...place, folder, entry }).finally(() =>
      rm(folder, { recursive: true }),
    );
  };
  if (!baseline) return [{ row, contender: 'varve', figures: await run(undefined) }];
  const [own, other] = [[], []];
  const turns = [
    async () => own.push(await run(undefined)),
    async () => other.push(await run(baseline)),
  ];
  for (let pair = 0; pair < PAIRS; pair++, turns.reverse()) for (const turn of turns) await turn();
  const names = Object.keys(own[0]);
  const medians = (runs) =>
    Object.fromEntries(names.map((name) => [name, median(runs.map((figures) => figures[name]))]));
  const ratios = names.map((name) => [
    `the baseline's ${name}`,
    spreadOf(own.map((figures, pair) => figures[name] / other[pair][name])),
  ]);
  return [
    { row, contender: 'varve', figures: medians(own), ratios: Object.fromEntries(ratios) },
    { row, contender: BASELINE, figures: medians(other) },
  ];
}
