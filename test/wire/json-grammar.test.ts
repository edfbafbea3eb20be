import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { isJsonText, isPlainText } from '../../lib/wire/json-grammar.ts';
import { bytes, parses } from './json-verdicts.ts';

describe('P10: isJsonText agrees with JSON.parse', () => {
  test('for valid JSON', async () => {
    await fc.assert(
      fc.property(fc.json({ maxDepth: 6 }), fc.constantFrom('', ' ', '\n\t'), (text, space) => {
        expect(isJsonText(bytes(`${space}${text}${space}`))).toBe(true);
      }),
    );
  });

  test('for every character up to U+00FF at every position of a four-byte word', () => {
    for (let code = 0; code <= 0xff; code++) {
      for (const before of ['', 'a', 'é', '€', '!#é', ']]]]]]]']) {
        const text = `"${before}${String.fromCharCode(code)}! #x"`;
        expect(isJsonText(bytes(text)), JSON.stringify(text)).toBe(parses(text));
      }
    }
  });

  test.each([
    ['', false],
    [' ', false],
    ['1 2', false],
    ['"\\ud800"', true],
    ['"\\uD8', false],
    ['"\\u12G4"', false],
    ['"\u0000"', false],
    ['-', false],
    ['1e', false],
    ['1E-7', true],
    ['-0.0e+00', true],
    ['00', false],
    ['1.', false],
    ['truex', false],
    ['[1,]', false],
    ['{"a":1,}', false],
    ['{"a" 1}', false],
    ['{1:2}', false],
    ['[}', false],
    ['{]', false],
    ['[', false],
    [']', false],
  ])('%j: %s', (text, expected) => {
    expect(isJsonText(bytes(text))).toBe(expected);
    expect(parses(text)).toBe(expected);
  });

  test('at any nesting depth', () => {
    const depth = 1_000_000;
    const deep = '['.repeat(depth) + ']'.repeat(depth);

    expect(isJsonText(bytes(deep))).toBe(true);
    expect(isJsonText(bytes(deep.slice(1)))).toBe(false);
    expect(isJsonText(bytes(deep.slice(0, -1)))).toBe(false);
  });
});

test('P10: a text is plain exactly when JSON needs no escapes for it', async () => {
  await fc.assert(
    fc.property(fc.string({ unit: 'binary', maxLength: 20 }), (text) => {
      expect(isPlainText(bytes(text))).toBe(JSON.stringify(text) === `"${text}"`);
    }),
    { numRuns: 2_000 },
  );
});
