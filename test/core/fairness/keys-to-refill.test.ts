/** Which keys are refilled while the retries get only probes, and the open rows are at their limit. */
import { expect, test } from 'vitest';
import { keysToRefill, setAsideKeysMax } from '../../../lib/core/fairness/plan-key-retries.ts';
import { AT_ONCE, FRESH } from '../../../lib/core/groups/delivery-row.ts';

const NOW_MS = 1_000_000;
const [KEY, OTHER_KEY] = [1, 2];

const failed = (hash, dueMs) => ({ row: { ...FRESH, failures: 1, dueMs, owner: { hash } } });

/** The key has a row parked ahead, and one open retry. */
function refilled(own, other) {
  const state = { totals: { underKeys: 1 }, retryKeys: [{ hash: KEY, count: 1, dueMs: AT_ONCE }] };
  const standings = {
    view: { state, nowMs: NOW_MS },
    all: [{ line: { hash: KEY }, retries: [{ first: 0, count: 1 }] }],
    due: [own, ...Array(setAsideKeysMax()).fill(other)],
  };
  return keysToRefill(standings, true)?.hashes;
}

test("PU30: a key without an open row that goes ahead gets one, whatever other keys' rows are open", () => {
  expect(refilled(failed(KEY, NOW_MS), failed(OTHER_KEY, AT_ONCE))).toEqual([KEY]);
});

test('PU30: a key that has opened an older retry searches no further', () => {
  expect(refilled(failed(KEY, AT_ONCE), failed(OTHER_KEY, AT_ONCE))).toBeUndefined();
});
