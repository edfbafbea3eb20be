/**
 * Matches message headers against the bindings of a headers exchange. Values are compared as canonical JSON, so 1
 * equals neither "1" nor true (SPEC X1).
 */
import { isRawObject, parseRawJson } from '../filter/raw-json.ts';
import { addedTraceHeaders, storedName } from '../log/http-headers.ts';
import type { BindingArguments } from './binding.ts';
import { canonicalFields, canonicalText } from './canonical-json.ts';
import type { HeadersMatch } from './exchange.ts';

/** Arguments with this prefix are options or extensions and are not compared with headers. */
const NOT_COMPARED = 'x-';
const MATCH = 'x-match';

export interface HeadersTest {
  readonly match: HeadersMatch;
  readonly compared: readonly (readonly [name: string, text: string])[];
  /** The binding has no arguments, not even `x-` ones, and matches only messages without headers. */
  readonly isEmpty: boolean;
}

export function headersTest(args: BindingArguments, defaultMatch: HeadersMatch): HeadersTest {
  const fields = canonicalFields(args) ?? new Map<string, string>();
  const own = fields.get(MATCH);
  return {
    match: own === undefined ? defaultMatch : own === '"any"' ? 'any' : 'all',
    compared: [...fields].filter(([name]) => !name.startsWith(NOT_COMPARED)),
    isEmpty: fields.size === 0,
  };
}

export function matchesHeaders(test: HeadersTest, headers: RoutedHeaders): boolean {
  if (test.compared.length === 0) return test.isEmpty === headers.isEmpty;
  const equals = ([name, text]: readonly [string, string]) => headers.textOf(name) === text;
  return test.match === 'all' ? test.compared.every(equals) : test.compared.some(equals);
}

/** A message's headers, parsed on first use. */
export class RoutedHeaders {
  readonly #text: string | undefined;
  #fields: Readonly<Record<string, unknown>> | undefined;
  #isEmpty: boolean | undefined;
  readonly #names = new Map<string, string>();
  readonly #texts = new Map<string, string | undefined>();

  constructor(text: string | undefined) {
    this.#text = text;
  }

  /** Turning on tracing must not change a message's route (SPEC IN21). */
  get isEmpty(): boolean {
    this.#isEmpty ??=
      Object.keys(this.#all()).length === addedTraceHeaders(this.#text ?? '').length;
    return this.#isEmpty;
  }

  has(name: string): boolean {
    return Object.hasOwn(this.#all(), this.#storedName(name));
  }

  /** The parsed value, with numbers as `RawNumber`. */
  valueOf(name: string): unknown {
    return this.has(name) ? this.#all()[this.#storedName(name)] : undefined;
  }

  /** Canonical; undefined when there is no such header, or it is nested too deep to equal an argument. */
  textOf(name: string): string | undefined {
    if (!this.has(name)) return undefined;
    const cached = this.#texts.get(name);
    if (cached !== undefined) return cached;
    const text = canonicalText(this.#all()[this.#storedName(name)]);
    this.#texts.set(name, text);
    return text;
  }

  /** Cached, because thousands of bindings may test the same name. */
  #storedName(name: string): string {
    const stored = this.#names.get(name) ?? storedName(this.#text ?? '', name);
    this.#names.set(name, stored);
    return stored;
  }

  #all(): Readonly<Record<string, unknown>> {
    this.#fields ??= parseFields(this.#text);
    return this.#fields;
  }
}

function parseFields(text: string | undefined): Readonly<Record<string, unknown>> {
  const parsed = text === undefined ? undefined : parseRawJson(text);
  return parsed !== undefined && isRawObject(parsed.value) ? parsed.value : {};
}
