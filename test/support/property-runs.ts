/** Vitest setup file. Property tests use a fixed seed, except in `npm run test:full`, which explores new cases. */
import * as fc from 'fast-check';
import { IS_FULL } from './full-run.ts';

if (!IS_FULL) fc.configureGlobal({ seed: 1 });

/** The number of runs for a slow property. */
export function runs(full: number): number {
  return IS_FULL ? full : Math.ceil(full / 3);
}
