import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { outerNumbers } from '../../../lib/core/filter/outer-numbers.ts';

test.each<[string, Record<string, string>]>([
  ['{}', {}],
  ['{"a":1}', { a: '1' }],
  [' { "a" : -1.50E+7 , "b":0}', { a: '-1.50E+7', b: '0' }],
  ['{"a":"1","b":[2,{"c":3}],"d":{"e":4},"f":5}', { f: '5' }],
  ['{"a":1,"a":2.0}', { a: '2.0' }],
  ['{"a\\"b":1,"\\u0063":2,"":3}', { 'a"b': '1', c: '2', '': '3' }],
  ['{"a":"\\\\","b":1}', { b: '1' }],
  ['{"a":"{[,:1","b":true,"c":null,"d":-0}', { d: '-0' }],
])('F3: finds the top-level numbers of %s', (text, numbers) => {
  expect(Object.fromEntries(outerNumbers(text))).toEqual(numbers);
});

test('F3: finds exactly the numeric fields of any object', async () => {
  const fields = fc.dictionary(fc.string(), fc.jsonValue());
  const spaces = fc.constantFrom(undefined, 1, '\t');
  await fc.assert(
    fc.property(fields, spaces, (object, space) => {
      // Serialize and parse once, so that -0 is 0 on both sides.
      const text = JSON.stringify(object, undefined, space);
      const parsed: Record<string, unknown> = JSON.parse(text);
      const numbers = Object.entries(parsed).filter(([, value]) => typeof value === 'number');
      const written = numbers.map(([name, value]) => [name, JSON.stringify(value)] as const);
      expect(outerNumbers(text)).toEqual(new Map(written));
    }),
    { numRuns: 1_000 },
  );
});

test('F3: terminates on truncated input', async () => {
  await fc.assert(
    fc.property(fc.string(), (text) => {
      // Remove backslashes: the input has been validated as JSON, so its escapes are always valid.
      expect(outerNumbers(`{"a":1,${text.replaceAll('\\', '')}`).size).toBeGreaterThan(0);
    }),
  );
});
