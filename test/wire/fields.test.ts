import { expect, test } from 'vitest';
import { asFields, isFields } from '../../lib/wire/fields.ts';

test('isFields accepts only objects that are not arrays', () => {
  expect([{}, [], null, undefined, 'text', 1].filter(isFields)).toEqual([{}]);
});

test.each([null, undefined, 'text', 1])('asFields lets %s be asked for a field', (value) => {
  expect(asFields(value)['name']).toBeUndefined();
  expect('name' in asFields(value)).toBe(false);
});

test('asFields returns an object itself', () => {
  const error = new Error('failed');
  expect(asFields(error)).toBe(error);
});
