import { describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { deserializeError, serializeError } from '../../../lib/stores/embedded/writer/write-job.ts';

describe('an error sent between threads', () => {
  test('P7: keeps the kind, side effects and cause of a StoreError', () => {
    const cause = new Error('database or disk is full');
    const error = new StoreError('the disk is full', {
      kind: 'unavailable',
      sideEffects: 'none',
      cause,
    });
    const crossed = deserializeError(structuredClone(serializeError(error)));

    expect(crossed).toBeInstanceOf(StoreError);
    expect(crossed).toMatchObject({
      kind: 'unavailable',
      sideEffects: 'none',
      message: 'the disk is full',
    });
    expect(String(crossed.cause)).toContain('database or disk is full');
  });

  test.each([
    ['a programming error', new TypeError('x is undefined'), 'x is undefined'],
    ['a thrown string', 'text', 'text'],
  ])('%s does not become a StoreError', (_what, thrown, message) => {
    const crossed = deserializeError(structuredClone(serializeError(thrown)));

    expect(crossed).not.toBeInstanceOf(StoreError);
    expect(crossed.message).toBe(message);
    expect(String(crossed.cause)).toContain('write-job');
  });
});
