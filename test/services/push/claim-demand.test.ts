/** The receives that a pump opens after a claim, by the retries that its receipt lists. */
import { expect, test } from 'vitest';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { parseGroup } from '../../../lib/core/groups/parse-group.ts';
import { ClaimDemand } from '../../../lib/services/push/claim-demand.ts';

const NOW_MS = 1e12;
const IDLE_SLOTS = { slots: 10, open: 0, unsent: 0, isPaced: false, paceAt: () => 0 };

/** After the claim of one retry. */
function demandWith(retries) {
  const demand = new ClaimDemand(IDLE_SLOTS);
  const claimed = {
    receipt: { settings: parseGroup({}).settings, past: { ...FRESH, failures: 1 }, retries },
    limits: { calls: 1, batchSize: 10, concurrency: 10 },
    delivered: { claim: {} },
  };
  demand.claimed({ claimed, calls: [{}], bytes: 1 }, true);
  return demand;
}

/** The calls that each receive asks for. */
function openReceives(demand) {
  const all = [];
  const wanted = () => demand.wantedCalls(NOW_MS, 100);
  for (let calls = wanted(); calls > 0; calls = wanted()) {
    demand.receiveBegan({ limits: { calls }, isProbe: false });
    all.push(calls);
  }
  return all;
}

test.each([
  ['no retry', [], [10]],
  ['retries that are not due', [{ dueMs: NOW_MS + 1, count: 3 }], [10]],
  [
    'three due retries',
    [
      { dueMs: NOW_MS, count: 2 },
      { dueMs: 0, count: 1 },
    ],
    [1, 1, 1, 7],
  ],
  ['more due retries than slots', [{ dueMs: NOW_MS, count: 50 }], Array(10).fill(1)],
])('PU7: with %s, the receives ask for these calls', (_, retries, calls) => {
  expect(openReceives(demandWith(retries))).toEqual(calls);
});

test('PU7: a small receive that ends is replaced, until one finds nothing', () => {
  const demand = demandWith([{ dueMs: NOW_MS, count: 1 }]);
  const end = (calls) => demand.receiveEnded({ limits: { calls } });
  expect(openReceives(demand)).toEqual([1, 9]);

  end(1);
  end(9);
  expect(openReceives(demand)).toEqual([1, 9]);

  end(1);
  end(9);
  demand.foundNothing();
  expect(openReceives(demand)).toEqual([10]);
});
