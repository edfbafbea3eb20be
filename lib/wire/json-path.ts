/** Finds a value in validated JSON by a path such as `context.user.id` or `items.0`, in one pass (SPEC IN71). */
import { skipSpace } from './json-grammar.ts';
import { decodeName, type JsonPiece, skipComma, skipString, skipValue } from './json-text.ts';

const QUOTE = 0x22;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const NO_MATCH = -1;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

interface Searched {
  readonly found?: JsonPiece | undefined;
  /** The position after the value that was searched. */
  readonly end: number;
}

export class JsonPath {
  readonly #bytes: Uint8Array;
  /** The paths that continue this one after a dot, by the length of the name before that dot. */
  readonly #rests = new Map<number, JsonPath>();
  /** The array index that the path begins with, if any. */
  readonly #index: string | undefined;

  constructor(path: string) {
    this.#bytes = encoder.encode(path);
    this.#index = /^(?:0|[1-9]\d*)(?=\.|$)/.exec(path)?.[0];
  }

  /** A field whose own name has dots takes precedence over a nested one. Of fields with one name, the last counts. */
  find(source: Uint8Array): JsonPiece | undefined {
    return this.#search(source, skipSpace(source, 0)).found;
  }

  /** A string's value, or a number's source text, so that a large id is not rounded. Undefined for anything else. */
  text(source: Uint8Array): string | undefined {
    const piece = this.find(source);
    if (piece === undefined) return undefined;
    const first = source[piece.start] ?? 0;
    const written = source.subarray(piece.start, piece.end);
    if (first === QUOTE) return decodeName(written);
    const isNumber = first === MINUS || (first >= ZERO && first <= NINE);
    return isNumber ? decoder.decode(written) : undefined;
  }

  #search(source: Uint8Array, start: number): Searched {
    const isContainer = source[start] === OPEN_OBJECT || source[start] === OPEN_ARRAY;
    return isContainer ? this.#searchContainer(source, start) : { end: skipValue(source, start) };
  }

  #searchContainer(source: Uint8Array, start: number): Searched {
    const isObject = source[start] === OPEN_OBJECT;
    const closer = isObject ? CLOSE_OBJECT : CLOSE_ARRAY;
    let own: JsonPiece | undefined;
    let nested: Map<number, JsonPiece | undefined> | undefined;
    let position = skipSpace(source, start + 1);
    for (let index = 0; position < source.length && source[position] !== closer; index++) {
      const length = isObject ? this.#matchName(source, position) : this.#matchIndex(index);
      const valueStart = isObject ? valueAfterName(source, position) : position;
      const inner = this.#searchRest(source, valueStart, length);
      const end = inner?.end ?? skipValue(source, valueStart);
      if (length === this.#bytes.length) own = { start: valueStart, end };
      if (inner) nested = (nested ?? new Map()).set(length, inner.found);
      position = skipComma(source, end);
    }
    return { found: own ?? nested?.values().find(Boolean), end: position + 1 };
  }

  /** The length of the name at `start`, if the path begins with it. Compares bytes, because decoding each name costs more than the scan. */
  #matchName(source: Uint8Array, start: number): number {
    for (let length = 0; ; length++) {
      const byte = source[start + 1 + length];
      if (byte === QUOTE) return length;
      if (byte === BACKSLASH) return this.#matchEscapedName(source, start);
      if (byte === undefined || byte !== this.#bytes[length]) return NO_MATCH;
    }
  }

  #matchEscapedName(source: Uint8Array, start: number): number {
    const name = encoder.encode(decodeName(source.subarray(start, skipString(source, start))));
    return name.every((byte, at) => byte === this.#bytes[at]) ? name.length : NO_MATCH;
  }

  #matchIndex(index: number): number {
    return this.#index !== undefined && Number(this.#index) === index
      ? this.#index.length
      : NO_MATCH;
  }

  /** Undefined unless the path continues after a name of this length. */
  #searchRest(source: Uint8Array, start: number, length: number): Searched | undefined {
    if (length === NO_MATCH || this.#bytes[length] !== DOT) return undefined;
    const rest =
      this.#rests.get(length) ?? new JsonPath(decoder.decode(this.#bytes.subarray(length + 1)));
    this.#rests.set(length, rest);
    return rest.#search(source, start);
  }
}

function valueAfterName(source: Uint8Array, nameStart: number): number {
  const colon = skipSpace(source, skipString(source, nameStart));
  return skipSpace(source, colon + 1);
}
