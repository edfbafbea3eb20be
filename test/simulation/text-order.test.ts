import { expect, test } from 'vitest';
import { seededRandom } from '../support/seeded-random.ts';
import { createTextOrderedMap } from './text-order.ts';

test('ranges agree with a sorted array while blocks split and empty', () => {
  const random = seededRandom(1);
  const anyKey = () => `${Math.floor(40 * random())}`;
  const anyBound = () => (random() < 0.2 ? undefined : anyKey());
  const map = createTextOrderedMap(3);
  const model = new Map();

  for (let step = 0; step < 1_000; step++) {
    const key = anyKey();
    const change = step % 250 < 60 ? 'set' : 'delete';
    for (const target of [map, model]) target[change](key, step);
    const from = anyBound();
    const to = anyBound();
    const sorted = [...model].sort(([one], [other]) => (one < other ? -1 : 1));
    const within = sorted.filter(([one]) => !(one < from || one > to));

    expect(map.entries()).toEqual(sorted);
    expect([...map.range(from, to, false)]).toEqual(within);
    expect([...map.range(from, to, true)]).toEqual(within.toReversed());
  }
});
