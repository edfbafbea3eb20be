import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { FilterPart, GeoPoint, MessageFilter } from '../../lib/core/filter/filter.ts';
import { createBlockFilter } from '../../lib/stores/format/segments/block-filter.ts';
import type { BlockSummary } from '../../lib/stores/format/segments/block-summary.ts';
import { SummaryBuilder } from '../../lib/stores/format/segments/summary-builder.ts';
import { encodeRecords } from '../../lib/wire/record.ts';

type Headers = Readonly<Record<string, unknown>>;

function summarize(messages: readonly Headers[]): BlockSummary {
  const builder = new SummaryBuilder();
  const records = messages.map((headers) => ({
    body: new Uint8Array(0),
    contentType: 'application/json',
    headers: new Uint8Array(Buffer.from(JSON.stringify(headers))),
  }));
  builder.add(encodeRecords(records), records.length);
  return builder.finish();
}

function wants(messages: readonly Headers[], filter: Partial<MessageFilter>): boolean {
  const whole = { match: 'all', parts: [], matchUnfiltered: false, ...filter } as const;
  return createBlockFilter(whole)(summarize(messages));
}

const value = (text: string): FilterPart => ({ kind: 'value', value: text });
const header = (name: string, ...texts: string[]): FilterPart => ({ kind: 'header', name, texts });
const radius = (lat: number, lon: number, radiusKm: number): FilterPart => {
  return { kind: 'radius', center: { lat, lon }, radiusKm };
};
const at = (lat: number, lon: number): Headers => ({ 'x-geo-lat': lat, 'x-geo-lon': lon });
const tagged = (text: string): Headers => ({ 'x-stream-filter-value': text });

describe('F7: the block filter decides whether to read a block when', () => {
  const north = [{ ...tagged('north,cold'), city: 'Oslo' }];

  const any = 'any';
  test.each<[string, Partial<MessageFilter>, boolean]>([
    ['it has the value', { parts: [value('north')] }, true],
    ['it lacks the value', { parts: [value('south')] }, false],
    ['it lacks one value under match=all', { parts: [value('north'), value('south')] }, false],
    [
      'it has one value under match=any',
      { parts: [value('north'), value('south')], match: any },
      true,
    ],
    [
      'it has no value under match=any',
      { parts: [value('west'), value('south')], match: any },
      false,
    ],
    ['the filter is empty', { parts: [] }, true],
    ['the filter is empty under match=any', { parts: [], match: any }, true],
    ['it has the header', { parts: [header('city', 'Oslo')] }, true],
    ['the header has another value', { parts: [header('city', 'Bern')] }, false],
    ['it has a value of a list', { parts: [header('city', 'Bern', 'Oslo')] }, true],
    ['it has no value of a list', { parts: [header('city', 'Bern', 'Rome')] }, false],
    ['it has the value and the header', { parts: [value('cold'), header('city', 'Oslo')] }, true],
    ['it has no coordinates', { parts: [radius(0, 0, 20_000)] }, false],
    [
      'every message has a value under match_unfiltered',
      { parts: [value('south')], matchUnfiltered: true },
      false,
    ],
  ])('%s', (_what, filter, isWanted) => {
    expect(wants(north, filter)).toBe(isWanted);
  });

  test('match_unfiltered keeps a block that has a message without a filter value', () => {
    expect(wants([{ a: 1 }], { parts: [value('south')], matchUnfiltered: true })).toBe(true);
    expect(wants([{ a: 1 }], { parts: [value('south')] })).toBe(false);
  });
});

describe("G2 G3 G4: the block filter compares an area with a block's bounds", () => {
  test.each<[string, Where, boolean]>([
    ['near', { messages: [at(40.75, -73.98)], part: radius(40.71, -74.0, 10) }, true],
    ['far', { messages: [at(40.75, -73.98)], part: radius(51.5, 0, 10) }, false],
    [
      'eastwards across the antimeridian',
      { messages: [at(0, -179.9)], part: radius(0, 179.9, 25) },
      true,
    ],
    [
      'westwards across the antimeridian',
      { messages: [at(0, 179.9)], part: radius(0, -179.9, 25) },
      true,
    ],
    [
      'out of range across the antimeridian',
      { messages: [at(0, -179)], part: radius(0, 179.9, 25) },
      false,
    ],
    ['across the north pole', { messages: [at(89.9, 180)], part: radius(89.9, 0, 23) }, true],
    ['across the south pole', { messages: [at(-89.9, 100)], part: radius(-89.95, -80, 25) }, true],
    [
      'with a radius that covers the earth',
      { messages: [at(-40, 120)], part: radius(40, -60, 20_016) },
      true,
    ],
    ['in a corner of the box', { messages: [at(41, -73)], part: box(40, 41, -75, -73) }, true],
    ['just outside the box', { messages: [at(41.001, -73)], part: box(40, 41, -75, -73) }, false],
    ['between two points', { messages: [at(0, 0), at(9, 9)], part: box(4, 5, 4, 5) }, true],
    ['in a polygon', { messages: [at(40.5, -73.5)], part: triangle }, true],
    ['just outside a polygon', { messages: [at(40.5, -72.9)], part: triangle }, false],
  ])('%s', (_what, { messages, part }, isWanted) => {
    expect(wants(messages, { parts: [part] })).toBe(isWanted);
  });

  // Deliberately naive: only the distance decides whether a point is within the radius.
  test('and never skips a point within the radius', async () => {
    const point = fc.record({
      lat: fc.double({ min: -90, max: 90, noNaN: true }),
      lon: fc.double({ min: -180, max: 180, noNaN: true }),
    });
    await fc.assert(
      fc.property(point, point, (from, to) => {
        const km = Math.max(distanceKm(from, to), 1e-9);
        const parts = [radius(to.lat, to.lon, km)];
        expect(wants([at(from.lat, from.lon)], { parts })).toBe(true);
      }),
      { numRuns: 2_000 },
    );
  });
});

interface Where {
  readonly messages: readonly Headers[];
  readonly part: FilterPart;
}

const triangle: FilterPart = {
  kind: 'polygon',
  points: [
    { lat: 40, lon: -74 },
    { lat: 41, lon: -74 },
    { lat: 40.5, lon: -73 },
  ],
};

function box(...edges: readonly [number, number, number, number]): FilterPart {
  const [minLat, maxLat, minLon, maxLon] = edges;
  return { kind: 'box', box: { minLat, maxLat, minLon, maxLon } };
}

function distanceKm(from: GeoPoint, to: GeoPoint): number {
  const [a, b] = [(from.lat * Math.PI) / 180, (to.lat * Math.PI) / 180];
  const [high, wide] = [Math.sin((b - a) / 2), Math.sin(((to.lon - from.lon) * Math.PI) / 360)];
  const share = high * high + Math.cos(a) * Math.cos(b) * wide * wide;
  return 2 * 6371.0 * Math.asin(Math.min(1, Math.sqrt(share)));
}
