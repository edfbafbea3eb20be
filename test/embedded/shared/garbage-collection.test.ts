import { expect, test } from 'vitest';
import { createIdleCollector } from '../../../lib/stores/embedded/shared/garbage-collection.ts';

const [IDLE, LIGHT, BUSY] = [0, 0.05, 0.8];

/** A process that needs 100 MiB. `run` returns the number of collections during these intervals of 2 s. */
function setUp() {
  const state = { mib: 140, share: BUSY, collections: 0 };
  const tick = createIdleCollector({
    collect: () => {
      state.collections++;
      state.mib = 100;
    },
    residentBytes: () => state.mib * 1024 * 1024,
    busyShare: () => state.share,
  });
  tick();
  const run = (intervals, share, mib = state.mib) => {
    Object.assign(state, { share, mib, collections: 0 });
    for (let n = 0; n < intervals; n++) tick();
    return state.collections;
  };
  return { state, run };
}

test('the garbage of the start is collected at once, and collecting stops when it frees nothing', () => {
  const { state, run } = setUp();
  run(1, IDLE);
  expect(state.mib).toBe(100);
  run(10, IDLE);
  expect(run(100, IDLE)).toBe(0);
});

test('nothing is collected between bursts, but 30 s after the last one', () => {
  const { state, run } = setUp();
  run(20, IDLE);
  for (let burst = 0; burst < 3; burst++) expect(run(1, BUSY, 400) + run(14, IDLE)).toBe(0);
  run(1, IDLE);
  expect(state.mib).toBe(100);
});

test('light load is paused only to free 64 MiB or more', () => {
  const { state, run } = setUp();
  run(20, IDLE);
  expect(run(100, LIGHT, 160)).toBe(0);
  run(1, LIGHT, 170);
  expect(state.mib).toBe(100);
});
