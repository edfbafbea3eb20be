import { expect, test } from 'vitest';
import { totalsAfter } from '../../../lib/core/groups/apply-change.ts';
import { byDueTime } from '../../../lib/core/groups/delivery-row.ts';
import { rowChanges } from '../../../lib/core/groups/group-change.ts';
import { NO_TOTALS } from '../../../lib/core/groups/group-state.ts';
import { PARKED_PAGE, pageAfter } from '../../../lib/core/groups/parked-page.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { NOW_MS, rowOf } from './views.ts';

const STEPS = 200;

test.for([1, 2, 3])('S10: a kept page stays a prefix of the shared index, with seed %i', (seed) => {
  const random = seededRandom(seed * 7_919);
  const below = (limit: number) => Math.floor(random() * limit);
  let rows = [];
  let page = [];
  let reads = 0;
  for (let step = 0; step < STEPS; step++) {
    const owner = below(4) === 0 && { owner: { hash: 7, sizeClass: 1 } };
    const added = rowOf([step], { isParked: true, dueMs: NOW_MS + below(50), ...owner });
    const kept = rows.filter((row) => row !== page[0] || below(2) === 0);
    const next = [...kept, added].sort(byDueTime);
    const changes = rowChanges(rows, next);
    const totals = totalsAfter(NO_TOTALS, rowChanges([], next));
    const shared = next.filter((row) => !row.owner);
    const known = pageAfter(page, changes, totals);
    if (known === undefined) reads++;
    page = known ?? shared.slice(0, PARKED_PAGE);
    rows = next;

    expect(page).toEqual(shared.slice(0, page.length));
    expect(page.length).toBeGreaterThanOrEqual(Math.min(shared.length, PARKED_PAGE / 4));
  }

  expect(rows.length).toBeGreaterThan(2 * PARKED_PAGE);
  // A step removes at most one row, and a read is due only once three quarters of a page are gone.
  expect(reads).toBeLessThanOrEqual(STEPS / (0.75 * PARKED_PAGE));
});

test('S10: the rows that a queue parks by rank are read again', () => {
  const ranked = rowOf([0], { isParked: true, dueMs: 0, rank: 3 });
  const changes = [{ after: ranked }];

  expect(pageAfter([], changes, totalsAfter(NO_TOTALS, changes))).toBeUndefined();
});
