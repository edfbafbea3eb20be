/**
 * Flattens a filter into a list of parts. A filter is a string of comma-separated values, an object, or an array of
 * filters; nesting has no meaning. The size is limited because every part runs against every scanned message (SPEC
 * F1-F5, F8).
 */
import { FILTER_DEPTH_MAX, FILTER_PARTS_MAX, FILTER_POINTS_MAX } from '../log/limits.ts';
import type { FilterPart, MessageFilter } from './filter.ts';
import { FilterError, fieldPath } from './filter-error.ts';
import { GEO_PARSERS } from './parse-geo.ts';
import { isRawObject, nestingDepth, parseRawJson, RawNumber } from './raw-json.ts';

export interface RawFilter {
  /** `query` text is JSON only if it starts with a bracket or brace; otherwise it is a value list. */
  readonly kind: 'query' | 'json';
  readonly text: string;
  readonly match: MessageFilter['match'];
  readonly matchUnfiltered: boolean;
}

export type ParsedFilter =
  | {
      readonly kind: 'ok';
      readonly filter: MessageFilter;
      /** The path of the first part that cannot match any message. */
      readonly unmatchable?: string;
    }
  /** `reason` includes the field path. */
  | { readonly kind: 'reject'; readonly path: string; readonly reason: string };

const VALUES = 'x-stream-filter';
const ROOT_PATH = 'filter';

/** Values are split at commas, so none can contain one. */
const MATCHES_NOTHING: FilterPart = { kind: 'value', value: ',' };

export function parseFilter({ kind, text, match, matchUnfiltered }: RawFilter): ParsedFilter {
  const parts = new Parts();
  try {
    const isJson = kind === 'json' || /^\s*[[{]/.test(text);
    addFilter(parts, isJson ? parseJson(text) : text, ROOT_PATH);
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    return { kind: 'reject', path: error.path, reason: error.message };
  }
  return {
    kind: 'ok',
    filter: { match, parts: parts.all, matchUnfiltered },
    ...(parts.unmatchable !== undefined && { unmatchable: parts.unmatchable }),
  };
}

/** Case-insensitive. Undefined for anything but `all` or `any` (SPEC F4). */
export function parseMatch(text: string): MessageFilter['match'] | undefined {
  const lower = text.toLowerCase();
  return lower === 'all' || lower === 'any' ? lower : undefined;
}

class Parts {
  readonly all: FilterPart[] = [];
  unmatchable: string | undefined;
  #points = 0;

  add(part: FilterPart, path: string): void {
    if (part.kind === 'polygon') this.#points += part.points.length;
    if (this.#points > FILTER_POINTS_MAX) {
      throw new FilterError(
        path,
        `a filter may have at most ${FILTER_POINTS_MAX} points; simplify the polygons`,
      );
    }
    if (this.all.length === FILTER_PARTS_MAX) {
      throw new FilterError(path, `a filter may have at most ${FILTER_PARTS_MAX} parts`);
    }
    if (part === MATCHES_NOTHING) this.unmatchable ??= path;
    this.all.push(part);
  }
}

function parseJson(text: string): unknown {
  if (nestingDepth(text) > FILTER_DEPTH_MAX) {
    throw new FilterError(
      ROOT_PATH,
      `must not be nested more than ${FILTER_DEPTH_MAX} levels deep`,
    );
  }
  const parsed = parseRawJson(text);
  if (parsed !== undefined) return parsed.value;
  throw new FilterError(ROOT_PATH, 'must be valid JSON when it starts with [ or {');
}

function addFilter(parts: Parts, value: unknown, path: string): void {
  if (typeof value === 'string') {
    addValues(parts, value, path);
  } else if (Array.isArray(value)) {
    value.forEach((element: unknown, at) => {
      addFilter(parts, element, `${path}[${at}]`);
    });
  } else if (isRawObject(value)) {
    for (const [name, member] of Object.entries(value)) addField(parts, { name, member, path });
  } else {
    throw new FilterError(path, 'must be a string, an object, or an array of those');
  }
}

function addValues(parts: Parts, list: string, path: string): void {
  for (const part of list.split(',')) {
    const value = part.trim();
    if (value === '') {
      throw new FilterError(
        path,
        'contains an empty value; use non-empty values separated by commas',
      );
    }
    parts.add({ kind: 'value', value }, path);
  }
}

interface FilterField {
  readonly name: string;
  readonly member: unknown;
  readonly path: string;
}

function addField(parts: Parts, { name, member, path }: FilterField): void {
  const inside = fieldPath(path, name);
  const parseGeo = GEO_PARSERS.get(name);
  if (parseGeo !== undefined) {
    parts.add(parseGeo(member, inside), inside);
  } else if (name !== VALUES) {
    parts.add(headerPart(name, member), inside);
  } else if (typeof member === 'string') {
    addValues(parts, member, inside);
  } else {
    throw new FilterError(inside, 'must be a string of comma-separated values');
  }
}

function headerPart(name: string, value: unknown): FilterPart {
  if (value instanceof RawNumber) return { kind: 'header', name, text: value.text };
  if (typeof value === 'object' && value !== null) return MATCHES_NOTHING;
  return { kind: 'header', name, text: String(value) };
}
