import { expect, test } from 'vitest';
import { lostTests } from './lost-tests.ts';

const run = (name, ...statuses) => ({
  name,
  assertionResults: statuses.map((status) => ({ fullName: 'title', status })),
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

test('only the full run must include a file that is named for it', () => {
  expect(lostTests(['a.full.test.ts'], [], CI)).toEqual([]);
  expect(lostTests(['a.full.test.ts'], [], { isFull: true })).toHaveLength(1);
});
