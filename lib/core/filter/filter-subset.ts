/** Compares what two filters select, without reading a message (SPEC F9). */
import type { FilterPart, GeoBox, MessageFilter } from './filter.ts';

/** Whether `outer` certainly selects every message that `inner` does. */
export function isSubfilter(inner: MessageFilter, outer: MessageFilter): boolean {
  if (outer.parts.length === 0) return true;
  if (inner.parts.length === 0 || (inner.matchUnfiltered && !outer.matchUnfiltered)) return false;
  const alternatives = inner.match === 'all' ? [inner.parts] : inner.parts.map((part) => [part]);
  const requirements = outer.match === 'all' ? outer.parts.map((part) => [part]) : [outer.parts];
  return requirements
    .map(impliesOneOf)
    .every((isImpliedBy) => alternatives.every((conditions) => conditions.some(isImpliedBy)));
}

/** Returns a test of whether every message that meets a condition meets one of `parts`. */
function impliesOneOf(parts: readonly FilterPart[]): (condition: FilterPart) => boolean {
  const headers = parts.filter((part) => part.kind === 'header');
  const accepted = new Map<string, ReadonlySet<string>>();
  for (const [name, same] of Map.groupBy(headers, (part) => part.name))
    accepted.set(name, new Set(same.flatMap(({ texts }) => texts)));
  return (condition) =>
    condition.kind === 'header'
      ? condition.texts.every((text) => accepted.get(condition.name)?.has(text))
      : parts.some((part) => isWithin(condition, part));
}

function isWithin(inner: FilterPart, outer: FilterPart): boolean {
  if (inner.kind !== outer.kind) return false;
  if (inner.kind === 'box' && outer.kind === 'box') return isBoxWithin(inner.box, outer.box);
  if (inner.kind === 'radius' && outer.kind === 'radius')
    return isSame(inner.center, outer.center) && inner.radiusKm <= outer.radiusKm;
  return isSame(inner, outer);
}

function isBoxWithin(inner: GeoBox, outer: GeoBox): boolean {
  return (
    inner.minLat >= outer.minLat &&
    inner.maxLat <= outer.maxLat &&
    inner.minLon >= outer.minLon &&
    inner.maxLon <= outer.maxLon
  );
}

function isSame(a: object, b: object): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
