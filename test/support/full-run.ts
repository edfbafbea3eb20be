/** True under `npm run test:full`, which runs the exhaustive variants of the tests. */
import process from 'node:process';

export const IS_FULL = Boolean(process.env['VARVE_TEST_FULL']);
