/** The hash of a selection is stored, so a release that changed it would refuse every consumer. */
import { expect, test } from 'vitest';
import { selectionHash } from '../../../lib/core/consumers/selection.ts';
import type { FilterPart } from '../../../lib/core/filter/filter.ts';
import { murmur3 } from '../../../lib/core/super-streams/murmur3.ts';

const hashOf = (value: unknown): number => murmur3(Buffer.from(JSON.stringify(value)), 0) >>> 0;
const POINT = { lat: 1, lon: 2 };

test.for<[FilterPart, string]>([
  [{ kind: 'value', value: 'a' }, '["value","a"]'],
  [{ kind: 'header', name: 'h', texts: ['b', 'a'] }, '["header","h","a","b"]'],
  [{ kind: 'radius', center: POINT, radiusKm: 3 }, '["radius",1,2,3]'],
  [{ kind: 'box', box: { minLat: 1, maxLat: 2, minLon: 3, maxLon: 4 } }, '["box",1,2,3,4]'],
  [{ kind: 'polygon', points: [POINT, POINT, POINT] }, '["polygon",1,2,1,2,1,2]'],
])('C15: the selection of %o keeps its hash', ([part, text]) => {
  const filter = { key: 'k', parts: [part], match: 'any', matchUnfiltered: true } as const;

  expect(selectionHash(filter)).toBe(hashOf(['k', [text], false, true]));
});

test('C15: so does that of every message', () => {
  expect(selectionHash(undefined)).toBe(hashOf([null, [], false, false]));
});
