import { expect, test } from 'vitest';
import { lostTests } from './lost-tests.ts';

const run = (name, ...statuses) => ({
  name,
  assertionResults: statuses.map((status) => ({ fullName: 'title', status, tags: [] })),
});
const CI = { isFull: false };

test('a file that no suite includes is lost', () => {
  expect(lostTests(['a', 'b'], [run('a', 'passed')], CI)).toEqual([
    'b: no suite includes this file',
  ]);
});

test('suites can divide the tests of a file', () => {
  expect(
    lostTests(['a'], [run('a', 'passed', 'skipped'), run('a', 'skipped', 'failed')], CI),
  ).toEqual([]);
});

test.each(['skipped', 'pending', 'todo'])(
  'a test that is always %s is lost, even beside one with its title',
  (status) => {
    const result = run('a', 'passed', status);

    expect(lostTests(['a'], [result, result], CI)).toEqual(['a: every suite skips "title"']);
  },
);

test('a sampled file may skip tests, except in the full run', () => {
  const file = 'test/e2e/runtimes/runtimes.test.ts';
  const results = [run(file, 'passed', 'skipped')];

  expect(lostTests([file], results, CI)).toEqual([]);
  expect(lostTests([file], results, { isFull: true })).toEqual([
    `${file}: every suite skips "title"`,
  ]);
});

test.each(['sampled', 'turn-3'])('the tag %s excuses only its own test, and only in CI', (tag) => {
  const assertionResults = [
    { fullName: 'tagged', status: 'skipped', tags: ['slow', tag] },
    { fullName: 'other', status: 'skipped', tags: ['slow'] },
  ];
  const results = [{ name: 'a', assertionResults }];

  expect(lostTests(['a'], results, CI)).toEqual(['a: every suite skips "other"']);
  expect(lostTests(['a'], results, { isFull: true })).toHaveLength(2);
});
