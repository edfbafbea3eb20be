/**
 * Locates values in JSON text so that they can be kept byte for byte, including number digits, whitespace and duplicate
 * fields. The text must already be validated by json-grammar.ts. Ranges are half-open and in bytes (SPEC P10).
 */
import { indexedEnd } from './json-grammar.ts';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const SPACE = 0x20;
/** Bytes that can follow a number, `true`, `false` or `null`. */
const SCALAR_ENDS = new Set([COMMA, CLOSE_ARRAY, CLOSE_OBJECT, SPACE, 0x09, 0x0a, 0x0d]);

export interface JsonPiece {
  readonly start: number;
  readonly end: number;
}

const decoder = new TextDecoder();

export interface JsonField {
  readonly name: string;
  readonly nameStart: number;
  readonly value: JsonPiece;
}

/** The fields of the object at `start`, in order and including duplicates. */
export function scanFields(source: Uint8Array, start: number): JsonField[] {
  const fields: JsonField[] = [];
  visitFields(source, start, (field) => fields.push(field));
  return fields;
}

/** Visits the fields in order. The visitor can throw to stop the scan. */
export function visitFields(
  source: Uint8Array,
  start: number,
  visit: (field: JsonField) => void,
): void {
  let position = skipSpace(source, skipSpace(source, start) + 1);
  while (position < source.length && source[position] !== CLOSE_OBJECT) {
    const nameStart = position;
    const nameEnd = skipString(source, position);
    position = skipSpace(source, skipSpace(source, nameEnd) + 1);
    const end = skipValue(source, position);
    const name =
      plainName(source, nameStart + 1, nameEnd - 1) ??
      decodeName(source.subarray(nameStart, nameEnd));
    visit({ name, nameStart, value: { start: position, end } });
    position = skipComma(source, end);
  }
}

/** The elements of the array that begins at `start`. */
export function scanElements(source: Uint8Array, start: number): JsonPiece[] {
  return scanFirstElements(source, start, Number.POSITIVE_INFINITY).elements;
}

/** Returns the first `max` elements and the total count. */
export function scanFirstElements(
  source: Uint8Array,
  start: number,
  max: number,
): { readonly elements: JsonPiece[]; readonly count: number } {
  const elements: JsonPiece[] = [];
  let count = 0;
  let position = skipSpace(source, skipSpace(source, start) + 1);
  while (position < source.length && source[position] !== CLOSE_ARRAY) {
    const end = skipValue(source, position);
    count++;
    if (count <= max) elements.push({ start: position, end });
    position = skipComma(source, end);
  }
  return { elements, count };
}

/** Removes whitespace between tokens, leaving a single line. */
export function compactJson(source: Uint8Array): Uint8Array {
  const target = new Uint8Array(source.length);
  let length = 0;
  for (let position = 0; position < source.length;) {
    const byte = source[position] ?? SPACE;
    const end = byte === QUOTE ? skipString(source, position) : position + 1;
    if (byte > SPACE) {
      target.set(source.subarray(position, end), length);
      length += end - position;
    }
    position = end;
  }
  return target.subarray(0, length);
}

/** Compacts an object and removes the named fields. */
export function withoutFields(source: Uint8Array, names: ReadonlySet<string>): Uint8Array {
  return dropFields(compactJson(source), names);
}

/** Removes the named fields and keeps the whitespace inside the others. */
export function dropFields(source: Uint8Array, names: ReadonlySet<string>): Uint8Array {
  const kept = scanFields(source, 0).filter(({ name }) => !names.has(name));
  const size = kept.reduce((sum, { nameStart, value }) => sum + value.end - nameStart, 2);
  const target = new Uint8Array(size + Math.max(kept.length - 1, 0));
  target[0] = OPEN_OBJECT;
  let length = 1;
  for (const { nameStart, value } of kept) {
    if (length > 1) target[length++] = COMMA;
    target.set(source.subarray(nameStart, value.end), length);
    length += value.end - nameStart;
  }
  target[length] = CLOSE_OBJECT;
  return target;
}

/** A short ASCII name without escapes, for which a decoder costs several times as much. */
function plainName(source: Uint8Array, start: number, end: number): string | undefined {
  if (end - start > 12) return undefined;
  let name = '';
  for (let at = start; at < end; at++) {
    const byte = source[at] ?? BACKSLASH;
    if (byte === BACKSLASH || byte > 0x7f) return undefined;
    name += String.fromCharCode(byte);
  }
  return name;
}

export function decodeName(quoted: Uint8Array): string {
  const text = decoder.decode(quoted);
  return text.includes('\\') ? String(JSON.parse(text)) : text.slice(1, -1);
}

function skipSpace(source: Uint8Array, start: number): number {
  let position = start;
  while ((source[position] ?? QUOTE) <= SPACE) position++;
  return position;
}

export function skipComma(source: Uint8Array, start: number): number {
  const position = skipSpace(source, start);
  return source[position] === COMMA ? skipSpace(source, position + 1) : position;
}

export function skipString(source: Uint8Array, start: number): number {
  let position = start + 1;
  while (source[position] !== QUOTE) {
    position += source[position] === BACKSLASH ? 2 : 1;
    if (position > source.length) return source.length;
  }
  return position + 1;
}

export function skipValue(source: Uint8Array, start: number): number {
  const byte = source[start];
  if (byte === QUOTE) return skipString(source, start);
  return byte === OPEN_ARRAY || byte === OPEN_OBJECT
    ? (indexedEnd(source, start) ?? skipNested(source, start))
    : skipScalar(source, start);
}

/** Iterative, because the sender controls the nesting depth. */
function skipNested(source: Uint8Array, start: number): number {
  let depth = 0;
  let position = start;
  do {
    const byte = source[position];
    if (byte === QUOTE) {
      position = skipString(source, position);
      continue;
    }
    if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth++;
    if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth--;
    position++;
  } while (depth > 0 && position < source.length);
  return position;
}

function skipScalar(source: Uint8Array, start: number): number {
  // Always advances, so a scan terminates even on invalid input.
  let position = start + 1;
  while (position < source.length && !SCALAR_ENDS.has(source[position] ?? SPACE)) position++;
  return position;
}
