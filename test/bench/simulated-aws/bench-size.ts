/** `VARVE_BENCH_SIZE=0.1` runs a tenth of the durations and counts of the rows that use this. */
import process from 'node:process';

export const BENCH_SIZE = Number(process.env['VARVE_BENCH_SIZE'] ?? 1);
