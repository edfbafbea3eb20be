/** Packers fill the read window, finish large pieces one after another, and stop with their run. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { WINDOW_OBJECTS } from '../../../lib/stores/aws/read/read-window.ts';
import { PackingTurns } from '../../../lib/stores/aws/segments/packing-turns.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import { publishSegments, SOON_MS } from './segment-steps.ts';

test.each([
  { size: { objects: 1, bytes: 0 }, atOnce: 1 },
  { size: { objects: 0, bytes: 2 }, atOnce: 3 },
])('$atOnce of $size run at once, and a small piece passes them', async ({ size, atOnce }) => {
  const turns = new PackingTurns();
  let started = 0;
  for (let n = 0; n < 7; n++) void turns.run(size, () => new Promise(() => started++));
  await turn();
  expect(started).toBe(atOnce);

  const small = turns.run({ objects: 0.05, bytes: 0.1 }, async () => 'packed');
  expect(await Promise.race([small, turn()])).toBe('packed');
});

test('a failed piece fails no other', async () => {
  const turns = new PackingTurns();
  const size = { objects: 1, bytes: 1 };
  await expect(turns.run(size, () => Promise.reject(new Error('down')))).rejects.toThrow('down');

  expect(await turns.run(size, async () => 'packed')).toBe('packed');
});

test('a packer fills the read window, and stops reading when its run ends', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 401, { inSegment: 400 });
  await store.clock.advance(SOON_MS);
  const run = new AbortController();
  const gets = watchRequests('get', () => run.abort());
  await store.another({ objects: gets.wrap }).maintenance.run(run.signal);
  await gets.ended();

  expect(gets.peak).toBe(WINDOW_OBJECTS);
  expect(gets.calls.length).toBeLessThan(2 * WINDOW_OBJECTS);
});
