/** Strict JSON input: converted to valid UTF-8, with no rounded integers (SPEC Words, P10). */

import { isUtf8 } from 'node:buffer';
import { exactNumber } from '../../../core/exact-number.ts';
import { quote } from '../../../core/quote.ts';
import { bodyAsUtf8 } from '../../../core/text.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { isFields } from '../../../wire/fields.ts';
import { jsonValueEnd, skipSpace } from '../../../wire/json-grammar.ts';
import type { JsonPiece } from '../../../wire/json-text.ts';
import { tooLarge } from './read-body.ts';

const SPACE = 0x20;
const QUOTE = 0x22;
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const LINE_FEED = 0x0a;

export type JsonObject = Readonly<Record<string, unknown>>;

/** Avoids `TextDecoder`, which strips a byte order mark. */
export function utf8Text(bytes: Uint8Array, fieldPath: string): string {
  if (!isUtf8(bytes)) throw invalid(fieldPath, `${fieldPath} is not valid UTF-8`);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8');
}

/** Validates one JSON text without building its value. `firstLine` is its line number in the body. */
export function requireJson(bytes: Uint8Array, fieldPath: string, firstLine = 1): void {
  if (!isUtf8(bytes)) throw notUtf8(fieldPath);
  const problem = describeSyntaxError(bytes, firstLine);
  if (problem !== undefined) throw invalid(fieldPath, `${fieldPath} is not valid JSON: ${problem}`);
}

/** Yields a single JSON text unchanged, or each object of a sequence such as `{…}{…}` (SPEC IN10). */
export function* jsonSequence(
  bytes: Uint8Array,
  fieldPath: string,
  firstLine = 1,
): Generator<Uint8Array, void, void> {
  if (!isUtf8(bytes))
    throw notUtf8(fieldPath, ', or add ?raw=true to store the body as one message');
  const first = skipSpace(bytes, 0);
  let start = first;
  do {
    const end = jsonValueEnd(bytes, start);
    const continues = bytes[start] === OPEN_OBJECT && bytes[end] === OPEN_OBJECT;
    if (end !== bytes.length && !continues) {
      throw invalid(
        fieldPath,
        `${fieldPath} is not valid JSON: ${unexpected(bytes, end, firstLine)}`,
      );
    }
    yield start === first && !continues
      ? bytes
      : bytes.subarray(start, bytes.lastIndexOf(CLOSE_OBJECT, end - 1) + 1);
    start = end;
  } while (start < bytes.length);
}

/** Returns the token and position of the first syntax error, if any (SPEC IN19). */
export function describeSyntaxError(bytes: Uint8Array, firstLine = 1): string | undefined {
  const end = jsonValueEnd(bytes, 0);
  return end === bytes.length ? undefined : unexpected(bytes, end, firstLine);
}

/** `end` is a result of `jsonValueEnd`. Columns count characters from 1. */
function unexpected(bytes: Uint8Array, end: number, firstLine: number): string {
  const position = end < 0 ? ~end : end;
  let [line, column] = [firstLine, 1];
  for (const byte of bytes.subarray(0, position)) {
    if (byte === LINE_FEED) [line, column] = [line + 1, 1];
    else if ((byte & 0xc0) !== 0x80) column++;
  }
  const token = /^(?:\w+|.)/su.exec(bufferOf(bytes).toString('utf8', position, position + 32))?.[0];
  return `unexpected ${token === undefined ? 'end of input' : quote(token)} at line ${line}, column ${column}`;
}

/** Decodes a scalar of validated JSON. Objects and arrays are returned empty. */
export function shallowValue(source: Uint8Array, { start, end }: JsonPiece): unknown {
  if (source[start] === OPEN_OBJECT) return {};
  if (source[start] === OPEN_ARRAY) return [];
  const text = Buffer.from(source.buffer, source.byteOffset + start, end - start).toString('utf8');
  if (source[start] === QUOTE && !text.includes('\\')) return text.slice(1, -1);
  return JSON.parse(text);
}

/** Like `shallowValue`, but a fraction that rounds to an integer becomes NaN, which no schema accepts. */
export function exactValue(source: Uint8Array, piece: JsonPiece): unknown {
  const value = shallowValue(source, piece);
  return typeof value === 'number'
    ? exactNumber(bufferOf(source).toString('latin1', piece.start, piece.end))
    : value;
}

export function isNullAt(source: Uint8Array, { start }: Pick<JsonPiece, 'start'>): boolean {
  return source[start] === 'n'.charCodeAt(0);
}

export function isObjectAt(source: Uint8Array, { start }: Pick<JsonPiece, 'start'>): boolean {
  return source[start] === OPEN_OBJECT;
}

export function isArrayAt(source: Uint8Array, { start }: Pick<JsonPiece, 'start'>): boolean {
  return source[start] === OPEN_ARRAY;
}

function notUtf8(fieldPath: string, alternative = ''): LogError {
  return invalid(
    fieldPath,
    `${fieldPath} is not valid UTF-8; convert it to UTF-8, because JSON has no other charset${alternative}`,
  );
}

/** A reviver takes ten times as long as the parser. Short text without such a number needs none. */
const INEXACT_NUMBER = /(?:^|[:,[])\s*(?:-|\d+[.eE]|\d{16})/;
const SHORT_CHARS_MAX = 1_024;

/** Parses numbers with `exactNumber`. */
export function parseExactJson(bytes: Uint8Array, fieldPath = 'the body'): unknown {
  if (!isUtf8(bytes)) throw notUtf8(fieldPath);
  const text = bufferOf(bytes).toString('utf8');
  const isShort = text.length <= SHORT_CHARS_MAX;
  if (!isShort) requireJson(bytes, fieldPath);
  try {
    if (isShort && !INEXACT_NUMBER.test(text)) return JSON.parse(text);
    return JSON.parse(text, (_name, value, context?: { readonly source?: string }) =>
      typeof value === 'number' ? exactNumber(context?.source ?? '') : value,
    );
  } catch (cause) {
    requireJson(bytes, fieldPath);
    // The text is valid, so the reviver overflowed the stack.
    throw new LogError(`${fieldPath} is nested too deeply`, {
      code: 'invalid_request',
      details: { field: fieldPath },
      cause,
    });
  }
}

/** The whole text, without leading whitespace. */
export function pieceOf(source: Uint8Array): JsonPiece {
  const start = source.findIndex((byte) => byte > SPACE);
  return { start: Math.max(start, 0), end: source.length };
}

export function asObject(value: unknown, fieldPath: string): JsonObject {
  if (isFields(value)) return value;
  throw invalid(fieldPath, `${fieldPath} must be a JSON object`);
}

const LETTERS = new Map<string, boolean | null>([
  ['true', true],
  ['false', false],
  ['null', null],
]);

/** Returns undefined for an array or object. */
export function attributeValue(source: Buffer, { start, end }: JsonPiece): unknown {
  const text = source.toString('utf8', start, end);
  if (source[start] === QUOTE) return text.includes('\\') ? JSON.parse(text) : text.slice(1, -1);
  if (LETTERS.has(text)) return LETTERS.get(text);
  if (/^[[{]/.test(text)) return undefined;
  return exactNumber(text);
}

/** A view, not a copy. */
export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

const COMPRESSION_MAGIC = [
  ['gzip', [0x1f, 0x8b]],
  ['zstd', [0x28, 0xb5, 0x2f, 0xfd]],
  ['deflate', [0x78, 0x01]],
  ['deflate', [0x78, 0x9c]],
  ['deflate', [0x78, 0xda]],
] as const;

/** Converts a JSON request body to UTF-8 (SPEC IN12). `limit` applies to the converted size. */
export function decodeJsonBody(body: Uint8Array, limit: number): Uint8Array {
  // It is not compressed, and has no byte order mark.
  if (body[0] === OPEN_OBJECT && body.length <= limit) return body;
  const [compression] =
    COMPRESSION_MAGIC.find(([, magic]) => magic.every((byte, at) => body[at] === byte)) ?? [];
  if (compression !== undefined) {
    throw invalid(
      'Content-Encoding',
      `the body is compressed; send Content-Encoding: ${compression}`,
    );
  }
  // Invalid text is returned unchanged, so that the parser can name its line.
  const decoded = bodyAsUtf8(body) ?? body;
  if (decoded.length > limit) throw tooLarge(limit, decoded.length);
  return decoded;
}
