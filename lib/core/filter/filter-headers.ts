/**
 * Reads stored headers for filtering: filter values (split at commas and not trimmed, SPEC F2), coordinates (SPEC G1)
 * and header equality (SPEC F3).
 */

import { headerFields } from '../log/header-fields.ts';
import { storedName } from '../log/http-headers.ts';
import type { GeoPoint } from './filter.ts';
import { outerNumbers } from './outer-numbers.ts';

/** The last occurrence of a duplicate name wins. */
export type HeaderFields = Readonly<Record<string, unknown>>;

const VALUE = 'x-stream-filter-value';
const LAT = 'x-geo-lat';
const LON = 'x-geo-lon';
const LAT_MAX = 90;
const LON_MAX = 180;

const decoder = new TextDecoder();

/** Headers that are not a JSON object are treated as empty. */
export class FilterHeaders {
  readonly #text: string;
  #fields: HeaderFields | undefined;
  /** Cached, because a filter may test a hundred areas. */
  #location: { readonly point: GeoPoint | undefined } | undefined;
  #digits: ReadonlyMap<string, string> | undefined;

  constructor(headers: Uint8Array) {
    this.#text = decoder.decode(headers);
  }

  get members(): HeaderFields {
    this.#fields ??= headerFields(this.#text);
    return this.#fields;
  }

  /** A precheck without false negatives that takes a tenth of the time of parsing. */
  mayHold(text: string): boolean {
    return this.#text.includes(text) || this.#text.includes('\\');
  }

  /** Undefined when the header is absent, which differs from one empty value. */
  values(): readonly string[] | undefined {
    const value = this.members[VALUE];
    return typeof value === 'string' ? value.split(',') : undefined;
  }

  /** Undefined without valid coordinates. */
  point(): GeoPoint | undefined {
    this.#location ??= { point: pointOf(this.members) };
    return this.#location.point;
  }

  /** A number is compared by the digits it was written with; objects and arrays equal nothing. */
  isOneOf(expected: string, { texts, numbers }: WantedTexts): boolean {
    const name = storedName(this.#text, expected);
    if (!Object.hasOwn(this.members, name)) return false;
    const value = this.members[name];
    if (typeof value !== 'number') return texts.has(comparedText(value));
    // Extracting the source digits is several times slower, so compare numerically first.
    if (!numbers.has(value)) return false;
    this.#digits ??= outerNumbers(this.#text);
    return texts.has(this.#digits.get(name));
  }
}

/** Sets, so that the time per message does not grow with the length of a list. */
interface WantedTexts {
  readonly texts: ReadonlySet<string | undefined>;
  readonly numbers: ReadonlySet<number>;
}

export function wantedTexts(texts: readonly string[]): WantedTexts {
  return { texts: new Set(texts), numbers: new Set(texts.map(Number)) };
}

/** Numbers use their shortest form. Undefined for objects and arrays, which never match. */
export function comparedText(value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  return isObject(value) ? undefined : String(value);
}

function isObject(value: unknown): value is HeaderFields {
  return typeof value === 'object' && value !== null;
}

function pointOf(fields: HeaderFields): GeoPoint | undefined {
  const [lat, lon] = [coordinate(fields[LAT], LAT_MAX), coordinate(fields[LON], LON_MAX)];
  return lat === undefined || lon === undefined ? undefined : { lat, lon };
}

const DECIMAL = /^[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?$/;

/** The coordinate headers that keep a message from having a location. Empty if it has neither header. */
export function unusableCoordinates(fields: HeaderFields): string[] {
  if (fields[LAT] === undefined && fields[LON] === undefined) return [];
  return [LAT, LON].filter(
    (name) => coordinate(fields[name], name === LAT ? LAT_MAX : LON_MAX) === undefined,
  );
}

/** Accepts a number, or a string in any decimal notation with a point. */
function coordinate(value: unknown, max: number): number | undefined {
  const number = typeof value === 'string' && DECIMAL.test(value) ? Number(value) : value;
  return typeof number === 'number' && Math.abs(number) <= max ? number : undefined;
}
