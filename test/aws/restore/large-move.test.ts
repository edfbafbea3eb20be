/** The check of a move on large stores, whose items and objects are generated. */
import { expect, test } from 'vitest';
import { STAGE } from '../../../lib/cli/cost/varve-bill.ts';
import { searchBucket } from '../../../lib/stores/aws/restore/search-bucket.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { HistoryRig } from '../collection/history-rig.ts';
import { createStore, STORES } from './modelled-move.ts';

const API_TIMEOUT_SECONDS = 60;
const UNTIL_MISSING = { until: 'missing' } as const;

test.each(IS_FULL ? Object.keys(STORES) : ['one stream'])(
  'FD23: maintain takes back a table with 100,000 objects (%s)',
  { timeout: 600_000 },
  async (name) => {
    const move = await createStore(STORES[name]);

    expect(await move(STAGE.maintainMemoryMb)).toMatchObject({ refusal: undefined });
  },
);

test('FD23: a function that cannot finish the check names the fix before its timeout', async () => {
  const move = await createStore(STORES['one stream']);
  const { refusal, seconds } = await move(128);

  expect(refusal).toMatch(/could not check all of its objects.*varve audit --repair/);
  expect(seconds).toBeLessThan(API_TIMEOUT_SECONDS);
});

test('FD23: the check misses no chunk at the edge of a listing, and none that was committed late', async () => {
  const rig = new HistoryRig();
  const { chunks, lateCommits } = await rig.add({ inSegment: 16, unpacked: 3_200 });
  lateCommits.set(3_000, 5).set(5, 3_000);
  expect(await searchBucket(rig.open(), UNTIL_MISSING)).not.toHaveProperty('missing');

  for (const at of [0, 5, 899, 900, 999, 1_000, 3_000, 3_199]) {
    chunks.present[at] = 0;
    expect(await searchBucket(rig.open(), UNTIL_MISSING)).toMatchObject({
      missing: chunks.keyAt(at),
    });
    chunks.present[at] = 1;
  }
});

test('FD23: the check needs the chunks of an unpacked segment, but lists none of packed history', async () => {
  const rig = new HistoryRig();
  const shape = { inSegment: 16_000, collected: 3, packed: 1, unpacked: 16 };
  const { chunks } = await rig.add(shape);
  chunks.present.fill(0, 0, 4 * shape.inSegment);

  expect(await searchBucket(rig.open(), UNTIL_MISSING)).not.toHaveProperty('missing');
  // One for the pieces, and one for the chunks after them.
  expect(rig.read.listings).toBe(2);

  const straggler = await rig.add({ ...shape, hasStraggler: true });
  straggler.chunks.present[15_999] = 0;
  expect(await searchBucket(rig.open(), UNTIL_MISSING)).toMatchObject({
    missing: straggler.chunks.keyAt(15_999),
  });
});
