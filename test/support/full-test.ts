/** Single tests that `.ci/run` leaves to the full run, as it does the files named `*.full.test.ts`. */
import process from 'node:process';
import { test } from 'vitest';

/** Set by `.ci/run`. A suite that is started by hand runs whole. */
export const IS_SHORT = Boolean(process.env['VARVE_TEST_SHORT']);

/** For a variant or a large size that shares the set-up of its file. */
export const fullTest = IS_SHORT ? () => {} : test;
