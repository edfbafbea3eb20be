/** Finds the headers whose type keeps a filter from matching them (SPEC F14, F15). */

import { isFields } from '../../wire/fields.ts';
import { headerFields } from '../log/header-fields.ts';
import { storedName } from '../log/http-headers.ts';
import { hintPointer } from '../log/properties.ts';
import type { Fields } from '../values/field-table.ts';
import type { MessageFilter } from './filter.ts';

export const NON_TEXT_TYPES = ['list', 'object', 'binary', 'number', 'boolean', 'null'] as const;
type NonTextType = (typeof NON_TEXT_TYPES)[number];

export interface UnmatchableHeader {
  readonly name: string;
  readonly type: NonTextType;
}

const FILTER_VALUE = 'x-stream-filter-value';
/** A header condition compares the other types by their text (SPEC F3). */
const UNCOMPARED_TYPES: readonly NonTextType[] = ['list', 'object', 'binary'];

/** Among the headers that the filter tests. `headers` is JSON text. */
export function unmatchableHeaders(
  { parts }: MessageFilter,
  headers: string,
  properties: Fields | undefined,
): readonly UnmatchableHeader[] {
  const fields = headerFields(headers);
  const found = new Map<string, NonTextType>();
  for (const part of parts) {
    if (part.kind !== 'value' && part.kind !== 'header') continue;
    const name = part.kind === 'value' ? FILTER_VALUE : storedName(headers, part.name);
    const type = nonTextType(name, fields, properties);
    if (type && (part.kind === 'value' || UNCOMPARED_TYPES.includes(type))) found.set(name, type);
  }
  return Array.from(found, ([name, type]) => ({ name, type }));
}

export function hasNonTextFilterValue(headers: Fields, properties: Fields | undefined): boolean {
  return nonTextType(FILTER_VALUE, headers, properties) !== undefined;
}

/** Undefined for text, and for a header that is absent. */
function nonTextType(
  name: string,
  headers: Fields,
  properties: Fields | undefined,
): NonTextType | undefined {
  if (!Object.hasOwn(headers, name)) return undefined;
  const value = headers[name];
  if (typeof value === 'string') return isBinary(name, properties) ? 'binary' : undefined;
  if (typeof value === 'number') return 'number';
  if (typeof value === 'boolean') return 'boolean';
  if (value === null) return 'null';
  return Array.isArray(value) ? 'list' : 'object';
}

/** AMQP's bytes are stored as base64, which only their type hint tells from text (SPEC AM9). */
function isBinary(name: string, properties: Fields | undefined): boolean {
  const amqp = properties?.['amqp'];
  const types = isFields(amqp) ? amqp['types'] : undefined;
  const hint = isFields(types) ? types[hintPointer('', name)] : undefined;
  return hint === 'x' || hint === 'S:base64';
}
