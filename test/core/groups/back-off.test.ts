import { expect, test } from 'vitest';
import { BACK_OFF_DEFAULT, backOffMs } from '../../../lib/core/groups/group.ts';

test.each([
  [BACK_OFF_DEFAULT, [5, 10, 20, 40, 80, 160, 300, 300, 300]],
  [{ baseMs: 1_000, factor: 3, capMs: 10_000 }, [1, 3, 9, 10, 10]],
  [{ baseMs: 0, factor: 2, capMs: 300_000 }, [0, 0, 0]],
  [{ baseMs: 7_000, factor: 2, capMs: 2_000 }, [2, 2]],
])('S7: the back-off %j gives waits of %j seconds', (backOff, seconds) => {
  const waited = seconds.map((_, index) => backOffMs(backOff, index + 1) / 1_000);
  expect(waited).toEqual(seconds);
});

test('S7: the back-off never exceeds the cap', () => {
  expect(backOffMs(BACK_OFF_DEFAULT, 10_000)).toBe(300_000);
});
