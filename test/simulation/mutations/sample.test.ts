import { expect, test } from 'vitest';
import { sample } from './sample.ts';

const MUTATIONS = Array.from({ length: 25 }, (_, n) => ({
  name: `m${n}`,
  patches: [{ file: 'shared.ts' }, { file: `${n}.ts` }],
}));
const chosen = (changes) =>
  sample(MUTATIONS, { commitCount: 0, files: [], definitions: '', ...changes }).map(
    ({ name }) => name,
  );

test('ten consecutive commits run every mutation once', () => {
  const names = Array.from({ length: 10 }, (_, n) => chosen({ commitCount: 123 + n })).flat();

  expect(names.sort()).toEqual(MUTATIONS.map(({ name }) => name).sort());
});

test('a changed file or a new seed adds its mutation', () => {
  expect(chosen({ files: ['3.ts'], definitions: '+  "m14": 0,' })).toEqual([
    'm0',
    'm3',
    'm10',
    'm14',
    'm20',
  ]);
});
