/**
 * Compiles a filter into a predicate on message headers, once per read. Headers are parsed only when a substring search
 * cannot rule the message out (SPEC F1-F6).
 */
import { assert } from '../assert.ts';
import type { FilterPart, MessageFilter } from './filter.ts';
import { FilterHeaders, wantedTexts } from './filter-headers.ts';
import { type GeoTest, withinBox, withinPolygon, withinRadius } from './geo-area.ts';

export type HeadersMatcher = (headers: Uint8Array | undefined) => boolean;

type HeadersTest = (headers: FilterHeaders) => boolean;

const VALUE_HEADER = 'x-stream-filter-value';
const LAT_HEADER = 'x-geo-lat';
/** Above this, a set beats a linear search. A message may have thousands of values. */
const SEARCHED_MAX = 4;
/** Searching the headers for more texts takes longer than parsing them. */
const PRECHECKED_MAX = 8;

export function createMatcher(filter: MessageFilter): HeadersMatcher {
  if (filter.parts.length === 0) return () => true;

  const tests = testsOf(filter);
  const matches: HeadersTest =
    filter.match === 'all'
      ? (headers) => tests.every((test) => test(headers))
      : (headers) => tests.some((test) => test(headers));
  const { matchUnfiltered } = filter;
  return (bytes) => {
    if (bytes === undefined) return matchUnfiltered;
    const headers = new FilterHeaders(bytes);
    return (matchUnfiltered && !hasValues(headers)) || matches(headers);
  };
}

function hasValues(headers: FilterHeaders): boolean {
  return headers.mayHold(VALUE_HEADER) && headers.values() !== undefined;
}

/** Combines all value parts into one test so that the header is split only once. */
function testsOf({ match, parts }: MessageFilter): readonly HeadersTest[] {
  const values = parts.flatMap((part) => (part.kind === 'value' ? [part.value] : []));
  const others = parts.filter((part) => part.kind !== 'value').map(testOf);
  return values.length === 0 ? others : [valuesTest(values, match), ...others];
}

function valuesTest(expected: readonly string[], match: MessageFilter['match']): HeadersTest {
  const isAll = match === 'all';
  const mayMatch: HeadersTest = isAll
    ? (headers) => expected.every((value) => headers.mayHold(value))
    : (headers) => expected.some((value) => headers.mayHold(value));
  return (headers) => {
    if (!mayMatch(headers)) return false;
    const values = headers.values();
    if (values === undefined) return false;
    return isAll ? hasAll(values, expected) : hasAny(values, expected);
  };
}

function hasAll(values: readonly string[], expected: readonly string[]): boolean {
  if (expected.length <= SEARCHED_MAX) return expected.every((value) => values.includes(value));
  const missing = new Set(expected);
  return values.some((value) => missing.delete(value) && missing.size === 0);
}

function hasAny(values: readonly string[], expected: readonly string[]): boolean {
  if (expected.length <= SEARCHED_MAX) return expected.some((value) => values.includes(value));
  const wantedSet = new Set(expected);
  return values.some((value) => wantedSet.has(value));
}

function testOf(part: FilterPart): HeadersTest {
  switch (part.kind) {
    case 'header':
      return headerTest(part.name, part.texts);
    case 'radius':
      return geoTest(withinRadius(part.center, part.radiusKm));
    case 'box':
      return geoTest(withinBox(part.box));
    case 'polygon':
      return geoTest(withinPolygon(part.points));
    case 'value':
      assert(false, () => 'values are tested together');
  }
}

function headerTest(name: string, texts: readonly string[]): HeadersTest {
  const wanted = wantedTexts(texts);
  if (texts.length > PRECHECKED_MAX) return (headers) => headers.isOneOf(name, wanted);
  return (headers) => texts.some((text) => headers.mayHold(text)) && headers.isOneOf(name, wanted);
}

function geoTest(isWithin: GeoTest): HeadersTest {
  return (headers) => {
    const point = headers.mayHold(LAT_HEADER) ? headers.point() : undefined;
    return point !== undefined && isWithin(point);
  };
}
