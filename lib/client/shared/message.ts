/**
 * A received message, parsed lazily. `body` is a view into its page, so `slice()` it to keep it without retaining the
 * whole page.
 */

import { writeCursor } from '../../wire/cursor.ts';
import { asFields } from '../../wire/fields.ts';
import { scanFields } from '../../wire/json-text.ts';
import type { WireRecord } from '../../wire/record.ts';
import { parseTraceparent, parseTracestate } from '../../wire/trace-context.ts';
import { base64 } from '../read/message-lines.ts';
import { bodyText } from './body-text.ts';
import { markClass } from './class-mark.ts';

/** Preserves a byte order mark and throws on invalid UTF-8. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });

export interface JsonMembers {
  readonly [name: string]: unknown;
}

export class Message<Payload = unknown> {
  readonly offset: number;
  /**
   * What the offset belongs to. It is opaque, differs for each stream or partition, and changes when that is recreated or
   * restored. Undefined counts as no change.
   */
  readonly sourceId?: string | undefined;
  /** When the service accepted the message, in epoch milliseconds. */
  readonly timestamp: number;
  readonly body: Uint8Array;
  readonly contentType: string;
  readonly key: string | undefined;
  readonly routingKey: string | undefined;
  readonly #headers: Uint8Array | undefined;
  readonly #properties: Uint8Array | undefined;

  constructor(
    place: {
      readonly offset: number;
      readonly timestamp: number;
      readonly sourceId?: string | undefined;
    },
    { body, contentType, key, routingKey, headers, properties }: WireRecord,
  ) {
    this.offset = place.offset;
    this.sourceId = place.sourceId;
    this.timestamp = place.timestamp;
    this.body = body;
    this.contentType = contentType;
    this.key = key && decoder.decode(key);
    this.routingKey = routingKey && decoder.decode(routingKey);
    this.#headers = headers;
    this.#properties = properties;
  }

  /** Parses the body regardless of its content type. Throws SyntaxError on invalid JSON. Only a schema checks the type. */
  json(): Payload;
  json<Value>(): Value;
  json(): unknown {
    try {
      return JSON.parse(this.text());
    } catch (error) {
      // A handler's failure is stored with its offset, and equal failures must keep equal reasons.
      if ('attempt' in this || this.offset < 0) throw error;
      const Class = asFields(error)['name'] === 'TypeError' ? TypeError : SyntaxError;
      throw new Class(`${asFields(error)['message']} (at offset ${this.offset})`, { cause: error });
    }
  }

  /** For `JSON.stringify`: the fields, with the stored body as `json`, `text` or `base64`. */
  toJSON(): JsonMembers {
    const { body: _, ...fields }: { readonly body: Uint8Array } = this;
    return {
      ...fields,
      ...(this.#headers && { headers: parseFields(this.#headers) }),
      ...(this.#properties && { properties: this.properties }),
      ...bodyField(this),
    };
  }

  /** Decodes by the byte order mark, or else the declared charset, or else as UTF-8. Throws on invalid bytes or an unknown charset. */
  text(): string {
    return bodyText(this.body, this.contentType);
  }

  /** Pass this as `from` to continue after the message. Undefined without a `sourceId`. */
  get cursor(): string | undefined {
    const { sourceId, offset, timestamp: timeMs } = this;
    return sourceId && writeCursor({ sourceId, offset: offset + 1, timeMs });
  }

  /** Empty when there are none. */
  get headers(): JsonMembers {
    return parseFields(this.#headers);
  }

  /** The headers as published, with full numeric precision. */
  get headersText(): string {
    return this.#headers === undefined ? '{}' : decoder.decode(this.#headers);
  }

  /** The publisher's W3C trace context, as a carrier for a propagator. Empty unless it has a valid `traceparent`. */
  get trace(): { readonly traceparent?: string; readonly tracestate?: string } {
    const headers = parseFields(this.#headers);
    const traceparent = parseTraceparent(headers['traceparent'])?.traceparent;
    if (traceparent === undefined) return {};
    const tracestate = parseTracestate(headers['tracestate']);
    return { traceparent, ...(tracestate !== undefined && { tracestate }) };
  }

  /** Uses the API's field names: `message_id`, `correlation_id`, `type` and so on. */
  get properties(): JsonMembers {
    return parseFields(this.#properties);
  }
}

markClass(Message, 'Message');

/** Uses `json` unless a number would lose digits. The charset is not used, because the field stands for the stored bytes. */
function bodyField(message: Message): JsonMembers {
  let text: string | undefined;
  try {
    text = decoder.decode(message.body);
    if (!/[/+]json\b/i.test(message.contentType)) return { text };
    const json: unknown = JSON.parse(text);
    return keepsPrecision(text) ? { json } : { text };
  } catch {
    return text === undefined ? { base64: base64(message.body) } : { text };
  }
}

function keepsPrecision(json: string): boolean {
  const tokens: readonly string[] = json.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\d[\d.eE+-]*/g) ?? [];
  return tokens.every(
    (token) =>
      token.startsWith('"') || significantDigits(token) === significantDigits(`${Number(token)}`),
  );
}

function significantDigits(number: string): string | undefined {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(/\.|e.*/gi, ''))?.[0];
}

/** Scans field names from the text, because V8's JSON.parse can confuse names that contain escapes. */
function parseFields(text: Uint8Array | undefined): JsonMembers {
  if (text === undefined) return {};
  const fields = scanFields(text, 0).map(({ name, value }): [string, unknown] => [
    name,
    JSON.parse(decoder.decode(text.subarray(value.start, value.end))),
  ]);
  return Object.fromEntries(fields);
}
