import { expect, test } from 'vitest';
import { hasSameSpilled } from '../../../lib/stores/aws/values/recorded-entries.ts';

const TAIL = { streamId: 'a', epoch: 1, next: 5, journal: { base: 3, legacyThrough: 0 } };

test.for([
  ['another publish', true, { next: 6 }],
  ['the stream was created again', false, { streamId: 'b' }],
  ['a change of the stream', false, { epoch: 2 }],
  ['a spill', false, { journal: { base: 4, legacyThrough: 0 } }],
  ["an older build's value", false, { journal: { base: 3, legacyThrough: 1 } }],
])('after %s, a retried commit may reuse its lookups: %s', ([, isReused, change]) => {
  expect(hasSameSpilled(TAIL, { ...TAIL, ...change })).toBe(isReused);
});
