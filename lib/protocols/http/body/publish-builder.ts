/**
 * Builds a publish's batch, applying the request's HTTP headers and query parameters to every message and refusing
 * headers that cannot work (SPEC IN1-IN5, IN11). A message's own value always wins.
 */

import { isUtf8 } from 'node:buffer';
import {
  DELAY_HEADER,
  DELAY_MS_MAX,
  parseDelayMs,
  parseDeliverAt,
} from '../../../core/delayed/delay.ts';
import type { SentHeaders } from '../../../core/log/deduplication-warnings.ts';
import {
  checkHeaders,
  DEDUPLICATION_HEADER,
  misreadHeader,
  RESERVED_HEADERS,
} from '../../../core/log/header-warnings.ts';
import { markedField, markedText } from '../../../core/log/http-headers.ts';
import { FIELD_KEY_BYTES_MAX } from '../../../core/log/limits.ts';
import { SHARED_VALUE_MESSAGES_MAX } from '../../../core/log/message-value.ts';
import { parseDuration } from '../../../core/values/duration.ts';
import type { Misreading } from '../../../core/warnings/warning.ts';
import {
  BatchBuilder,
  type BuiltBatch,
  type MessageInput,
} from '../../../services/publish/batch-builder.ts';
import { invalid, LogError, refuse } from '../../../services/shared/log-error.ts';
import { JsonPath } from '../../../wire/json-path.ts';
import { compactJson } from '../../../wire/json-text.ts';
import { REQUEST_BYTES_MAX } from '../../../wire/request-limits.ts';
import { holdsJson } from '../shared/event-data.ts';
import { Warnings } from '../shared/warnings.ts';
import { copiedMessage } from './copied-publish.ts';
import { bufferOf } from './json-body.ts';
import { isForeign, type PublishQuery } from './publish-options.ts';
import type { RequestHeaders } from './read-body.ts';

const PREFIX = 'varve-header-';
const PREFIXED_DELAY = PREFIX + DELAY_HEADER;

const PARAMETERS = ['key', 'key_field', 'routing_key', 'delay', 'delay_ms', 'deliver_at'] as const;
/** What a message has in place of a parameter of another name. */
const MESSAGE_FIELDS = new Map([
  ['key_field', 'key'],
  ['delay', 'delay_ms'],
]);

export interface PublishContext {
  readonly headers: RequestHeaders;
  readonly query: PublishQuery;
  readonly warnings?: Warnings;
}

export class PublishBuilder extends BatchBuilder {
  readonly warnings: Warnings;
  /** Whether the request adds anything to its messages. */
  readonly hasDefaults: boolean;
  readonly #query: PublishQuery;
  readonly #headers: ReadonlyMap<string, string>;
  readonly #defaults: Pick<MessageInput, 'key' | 'routingKey' | 'delay'>;
  /** The first message waits here until it is known whether it shares the HTTP headers with others. */
  #first: readonly [MessageInput, string] | undefined;
  #count = 0;
  readonly #keyPath: JsonPath | undefined;
  #unkeyed = 0;
  readonly #sentHeaders: SentHeaders[] = [];

  constructor({ headers, query = {}, warnings = new Warnings() }: Partial<PublishContext> = {}) {
    super();
    this.warnings = warnings;
    this.#query = query;
    this.#headers = messageHeaders(headers);
    this.#defaults = {
      ...(query.key !== undefined && { key: query.key }),
      ...(query.routing_key !== undefined && { routingKey: query.routing_key }),
      ...requestDelay(query),
    };
    this.#keyPath = query.key_field === undefined ? undefined : new JsonPath(query.key_field);
    this.hasDefaults = this.#headers.size > 0 || Object.keys(this.#defaults).length > 0;
  }

  /** For formats whose messages have these fields themselves. */
  rejectParameters(names: readonly (typeof PARAMETERS)[number][] = PARAMETERS): void {
    const field = names.find((name) => this.#query[name] !== undefined);
    if (field === undefined) return;
    throw invalid(
      field,
      `parameter ${field} does not apply to this format; set ${MESSAGE_FIELDS.get(field) ?? 'it'} on each message`,
    );
  }

  override add(given: MessageInput, fieldPath: string): void {
    const own = this.#query.copied ? copiedMessage(given) : given;
    const input = this.#keyPath ? this.#withKey(own, this.#keyPath) : own;
    if (++this.#count === 1 && this.#headers.size > 0) {
      this.#first = [input, fieldPath];
      return;
    }
    this.#flushFirst();
    this.#addNow(input, fieldPath);
  }

  override finish(): BuiltBatch {
    this.#flushFirst();
    const built = { ...super.finish(), sentHeaders: this.#sentHeaders, unkeyed: this.#unkeyed };
    if (this.#headers.size === 0) return built;
    const isDelayed = built.delayed.length > 0 || this.#headers.has(DELAY_HEADER);
    if (
      this.#headers.has(DEDUPLICATION_HEADER) &&
      this.#count > (isDelayed ? 1 : SHARED_VALUE_MESSAGES_MAX)
    ) {
      throw invalid(
        DEDUPLICATION_HEADER,
        `one ${DEDUPLICATION_HEADER} cannot deduplicate a batch that is delayed or has more than ${SHARED_VALUE_MESSAGES_MAX} messages; send Idempotency-Key instead`,
      );
    }
    return built;
  }

  /** An unusable field refuses nothing, because the producer would drop its whole batch (SPEC IN73). */
  #withKey(input: MessageInput, path: JsonPath): MessageInput {
    if (input.key !== undefined) return input;
    const key = input.isJson || holdsJson(input.body) ? path.text(input.body) : undefined;
    if (key?.isWellFormed() && key !== '' && Buffer.byteLength(key) <= FIELD_KEY_BYTES_MAX)
      return { key, ...input };
    this.#unkeyed++;
    return input;
  }

  #flushFirst(): void {
    if (this.#first !== undefined) this.#addNow(...this.#first);
    this.#first = undefined;
  }

  #addNow(input: MessageInput, fieldPath: string): void {
    const headers = this.#headersOf(input);
    if (headers !== undefined) {
      if (!isVerbatim(this.#query)) refuse(misreadHeader(headers.parsed, fieldPath));
      checkHeaders(headers.parsed, fieldPath, this.warnings);
      this.#sentHeaders.push({ parsed: headers.parsed, fieldPath, fromHttp: this.#headers });
    }
    const isUnchanged = !this.hasDefaults && headers === input.headers;
    super.add(
      isUnchanged ? input : { ...this.#defaults, ...input, ...(headers && { headers }) },
      fieldPath,
    );
    if (!(this.hasDefaults || this.#keyPath) || this.bytes <= REQUEST_BYTES_MAX) return;
    throw new LogError(
      `with the request's headers and keys added to each, the messages exceed ${REQUEST_BYTES_MAX} bytes; split the request`,
      { code: 'request_too_large', details: { limit: REQUEST_BYTES_MAX, actual: this.bytes } },
    );
  }

  /** Compacting the message's own headers removes any whitespace that would read as a mark. A copy's marks are real. */
  #headersOf({ headers: own, delay, isCopied }: MessageInput): MessageInput['headers'] {
    if (this.#headers.size === 0)
      return own && !isCopied && markedText(own.text)
        ? { ...own, text: compactJson(own.text) }
        : own;
    const taken = new Set(Object.keys(own?.parsed ?? {}).map((name) => name.toLowerCase()));
    if (delay !== undefined) taken.add(DELAY_HEADER);
    const added = [...this.#headers].filter(([name]) => !taken.has(name));
    const fields = added.map(([name, value]) => markedField(name, value, this.#count > 1));
    const ownFields =
      own &&
      bufferOf(isCopied ? own.text : compactJson(own.text))
        .toString()
        .trim()
        .slice(1, -1)
        .trim();
    if (ownFields) fields.unshift(ownFields);
    return {
      text: Buffer.from(`{${fields.join(',')}}`),
      parsed: { ...own?.parsed, ...Object.fromEntries(added) },
    };
  }
}

/** A copy's headers were accepted before, and a foreign request's may be its sender's own, so neither is refused for them. */
export function isVerbatim(query: PublishQuery): boolean {
  return query.copied === true || isForeign(query);
}

const NO_HEADERS: ReadonlyMap<string, string> = new Map();

function messageHeaders(headers: RequestHeaders | undefined): ReadonlyMap<string, string> {
  const names: string[] = [];
  for (const name of headers?.keys() ?? [])
    if (name.startsWith(PREFIX) || RESERVED_HEADERS.has(name)) names.push(name);
  if (names.length === 0) return NO_HEADERS;
  const found = new Map<string, string>();
  for (const name of names.sort()) {
    const value = sentText(headers?.get(name) ?? '');
    if (name.startsWith(PREFIX)) found.set(name.slice(PREFIX.length), value);
    else if (!found.has(name)) found.set(name, value);
  }
  return found;
}

/** HTTP parsers decode header bytes as Latin-1, but clients usually send UTF-8. */
export function sentText(value: string): string {
  const bytes = Buffer.from(value, 'latin1');
  return isUtf8(bytes) ? bytes.toString('utf8') : value;
}

/** The refusal for a publish that delays no message. In a foreign request, the unprefixed header may be the sender's own. */
export function unusedDelay({ headers, query }: PublishContext): Misreading | undefined {
  const value =
    headers.get(PREFIXED_DELAY) ?? (isForeign(query) ? null : headers.get(DELAY_HEADER));
  if (value === null || Number(value) <= 0) return undefined;
  return {
    field: DELAY_HEADER,
    message: `${DELAY_HEADER} applies only in a delayed exchange; for a stream or queue, use ?delay_ms=`,
  };
}

/** For a publish to an exchange, which routes only by arrays of these names. */
export function unroutedCopies(headers: RequestHeaders): Misreading | undefined {
  const name = ['cc', 'bcc'].find((one) => headers.get(PREFIX + one) !== null);
  if (name === undefined) return undefined;
  return {
    field: PREFIX + name,
    message: `${PREFIX}${name} is not used for routing; send ${name.toUpperCase()} as an array in the message's headers field`,
  };
}

/** Parses the parameters `delay`, `delay_ms` and `deliver_at` (SPEC L2). */
function requestDelay(query: PublishQuery): Pick<MessageInput, 'delay'> {
  if (query.delay === undefined) return messageDelay(query, (name) => name);
  const other = (['delay_ms', 'deliver_at'] as const).find((name) => query[name] !== undefined);
  if (other !== undefined) throw invalid('delay', `delay and ${other} are mutually exclusive`);
  const parsed = parseDuration(query.delay);
  if (parsed.kind === 'reject') throw invalid('delay', `delay: ${parsed.reason}`);
  if (parsed.ms > DELAY_MS_MAX) throw invalid('delay', 'delay must be at most 10Y');
  return messageDelay({ delay_ms: parsed.ms }, () => 'delay');
}

export interface DelayFields {
  readonly delay_ms?: unknown;
  readonly deliver_at?: unknown;
}

/** Parses a message's `delay_ms` or `deliver_at` (SPEC L2). */
export function messageDelay(
  { delay_ms: delayMs, deliver_at: deliverAt }: DelayFields,
  field: (name: string) => string,
): Pick<MessageInput, 'delay'> {
  if (delayMs === undefined && deliverAt === undefined) return {};
  const name = delayMs === undefined ? 'deliver_at' : 'delay_ms';
  if (delayMs !== undefined && deliverAt !== undefined) {
    throw invalid(
      field(name),
      `${field('delay_ms')} and ${field('deliver_at')} are mutually exclusive`,
    );
  }
  const parsed = delayMs === undefined ? parseDeliverAt(deliverAt) : parseDelayMs(delayMs);
  if (parsed.kind === 'ok') return { delay: { requested: parsed.delay, field: field(name) } };
  throw invalid(field(name), `${field(name)}: ${parsed.reason}`);
}
