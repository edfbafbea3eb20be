import { expect, test } from 'vitest';
import { CountingBudget } from '../../../lib/services/groups/counting-budget.ts';

const read = (fromMs, toMs, ending = 'resolve') => ({ fromMs, toMs, ending });

test.for([
  { name: 'one long read', reads: [read(500, 9_000)], endMs: 2_500 },
  { name: 'overlapping reads', reads: [read(0, 1_500), read(1_000, 9_000)], endMs: 2_000 },
  { name: 'a read within another', reads: [read(0, 9_000), read(500, 600)], endMs: 2_000 },
  { name: 'reads with a pause', reads: [read(0, 500), read(5_000, 9_000)], endMs: 6_500 },
  { name: 'a failed read', reads: [read(0, 500, 'reject'), read(5_000, 9_000)], endMs: 6_500 },
])('MO3: with $name, the time for counting ends at $endMs ms', async ({ reads, endMs }) => {
  let nowMs = 0;
  const budget = new CountingBudget({ elapsedMs: () => nowMs });
  const calls = reads.map((one) => ({ ...one, ...Promise.withResolvers() }));

  for (; budget.hasTime() && nowMs < 10_000; nowMs += 100) {
    for (const call of calls) {
      if (call.fromMs === nowMs) call.charged = budget.charge(() => call.promise);
      if (call.toMs !== nowMs) continue;
      call[call.ending]();
      await Promise.allSettled([call.charged]);
    }
  }

  expect(nowMs).toBe(endMs);
});
