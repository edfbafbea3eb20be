import { expect, test } from 'vitest';
import { AssertionFailed, assert } from '../../lib/core/assert.ts';

test('a true condition passes', () => {
  expect(() => assert(true, 'never said')).not.toThrow();
});

test('a false condition throws AssertionFailed with the message', () => {
  expect(() => assert(false, 'first 7 is above next 3')).toThrow(
    new AssertionFailed('first 7 is above next 3'),
  );
});

test('the error is named AssertionFailed', () => {
  expect(new AssertionFailed('broken').name).toBe('AssertionFailed');
});
