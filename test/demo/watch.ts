/** What the demo's watcher looks for: earthquakes of some magnitude around Anchorage. */
export const WATCH = {
  consumer: 'anchorage',
  center: { lat: 61.22, lon: -149.9 },
  radiusKm: 500,
  magnitude: 2.5,
};

/** The read filter: a filter value and a location, which must both match. */
export const WATCHED = {
  'x-stream-filter': magnitudeValue(WATCH.magnitude),
  'geo-within-radius': { ...WATCH.center, radius_km: WATCH.radiusKm },
};

/** Filter values match only by equality, so a message lists every half step it reaches: `m0,m0.5,m1` for 1.2. */
export function magnitudeValues(magnitude: number): string {
  const halves = Math.max(Math.floor(magnitude * 2), 0);
  return Array.from({ length: halves + 1 }, (_, half) => magnitudeValue(half / 2)).join(',');
}

function magnitudeValue(magnitude: number): string {
  return `m${magnitude}`;
}
