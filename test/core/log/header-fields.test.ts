import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { headerFields, rawHeaderFields } from '../../../lib/core/log/header-fields.ts';

test('A21: headers have the names and values that were written, with any escapes and spacing', async () => {
  const names = fc.string({ unit: fc.constantFrom(...'a\\":,{}[]\n') });
  const values = fc.oneof(names, fc.integer(), fc.array(fc.oneof(names, fc.record({ a: names }))));
  await fc.assert(
    fc.property(fc.dictionary(names, values), fc.nat(2), (headers, indent) => {
      const text = ` ${JSON.stringify(headers, null, indent)} `;
      expect(Object.entries(headerFields(text))).toEqual(Object.entries(headers));
      expect(Object.keys(rawHeaderFields(text))).toEqual(Object.keys(headers));
    }),
  );
});

test.for(['["\\n"]', '"\\n"', '{"\\n":', ''])('%j has no headers', (text) => {
  expect([headerFields(text), rawHeaderFields(text)]).toEqual([{}, {}]);
});
