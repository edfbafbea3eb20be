/** How many seeds of each scenario to run. `VARVE_SIM_SEEDS` overrides the default. */
import process from 'node:process';

const SEEDS_DEFAULT = 20;
export const SEEDS = Number(process.env['VARVE_SIM_SEEDS'] ?? SEEDS_DEFAULT);
