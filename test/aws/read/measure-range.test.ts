import { describe, expect, test } from 'vitest';
import { at, batchOfSize } from '../../support/batches.ts';
import {
  type CountedStore,
  openStream,
  publishEach,
  STREAM,
  STREAM_ID,
} from '../cost-budget/counted-store.ts';

/** Chunks of ten messages of 100 bytes: [0, 10), [10, 20) … up to 400, most of them in the index. */
async function openHundreds(): Promise<CountedStore> {
  const store = await openStream();
  const batch = batchOfSize(10, 100);
  await publishEach(
    store,
    Array.from({ length: 40 }, () => ({ batch })),
  );
  await store.log.tail(STREAM);
  return store;
}

describe('measuring a range', () => {
  test.each([
    ['the whole chunks that fit', { from: 0, end: 400, bytesMax: 3_999 }, 30],
    ['all chunks when they fit', { from: 0, end: 400, bytesMax: 40_000 }, 400],
    ['the end of the range', { from: 5, end: 17, bytesMax: 40_000 }, 17],
    ['the end of the stream', { from: 395, end: 1_000, bytesMax: 40_000 }, 400],
    [
      'nothing when a partial chunk does not fit whole',
      { from: 9, end: 10, bytesMax: 999 },
      undefined,
    ],
    [
      'nothing when the first chunk may be too large',
      { from: 0, end: 400, bytesMax: 999 },
      undefined,
    ],
    ['nothing past the end', { from: 400, end: 500, bytesMax: 999 }, undefined],
  ])('without a GET returns %s', async (_what, { from, end, bytesMax }, expected) => {
    const { log, objects } = await openHundreds();
    const gets = objects.calls.get;
    const range = { streamId: STREAM_ID, from: at(from), end: at(end), bytesMax };
    expect(await log.measure(range)).toBe(expected);
    expect(objects.calls.get).toBe(gets);
  });

  test('returns nothing below first', async () => {
    const { log } = await openHundreds();
    await log.trim(STREAM_ID, at(15));
    const range = { streamId: STREAM_ID, end: at(400), bytesMax: 2_000 };
    expect(await log.measure({ ...range, from: at(14) })).toBeUndefined();
    expect(await log.measure({ ...range, from: at(15) })).toBe(30);
  });
});
