/** Single tests that `.ci/run` leaves to the full run, as it does the files named `*.full.test.ts`. */
import { test } from 'vitest';
import { IS_SHORT } from './full-run.ts';

/** For a variant or a large size that shares the set-up of its file. */
export const fullTest = IS_SHORT ? () => {} : test;
