import { expect, test } from 'vitest';
import { RoundRobin } from '../../../lib/core/delayed/round-robin.ts';

const FULL = { bulkTargets: ['b'], lastDueMs: 100, isFull: true };

test.for([
  ['continues after a full plan with bulks', {}, ['a', 'b']],
  ['ends once the other targets have caught up', { isFull: false }, []],
  ['ends after a plan of single messages', { bulkTargets: [] }, []],
  ['ends at a message that came due after its start', { lastDueMs: 101 }, []],
])('L18: a round %s', ([, plan, served]) => {
  const roundRobin = new RoundRobin();
  roundRobin.record({ ...FULL, bulkTargets: ['a'] }, 100);
  roundRobin.record({ ...FULL, ...plan }, 200);
  expect([...roundRobin.served]).toEqual(served);
});
