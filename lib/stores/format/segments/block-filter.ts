/**
 * Uses block summaries to skip blocks in a filtered read. False positives are possible, false negatives are not (SPEC
 * F7).
 */
import type { FilterPart, GeoBox, GeoPoint, MessageFilter } from '../../../core/filter/filter.ts';
import {
  type BlockSummary,
  mayContainHeader,
  mayContainKey,
  mayContainValue,
} from './block-summary.ts';

/** False only when no message in the block can match. */
export interface BlockFilter {
  (summary: BlockSummary): boolean;
  /** Set if only messages with this key can match. */
  readonly key?: Uint8Array | undefined;
}

/** About 0.1 m, to absorb rounding errors. */
const MARGIN_DEGREES = 1e-6;
const KM_PER_DEGREE = (6371.0 * Math.PI) / 180;
const LAT_MAX = 90;
const LON_MAX = 180;
const TURN = 360;

export function createBlockFilter(filter: MessageFilter): BlockFilter {
  const parts = filter.parts.map(partFilter);
  const isAny = filter.match === 'any' && parts.length > 0;
  const key = filter.key === undefined ? undefined : new TextEncoder().encode(filter.key);
  const mayMatch: BlockFilter = (summary) => {
    if (key !== undefined && !mayContainKey(summary, key)) return false;
    if (filter.matchUnfiltered && summary.hasUnfiltered) return true;
    const holds = (part: BlockFilter) => part(summary);
    return isAny ? parts.some(holds) : parts.every(holds);
  };
  return Object.assign(mayMatch, { key });
}

function partFilter(part: FilterPart): BlockFilter {
  switch (part.kind) {
    case 'value':
      return (summary) => mayContainValue(summary, part.value);
    case 'header':
      return headerFilter(part.name, part.texts);
    case 'box':
      return touching([part.box]);
    case 'polygon':
      return touching([boxAround(part.points)]);
    case 'radius':
      return touching(boxesOf(part.center, part.radiusKm));
  }
}

/** HTTP headers are stored in lower case and match in any case. */
function headerFilter(name: string, texts: readonly string[]): BlockFilter {
  const spellings = new Set([name, name.toLowerCase()]);
  const tests = Array.from(spellings, (spelling) => mayContainHeader(spelling, texts));
  return (summary) => tests.some((test) => test(summary));
}

/** Overlapping bounds only mean that a match is possible. */
function touching(boxes: readonly GeoBox[]): BlockFilter {
  return ({ bounds }) => bounds !== undefined && boxes.some((box) => touches(box, bounds));
}

function touches(a: GeoBox, b: GeoBox): boolean {
  return (
    a.minLat <= b.maxLat && b.minLat <= a.maxLat && a.minLon <= b.maxLon && b.minLon <= a.maxLon
  );
}

function boxAround(points: readonly GeoPoint[]): GeoBox {
  const [lats, lons] = [points.map(({ lat }) => lat), points.map(({ lon }) => lon)];
  return {
    minLat: Math.min(...lats),
    maxLat: Math.max(...lats),
    minLon: Math.min(...lons),
    maxLon: Math.max(...lons),
  };
}

/** Bounding boxes of a circle. They wrap at the antimeridian and span all longitudes around a pole. */
function boxesOf({ lat, lon }: GeoPoint, radiusKm: number): readonly GeoBox[] {
  const reach = radiusKm / KM_PER_DEGREE + MARGIN_DEGREES;
  const [minLat, maxLat] = [lat - reach, lat + reach];
  const holdsPole = minLat <= -LAT_MAX || maxLat >= LAT_MAX;
  const width = holdsPole ? LON_MAX : widthDegrees(lat, reach);
  const whole = { minLat, maxLat, minLon: lon - width, maxLon: lon + width };
  return [-TURN, 0, TURN].map((turn) => {
    return { ...whole, minLon: whole.minLon + turn, maxLon: whole.maxLon + turn };
  });
}

/** The circle's largest half-width in longitude, which occurs slightly poleward of its centre. */
function widthDegrees(lat: number, reach: number): number {
  const sine = Math.sin(radians(reach)) / Math.cos(radians(lat));
  return sine >= 1 ? LON_MAX : (Math.asin(sine) * 180) / Math.PI + MARGIN_DEGREES;
}

function radians(degrees: number): number {
  return (degrees * Math.PI) / 180;
}
