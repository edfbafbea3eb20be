/**
 * Validates JSON (RFC 8259) without building values: parsing 4 MiB of empty arrays would allocate 100 MiB. It is
 * iterative because the sender controls the nesting depth. The input must be valid UTF-8.
 */

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const LETTER_E = 0x65;
const LETTER_U = 0x75;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** From an opening bracket or brace to the closing one. */
const CLOSER_DISTANCE = 2;

/** The kinds of token that the scanner can expect. A separator is a comma or the end of a container. */
const NAME = 0;
const VALUE = 1;
const SEPARATOR = 2;

const encoder = new TextEncoder();
/** The first four bytes of each literal. */
const [NULL, TRUE, FALS] = ['null', 'true', 'fals'].map((text) =>
  new DataView(encoder.encode(text).buffer).getInt32(0, true),
);
/** Valid escape characters other than `u`. */
const ESCAPED = new Set(encoder.encode('"\\/bfnrt'));

/** Bytes that need no escaping in a string. */
const PLAIN = new Uint8Array(256).fill(1, SPACE);
PLAIN[QUOTE] = 0;
PLAIN[BACKSLASH] = 0;

export function isJsonText(source: Uint8Array): boolean {
  return jsonValueEnd(source, 0) === source.length;
}

/**
 * Returns the position after the value at `start` and any whitespace around it. Like every scanner in this file, it
 * reports a syntax error at position p as the negative number `~p`.
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: a function for each state is a third slower.
export function jsonValueEnd(source: Uint8Array, start: number): number {
  const words = new DataView(source.buffer, source.byteOffset, source.length);
  const nesting = new Nesting(source);
  /** The byte that closes the innermost container; 0 outside any. */
  let closer = 0;
  let expects: typeof NAME | typeof VALUE | typeof SEPARATOR = VALUE;
  let position = start;
  while (position >= 0 && position < source.length) {
    const byte = source[position] as number;
    if (byte <= SPACE && isSpace(byte)) {
      position++;
    } else if (expects === SEPARATOR) {
      if (closer === 0) return position;
      if (byte === COMMA) expects = closer === CLOSE_OBJECT ? NAME : VALUE;
      else if (byte === closer) closer = nesting.close(position + 1);
      else return ~position;
      position++;
    } else if (byte === QUOTE) {
      position = stringEnd(source, words, position);
      if (expects === NAME && position >= 0) position = colonEnd(source, position);
      expects = expects === NAME ? VALUE : SEPARATOR;
    } else if (expects === NAME) {
      return ~position;
    } else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
      closer = nesting.open(byte + CLOSER_DISTANCE, position);
      position = skipSpace(source, position + 1);
      if (source[position] === closer) expects = SEPARATOR;
      else expects = byte === OPEN_OBJECT ? NAME : VALUE;
    } else {
      const isNumber = byte === MINUS || isDigit(byte);
      position = isNumber ? numberEnd(source, position) : literalEnd(source, words, position);
      expects = SEPARATOR;
    }
  }
  return position < 0 || (expects === SEPARATOR && closer === 0) ? position : ~position;
}

/** Whether valid UTF-8 can be placed in a JSON string without escaping. */
export function isPlainText(source: Uint8Array): boolean {
  for (let position = 0; position < source.length; position++) {
    if (PLAIN[source[position] as number] === 0) return false;
  }
  return true;
}

/**
 * Validation records where the outer containers of a large text end, so that json-text.ts skips them without scanning
 * them again. The limits keep the index smaller than the text. Texts are never modified after validation.
 */
const CONTAINER_ENDS = new WeakMap<Uint8Array, Map<number, number>>();
const INDEXED_TEXT_BYTES_MIN = 16 * 1024;
const INDEXED_CONTAINER_BYTES_MIN = 128;
/** An envelope, its array, a message and its body. */
const INDEXED_DEPTH_MAX = 4;

/** The position after the object or array at `start`, if validation recorded it. */
export function indexedEnd(source: Uint8Array, start: number): number | undefined {
  return CONTAINER_ENDS.get(source)?.get(start);
}

const INITIAL_DEPTH = 64;

/** The stack of open containers. Both methods return the byte that closes the innermost one, or 0. */
class Nesting {
  #depth = 0;
  #closers = new Uint8Array(INITIAL_DEPTH);
  readonly #index: { readonly starts: number[]; readonly ends: Map<number, number> } | undefined;

  constructor(source: Uint8Array) {
    if (source.length < INDEXED_TEXT_BYTES_MIN) return;
    this.#index = { starts: [], ends: new Map() };
    CONTAINER_ENDS.set(source, this.#index.ends);
  }

  open(closer: number, start: number): number {
    if (this.#index && this.#depth < INDEXED_DEPTH_MAX) this.#index.starts[this.#depth] = start;
    if (++this.#depth === this.#closers.length) {
      const grown = new Uint8Array(2 * this.#closers.length);
      grown.set(this.#closers);
      this.#closers = grown;
    }
    this.#closers[this.#depth] = closer;
    return closer;
  }

  close(end: number): number {
    if (--this.#depth < INDEXED_DEPTH_MAX && this.#index) {
      const start = this.#index.starts[this.#depth] as number;
      if (end - start >= INDEXED_CONTAINER_BYTES_MIN) this.#index.ends.set(start, end);
    }
    return this.#closers[this.#depth] as number;
  }
}

function colonEnd(source: Uint8Array, start: number): number {
  const colon = source[start] === COLON ? start : skipSpace(source, start);
  return source[colon] === COLON ? colon + 1 : ~colon;
}

function stringEnd(source: Uint8Array, words: DataView, start: number): number {
  let position = start + 1;
  while (position >= 0) {
    position = plainEnd(source, words, position);
    if (source[position] === QUOTE) return position + 1;
    if (source[position] !== BACKSLASH) return ~position;
    position = escapeEnd(source, position + 1);
  }
  return position;
}

/** The position of the first quote, backslash or control character. Tests four bytes at a time. */
function plainEnd(source: Uint8Array, words: DataView, start: number): number {
  let position = start;
  for (; position + 4 <= source.length; position += 4) {
    const word = words.getInt32(position, true);
    // A subtraction sets a byte's top bit if that byte was too small. Borrows only affect later bytes.
    const quotes = (word ^ 0x22222222) - 0x01010101;
    const backslashes = (word ^ 0x5c5c5c5c) - 0x01010101;
    const found = (quotes | backslashes | (word - 0x20202020)) & ~word & 0x80808080;
    if (found !== 0) return position + ((31 - Math.clz32(found & -found)) >> 3);
  }
  while (position < source.length && PLAIN[source[position] as number] === 1) position++;
  return position;
}

function escapeEnd(source: Uint8Array, start: number): number {
  const escaped = source[start];
  if (escaped === LETTER_U) return isHex(source, start + 1) ? start + 5 : ~start;
  return escaped !== undefined && ESCAPED.has(escaped) ? start + 1 : ~start;
}

function isHex(source: Uint8Array, start: number): boolean {
  for (let position = start; position < start + 4; position++) {
    const byte = source[position] ?? 0;
    // Setting this bit lower-cases an ASCII letter.
    const small = byte | 0x20;
    if (!(isDigit(byte) || (small >= 0x61 && small <= 0x66))) return false;
  }
  return true;
}

function literalEnd(source: Uint8Array, words: DataView, start: number): number {
  const word = start + 4 <= source.length ? words.getInt32(start, true) : 0;
  if (word === NULL || word === TRUE) return start + 4;
  return word === FALS && source[start + 4] === LETTER_E ? start + 5 : ~start;
}

function numberEnd(source: Uint8Array, start: number): number {
  let position = source[start] === MINUS ? start + 1 : start;
  // A leading zero cannot be followed by digits.
  position = source[position] === ZERO ? position + 1 : digitsEnd(source, position);
  if (position >= 0 && source[position] === DOT) position = digitsEnd(source, position + 1);
  if (position < 0 || ((source[position] ?? 0) | 0x20) !== LETTER_E) return position;

  const sign = source[position + 1];
  return digitsEnd(source, position + (sign === MINUS || sign === 0x2b ? 2 : 1));
}

/** Requires at least one digit. */
function digitsEnd(source: Uint8Array, start: number): number {
  let position = start;
  while (isDigit(source[position] ?? 0)) position++;
  return position === start ? ~start : position;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE;
}

export function skipSpace(source: Uint8Array, start: number): number {
  let position = start;
  while (position < source.length && isSpace(source[position] as number)) position++;
  return position;
}

function isSpace(byte: number): boolean {
  return byte === SPACE || byte === 0x0a || byte === 0x0d || byte === 0x09;
}
