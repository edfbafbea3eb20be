import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { MessageFilter } from '../../../lib/core/filter/filter.ts';
import { isSubfilter } from '../../../lib/core/filter/filter-subset.ts';
import { createMatcher } from '../../../lib/core/filter/match-headers.ts';
import { parseFilter } from '../../../lib/core/filter/parse-filter.ts';

const box = (size: number) => ({
  'geo-bbox': { min_lat: 0, max_lat: size, min_lon: 0, max_lon: size },
});
const circle = (km: number) => ({ 'geo-within-radius': { lat: 0, lon: 0, radius_km: km } });
const CONDITIONS = [
  'a',
  'b',
  { t: 1 },
  { t: 2 },
  { t: [1, 2] },
  { u: 1 },
  box(1),
  box(3),
  circle(1),
  circle(900),
];

const MESSAGES = [undefined, 'a', 'b', 'a,b'].flatMap((values) =>
  [undefined, 1, 2].flatMap((t) =>
    [undefined, 1].flatMap((u) =>
      [undefined, 0, 2].map((at) => {
        const headers = { 'x-stream-filter-value': values, t, u, 'x-geo-lat': at, 'x-geo-lon': at };
        return new TextEncoder().encode(JSON.stringify(headers));
      }),
    ),
  ),
);

function filterOf(
  conditions: unknown,
  match: MessageFilter['match'] = 'all',
  matchUnfiltered = false,
): MessageFilter {
  const parsed = parseFilter({
    kind: 'json',
    text: JSON.stringify(conditions),
    match,
    matchUnfiltered,
  });
  if (parsed.kind !== 'ok') throw new Error(parsed.reason);
  return parsed.filter;
}

const filters = fc
  .tuple(fc.subarray(CONDITIONS, { maxLength: 3 }), fc.constantFrom('all', 'any'), fc.boolean())
  .map((parts) => filterOf(...parts));

test('F9: a filter that counts as narrower selects no further message', async () => {
  const property = fc.property(filters, filters, (inner, outer) => {
    expect(isSubfilter(inner, inner)).toBe(true);
    if (isSubfilter(inner, outer))
      expect(MESSAGES.filter(createMatcher(inner)).every(createMatcher(outer))).toBe(true);
  });
  await fc.assert(property, { numRuns: 500 });
});

test('F9: a smaller area is narrower', () => {
  expect(isSubfilter(filterOf(box(1)), filterOf(box(3)))).toBe(true);
  expect(isSubfilter(filterOf(circle(1)), filterOf(circle(900)))).toBe(true);
});
