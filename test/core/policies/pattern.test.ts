import * as fc from 'fast-check';
import { RE2JS } from 're2js';
import { expect, test } from 'vitest';
import { compilePattern, patternError } from '../../../lib/core/policies/pattern.ts';

const joined = (parts, maxLength) =>
  fc.array(fc.constantFrom(...parts), { maxLength }).map((some) => some.join(''));

test('POL1: an anchored pattern matches the same names as in RE2', async () => {
  const parts = ['a', 'a', 'b', 'ab', '-', '*', '?', '{0}', '|', '.', '$', '(?i)', '\\Q\\E'];
  const patterns = joined(parts, 5)
    .map((rest) => `^${rest}`)
    .filter((pattern) => patternError(pattern) === undefined);
  const names = fc.array(joined(['a', 'b', 'B', '-'], 3), { minLength: 10 });
  const property = fc.property(patterns, names, (pattern, some) => {
    const reference = RE2JS.compile(pattern);
    expect(some.filter(compilePattern(pattern).test)).toEqual(
      some.filter((name) => reference.matcher(name).find()),
    );
  });
  await fc.assert(property, { numRuns: 500 });
});
