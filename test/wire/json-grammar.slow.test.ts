import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isJsonText } from '../../lib/wire/json-grammar.ts';
import { bytes, parses } from './json-verdicts.ts';

const TOKENS = [
  ...['{', '}', '[', ']', ',', ':', ' ', '\n', '\t', '\r', '"', '"a"', '""', '"\\u00e9"', '"\\'],
  ...['0', '-', '1', '.5', '1.5', 'e', 'E+1', '-0', '01', 'true', 'false', 'null', 'nul', 'é'],
  ...['\u0000', '\u001f', '\u007f', '\ufeff', '\u2028', '\\n', '\\x', '\\u12', 'NaN', "'"],
];

describe('P10: isJsonText agrees with JSON.parse', () => {
  test('for random token sequences', async () => {
    const text = fc.array(fc.constantFrom(...TOKENS), { maxLength: 12 }).map((all) => all.join(''));
    await fc.assert(
      fc.property(text, (input) => {
        expect(isJsonText(bytes(input))).toBe(parses(input));
      }),
      { numRuns: 20_000 },
    );
  });

  test('for JSON with one character changed, inserted or removed', async () => {
    const change = fc.record({
      text: fc.json({ maxDepth: 4, noUnicodeString: false }),
      at: fc.nat(),
      put: fc.constantFrom('', ...TOKENS),
      left: fc.integer({ min: 0, max: 2 }),
    });
    await fc.assert(
      fc.property(change, ({ text, at, put, left }) => {
        const position = at % (text.length + 1);
        const changed = text.slice(0, position) + put + text.slice(position + left);
        fc.pre(changed.isWellFormed());
        expect(isJsonText(bytes(changed))).toBe(parses(changed));
      }),
      { numRuns: 20_000 },
    );
  });
});
