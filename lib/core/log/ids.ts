/** Branded types for offsets, names and stream ids, with their validating constructors. */
import { assert } from '../assert.ts';
import { quote } from '../quote.ts';
import { NAME_BYTES_MAX } from './limits.ts';

/** A position in a stream: 0, 1, 2 …, exact as a number up to 2^53 - 1. */
export type Offset = number & { readonly brand: 'Offset' };
export type StreamName = string & { readonly brand: 'StreamName' };
export type PublisherName = string & { readonly brand: 'PublisherName' };
export type ConsumerName = string & { readonly brand: 'ConsumerName' };
/** Identifies one incarnation of a name: 128 bits as 32 lower-case hex digits. */
export type StreamId = string & { readonly brand: 'StreamId' };

interface Rejected {
  readonly kind: 'reject';
  readonly reason: string;
}

export type ParsedName<Name extends string> =
  { readonly kind: 'ok'; readonly name: Name } | Rejected;

/** These belong to the service, as in AMQP 0.9.1, where a broker owns `amq.` (SPEC P9). */
const RESERVED_PREFIXES = ['amq.', 'varve.'];

/** A hidden, empty stream whose stored offsets are the presence records of AMQP servers (SPEC AM7). */
export const PRESENCE_STREAM = 'varve.presence' as StreamName;

/** A hidden stream with the messages for MQTT subscribers (SPEC MT2). */
export const MQTT_STREAM = 'varve.mqtt' as StreamName;

export function isHiddenStream(name: string): boolean {
  return name === PRESENCE_STREAM || name === MQTT_STREAM;
}

/** A keeping queue has the name of its source, after the prefix for the source's kind (SPEC DL20). */
export const KEEPING_PREFIXES = { stream: 'varve.dead.', exchange: 'varve.unrouted.' } as const;

const KEEPING_PREFIX_CHAIN = /^(?:varve\.dead\.)*(?:varve\.unrouted\.)?/;

/** The name that a user chose for the source of a keeping queue, which may have one itself. Any other name is unchanged. */
export function withoutKeepingPrefixes(name: string): string {
  return name.replace(KEEPING_PREFIX_CHAIN, '');
}

/** They cover the keeping queues of all sources whose names start with `head`, and the keeping queues of those. */
export function keepingPrefixesOf(head: string): readonly string[] {
  const { stream, exchange } = KEEPING_PREFIXES;
  return [stream + head, exchange + head, `${stream}varve.`];
}

export function isKeepingName(name: string): boolean {
  return withoutKeepingPrefixes(name) !== name;
}

const TAG_PREFIX = 'amq.ctag-';

/** For computed or stored offsets, not client input. Throws AssertionFailed if the number is invalid. */
export function offset(n: number): Offset {
  assert(
    Number.isSafeInteger(n) && n >= 0,
    () => `an offset must be an integer from 0 to 2^53 - 1, not ${n}`,
  );
  return n as Offset;
}

/** For generated or stored ids, not client input. Throws AssertionFailed if the id is malformed. */
export function streamId(text: string): StreamId {
  assert(
    /^[0-9a-f]{32}$/.test(text),
    () => `a stream id must be 32 lower-case hex digits, not ${quote(text)}`,
  );
  return text as StreamId;
}

/** The rules shared by all names. Names are compared and sorted bytewise (SPEC P9). */
export function parseName(text: string): ParsedName<string> {
  const reason = nameError(text);
  return reason === undefined ? { kind: 'ok', name: text } : { kind: 'reject', reason };
}

export function parseStreamName(text: string): ParsedName<StreamName> {
  const parsed = parseName(text);
  return parsed.kind === 'ok' ? { kind: 'ok', name: parsed.name as StreamName } : parsed;
}

/** Also accepts `amq.gen-…`, the names that a gateway generates. */
export function parseQueueName(text: string): ParsedName<StreamName> {
  const reason = text.startsWith('amq.gen-') ? syntaxError(text) : nameError(text);
  return reason === undefined
    ? { kind: 'ok', name: text as StreamName }
    : { kind: 'reject', reason };
}

/** Also accepts the name of a keeping queue, whose prefix does not count towards the limit. Not for a destination. */
export function parseQueueReference(text: string): ParsedName<StreamName> {
  if (!isKeepingName(text)) return parseQueueName(text);
  const reason = syntaxError(withoutKeepingPrefixes(text));
  return reason === undefined
    ? { kind: 'ok', name: text as StreamName }
    : { kind: 'reject', reason };
}

export function parsePublisherName(text: string): ParsedName<PublisherName> {
  const parsed = parseName(text);
  return parsed.kind === 'ok' ? { kind: 'ok', name: parsed.name as PublisherName } : parsed;
}

/** Also accepts `amq.ctag-…`, the tag that brokers assign to anonymous consumers (SPEC C5). */
export function parseConsumerName(text: string): ParsedName<ConsumerName> {
  const reason = text.startsWith(TAG_PREFIX) ? syntaxError(text) : nameError(text);
  return reason === undefined
    ? { kind: 'ok', name: text as ConsumerName }
    : { kind: 'reject', reason };
}

/** Anonymous consumers have no stored offset (SPEC C5). */
export function isNeverStored(name: ConsumerName): boolean {
  return name.startsWith(TAG_PREFIX);
}

function nameError(text: string): string | undefined {
  return syntaxError(text) ?? reservedNameError(text);
}

function syntaxError(text: string): string | undefined {
  // A lone surrogate has no UTF-8: two different names would be stored as one with U+FFFD.
  if (!text.isWellFormed())
    return `${quote(text)} contains an unpaired surrogate; send valid Unicode`;
  return lengthError(text) ?? characterError(text);
}

function lengthError(text: string): string | undefined {
  if (text === '') return `the name is empty; use 1 to ${NAME_BYTES_MAX} bytes`;

  // A UTF-16 unit takes at most three bytes.
  if (text.length * 3 <= NAME_BYTES_MAX) return undefined;
  const bytes = new TextEncoder().encode(text).length;
  if (bytes <= NAME_BYTES_MAX) return undefined;
  return `${quote(text)} has ${bytes} bytes of UTF-8: shorten it to at most ${NAME_BYTES_MAX}`;
}

/** The category Cc is exactly C0, DEL and C1: U+0000 to U+001F and U+007F to U+009F. */
function characterError(text: string): string | undefined {
  if (!/\p{Cc}/u.test(text)) return undefined;
  return `${quote(text)} contains a control character; remove U+0000 to U+001F and U+007F to U+009F`;
}

/** Whether only Varve itself can use this name. */
export function isReservedName(text: string): boolean {
  return reservedNameError(text) !== undefined;
}

function reservedNameError(text: string): string | undefined {
  // Clients and proxies resolve these two in a path, which would then name something else.
  if (text === '.' || text === '..')
    return `${quote(text)} is a relative path segment; choose another name`;

  const prefix = RESERVED_PREFIXES.find((reserved) => text.startsWith(reserved));
  if (prefix === undefined) return undefined;
  return `${quote(text)} starts with the reserved prefix ${quote(prefix)}; choose another name`;
}
