/** The parsed form of a message filter (SPEC F1-F5, G2-G4). */

export interface GeoPoint {
  readonly lat: number;
  readonly lon: number;
}

/** Inclusive on all edges; lat -90 … 90, lon -180 … 180. */
export interface GeoBox {
  readonly minLat: number;
  readonly maxLat: number;
  readonly minLon: number;
  readonly maxLon: number;
}

export type FilterPart =
  /** One of the message's filter values, compared exactly. */
  | { readonly kind: 'value'; readonly value: string }
  /** Matches a header whose value has one of these string forms. */
  | { readonly kind: 'header'; readonly name: string; readonly texts: readonly string[] }
  | { readonly kind: 'radius'; readonly center: GeoPoint; readonly radiusKm: number }
  | { readonly kind: 'box'; readonly box: GeoBox }
  /** At least three points; the ring closes implicitly. */
  | { readonly kind: 'polygon'; readonly points: readonly GeoPoint[] };

export interface MessageFilter {
  readonly match: 'all' | 'any';
  /** An empty list matches every message. */
  readonly parts: readonly FilterPart[];
  /** Messages without a filter value header always match (SPEC F5). */
  readonly matchUnfiltered: boolean;
  /** A message must also have this key, whatever the other fields say (SPEC F10). */
  readonly key?: string;
}
