/** Identifies the messages that a consumer reads, since its offset has passed all others (SPEC C15). */
import type { FilterPart, MessageFilter } from '../filter/filter.ts';
import { murmur3 } from '../super-streams/murmur3.ts';

const encoder = new TextEncoder();

/** Stored, so it must never change. The order of conditions does not count, nor `match` if it has no effect. */
export function selectionHash(filter: MessageFilter | undefined): number {
  const conditions = sortedSet((filter?.parts ?? []).map((part) => JSON.stringify(termsOf(part))));
  const selection = [
    filter?.key ?? null,
    conditions,
    conditions.length > 1 && filter?.match === 'any',
    filter?.matchUnfiltered === true,
  ];
  return murmur3(encoder.encode(JSON.stringify(selection)), 0) >>> 0;
}

function termsOf(part: FilterPart): readonly (string | number)[] {
  switch (part.kind) {
    case 'value':
      return ['value', part.value];
    case 'header':
      return ['header', part.name, ...sortedSet(part.texts)];
    case 'radius':
      return ['radius', part.center.lat, part.center.lon, part.radiusKm];
    case 'box':
      return ['box', part.box.minLat, part.box.maxLat, part.box.minLon, part.box.maxLon];
    case 'polygon':
      return ['polygon', ...part.points.flatMap(({ lat, lon }) => [lat, lon])];
  }
}

function sortedSet(texts: readonly string[]): readonly string[] {
  return [...new Set(texts)].sort();
}
