/** `node test/suites/check-reports.ts REPORT…`: fails unless each test ran according to one of the JSON reports. */
import { globSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import process from 'node:process';
import { IS_FULL } from '../support/full-run.ts';
import { lostTests } from './lost-tests.ts';

const ROOT = join(import.meta.dirname, '../..');

const files = globSync('{functions,infra,lib,scripts,test}/**/*.{test,spec}.*', { cwd: ROOT });
const results = process.argv
  .slice(2)
  .flatMap((report) => JSON.parse(readFileSync(report, 'utf8')).testResults)
  .map((result) => ({ ...result, name: relative(ROOT, result.name) }));
const lost = lostTests(files.sort(), results, { isFull: IS_FULL });

process.stdout.write([...lost, `${files.length} files checked, ${lost.length} lost\n`].join('\n'));
if (lost.length > 0) process.exitCode = 1;
