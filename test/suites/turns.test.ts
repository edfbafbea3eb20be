import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { isSkipped } from './turns.ts';

const POSITIONS = [0, 1, 2, 3, 4, 5, 2 ** 32];

test('five consecutive turns run each test once', () => {
  const turns = ['998', '999', '1000', '1001', '1002'];
  const ran = turns.flatMap((turn) => POSITIONS.filter((position) => !isSkipped(position, turn)));

  expect(ran.sort((a, b) => a - b)).toEqual(POSITIONS);
});

test('without a turn, no test is skipped', () => {
  expect(POSITIONS.filter((position) => isSkipped(position, ''))).toEqual([]);
});

test('a mistyped turn is an error, because it would skip every sampled test', () => {
  expect(() => isSkipped(0, 'all')).toThrow('VARVE_TEST_TURN must be a whole number');
});

test('in one turn, Vitest runs a fifth of the tagged tests and all others', {
  tags: 'slow',
}, async () => {
  using folder = temporaryFolder();
  const at = (name) => join(folder.path, name);
  writeFileSync(
    at('config.mjs'),
    `import { SHARED_OPTIONS } from '${import.meta.resolve('../support/vitest-options.ts')}';
    export default { test: { ...SHARED_OPTIONS, globals: true, dir: import.meta.dirname } };`,
  );
  writeFileSync(
    at('tagged.test.mjs'),
    `test('untagged', () => {});
    for (let n = 0; n < 5; n++) test('sampled', { tags: 'sampled' }, () => {});
    for (let n = 0; n < 5; n++) test('turn ' + n, { tags: 'turn-' + n }, () => {});`,
  );
  const config = ['--config', at('config.mjs'), '--configLoader=native'];
  const report = ['--reporter=json', '--outputFile', at('report.json')];

  const { code, output } = await runScript(
    ['node_modules/vitest/vitest.mjs', 'run', ...config, ...report],
    { VARVE_TEST_TURN: '7' },
  ).result;

  expect(code, output).toBe(0);
  const [{ assertionResults }] = JSON.parse(readFileSync(at('report.json'), 'utf8')).testResults;
  const passed = assertionResults.filter(({ status }) => status === 'passed');
  expect(passed.map(({ title }) => title)).toEqual(['untagged', 'sampled', 'turn 2']);
});
