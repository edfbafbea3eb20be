/** The check of the rows for delays notices each kind of fault. */
import { expect, test } from 'vitest';
import { addFindings, noFindings } from './delay-findings.ts';

const MESSAGE = { dueMs: 100, sequence: 0, state: 'accepted', isOrdered: true };

test.for([
  ['nothing if both arrive', {}, {}],
  ['a late message', { arrivals: [100, 130] }, { lateMs: 30 }],
  ['an early message', { arrivals: [99, 100] }, { early: 1 }],
  ['a repeated message', { numbers: [0, 1, 1] }, { repeated: 1 }],
  ['a reordered request', { numbers: [1, 0] }, { reordered: 1 }],
  ['no order between requests', { numbers: [1, 0], second: { sequence: 1 } }, {}],
  ['reordered due times', { second: { dueMs: 99, sequence: 1 } }, { reordered: 1, lateMs: 1 }],
  ['a cancelled message', { second: { state: 'cancelled' } }, { unwanted: 1 }],
  ['a duplicate', { second: { state: 'duplicate' } }, { unwanted: 1 }],
  ['a lost message', { numbers: [0] }, { lost: 1, overdue: 1 }],
  ['a waiting message', { numbers: [0], held: 1, nowMs: 150 }, { overdue: 1, lateMs: 50 }],
  ['a skipped message', { numbers: [1], held: 1 }, { overdue: 1, reordered: 1 }],
])('finds %s', ([, { second, ...stored }, expected]) => {
  const sent = [
    { ...MESSAGE, number: 0 },
    { ...MESSAGE, number: 1, ...second },
  ];
  const found = noFindings();

  addFindings(found, {
    sent,
    numbers: [0, 1],
    arrivals: [100, 100, 100],
    held: 0,
    nowMs: 100,
    ...stored,
  });

  expect(found).toEqual({ ...noFindings(), ...expected });
});
