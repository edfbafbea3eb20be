import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { GLOBS_MAX, globMatcher, parseGlobs } from '../../../lib/core/groups/routing-key-globs.ts';

type Case = readonly [globs: readonly string[], key: string | undefined, reaches: boolean];

const CASES: readonly Case[] = [
  [['orders.*.created'], 'orders.us.central1.created', true],
  [['orders.*.created'], 'orders.us.created', true],
  [['orders.*.created'], 'orders.created', false],
  [['orders.*.created'], 'x.orders.us.created', false],
  [['orders.*.created'], 'orders.us.created.v2', false],
  [['orders.*'], 'orders.us\nx', true],
  [['a+b.[c]'], 'a+b.[c]', true],
  [['a+b.[c]'], 'aab.c', false],
  [['a.b'], 'axb', false],
  [['*'], 'anything.at.all', true],
  [['*'], '', true],
  [['*'], undefined, false],
  [[], undefined, true],
  [['eu.*', 'us.*'], 'us.1', true],
  [['Orders.*'], 'orders.x', false],
  [[''], '', true],
  [[''], 'a', false],
  [['a*a'], 'a', false],
  [['a*a'], 'aa', true],
  [['**'], 'x', true],
  [['a*b*c'], 'a-b-b-c', true],
  [['a*b*c'], 'a-c-b', false],
];

describe('routing key globs', () => {
  test.each(CASES)('S14: %j and %j: %s', (globs, key, reaches) => {
    expect(globMatcher(globs)(key)).toBe(reaches);
  });

  test('S14: match like the equivalent regular expression', async () => {
    const texts = fc.string({ unit: fc.constantFrom('a', 'b', '.', '*'), maxLength: 12 });
    await fc.assert(
      fc.property(texts, texts, (glob, key) => {
        const escaped = glob.replaceAll('.', '\\.').replaceAll('*', '[^]*');
        expect(globMatcher([glob])(key)).toBe(new RegExp(`^${escaped}$`).test(key));
      }),
      { numRuns: 1_000 },
    );
  });

  test('S14: are deduplicated and sorted', () => {
    expect(parseGlobs(['us.*', 'eu.*', 'us.*'])).toEqual(['eu.*', 'us.*']);
  });

  test.each([
    ['us.*'],
    [[1]],
    [['\ud800']],
    [['x'.repeat(512)]],
    [Array.from({ length: GLOBS_MAX + 1 }, (_, index) => `${index}`)],
  ])('S14: %j is rejected', (value) => {
    expect(typeof parseGlobs(value)).toBe('string');
  });
});
