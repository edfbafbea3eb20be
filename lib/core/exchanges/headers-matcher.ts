/**
 * Matches message headers against the bindings of a headers exchange. Values are compared as canonical JSON, so 1
 * equals neither "1" nor true (SPEC X1, X12).
 */
import { rawHeaderFields } from '../log/header-fields.ts';
import { addedTraceHeaders, storedName } from '../log/http-headers.ts';
import type { BindingArguments } from './binding.ts';
import { canonicalFields, canonicalText } from './canonical-json.ts';
import type { ExchangeSettings, HeadersMatch } from './exchange.ts';

/** Arguments with this prefix are options or extensions and are not compared with headers. */
const NOT_COMPARED = 'x-';
const MATCH = 'x-match';

export interface HeadersTest {
  readonly match: HeadersMatch;
  /** Without a text, the header only has to be present. */
  readonly compared: readonly (readonly [name: string, text: string | undefined])[];
  /** The results if nothing is compared. */
  readonly unconditional: { readonly withHeaders: boolean; readonly withoutHeaders: boolean };
}

export function headersTest(
  args: BindingArguments,
  { match: defaultMatch = 'all', dialect }: Pick<ExchangeSettings, 'match' | 'dialect'>,
): HeadersTest {
  const fields = canonicalFields(args) ?? new Map<string, string>();
  const mode = fields.get(MATCH) ?? defaultMatch;
  const match = mode.includes('any') ? 'any' : 'all';
  const compared = [...fields]
    .filter(([name]) =>
      mode.includes('-with-x') ? name !== MATCH : !name.startsWith(NOT_COMPARED),
    )
    .map(([name, text]) => [name, dialect && text === 'null' ? undefined : text] as const);
  const isEmpty = fields.size === 0;
  const unconditional = {
    withHeaders: dialect ? match === 'all' && (dialect === 'rabbitmq' || !isEmpty) : !isEmpty,
    withoutHeaders: dialect === 'rabbitmq' ? match === 'all' : isEmpty,
  };
  return { match, compared, unconditional };
}

export function matchesHeaders(test: HeadersTest, headers: RoutedHeaders): boolean {
  const { match, compared, unconditional } = test;
  if (compared.length === 0)
    return headers.isEmpty ? unconditional.withoutHeaders : unconditional.withHeaders;
  const equals = ([name, text]: (typeof compared)[number]) =>
    text === undefined ? headers.has(name) : headers.textOf(name) === text;
  return match === 'all' ? compared.every(equals) : compared.some(equals);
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
    this.#fields ??= this.#text === undefined ? {} : rawHeaderFields(this.#text);
    return this.#fields;
  }
}
