import { expect, test } from 'vitest';
import { planCut } from '../../../lib/core/groups/row-moves.ts';

test('FL10: a seek removes a row past its target, and reads only its first run', () => {
  const read = new Set();
  const scattered = Array.from({ length: 500 }, (_, at) => ({ first: 10 + 2 * at, count: 1 }));
  const runs = new Proxy(scattered, {
    get(target, key) {
      if (/^\d+$/.test(String(key))) read.add(Number(key));
      return target[key];
    },
  });
  const row = { state: 'dead', runs, history: [] };

  const [change, ...others] = planCut([row], 10);

  expect([change.before === row, change.after, others]).toEqual([true, undefined, []]);
  expect(read).toEqual(new Set([0]));
});
