import { expect, test } from 'vitest';
import { createFleet } from './fleet.ts';
import { createWriteLimit } from './write-limit.ts';

test.for([
  ['debt', 4],
  ['strict', 3],
  ['unlimited', 6],
])('under the rule %s, S3 admits %i of six deletions of 1,000 keys', async ([rule, admitted]) => {
  const { limitObjects, usage } = createWriteLimit(rule);
  const { slow, run } = createFleet(1, { limitObjects });
  const names = Array.from({ length: 1_000 }, (_, at) => `name ${at}`);
  const deletions = Array.from({ length: 6 }, () => slow.objects.deleteMany(names));
  const results = await run(Promise.allSettled(deletions));

  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(admitted);
  expect(usage).toEqual({ offeredKeys: 6_000, refusedRequests: 6 - admitted });
});
