/**
 * Validates a message independently of its encoding. Headers that readers, filters and routing rely on are checked at
 * publish time, because stored messages are immutable (SPEC P6, P10).
 */
import { CONTENT_TYPE_BYTES_MAX, HEADERS_BYTES_MAX, MESSAGE_BYTES_MAX } from './limits.ts';

export interface RejectedMessage {
  readonly kind: 'reject';
  readonly code: 'invalid_request' | 'message_too_large';
  readonly field: string;
  readonly reason: string;
  readonly limit?: number;
  readonly actual?: number;
}

export type HeadersPlan =
  /** `dropped` lists headers that only the service may write. */
  { readonly kind: 'ok'; readonly dropped: readonly string[] } | RejectedMessage;

const FILTER_VALUE = 'x-stream-filter-value';
const ROUTING_LISTS = ['CC', 'BCC'];
const DEATH = 'x-death';
const FIRST_DEATH = 'x-first-death-';

/** AMQP has the brokers' rules: any filter value, and a history of deaths that its gateway has normalized. */
export function planHeaders(
  headers: Readonly<Record<string, unknown>>,
  isAmqp = false,
): HeadersPlan {
  const filterValue = headers[FILTER_VALUE];
  if (!isAmqp && Object.hasOwn(headers, FILTER_VALUE) && typeof filterValue !== 'string') {
    return rejectHeader(FILTER_VALUE, 'must be a string');
  }
  const list = ROUTING_LISTS.find(
    (name) => Object.hasOwn(headers, name) && !isTextList(headers[name]),
  );
  if (list !== undefined) return rejectHeader(list, 'must be an array of strings');

  if (isAmqp && Array.isArray(headers[DEATH]) && headers[DEATH].length > 0)
    return { kind: 'ok', dropped: [] };
  return { kind: 'ok', dropped: Object.keys(headers).filter(isDeathHeader) };
}

/** Whether {@link planHeaders} keeps a header with a scalar value. */
export function isPlainHeader(name: string, isText: boolean): boolean {
  if (name === FILTER_VALUE) return isText;
  return !ROUTING_LISTS.includes(name) && !isDeathHeader(name);
}

function isDeathHeader(name: string): boolean {
  return name === DEATH || name.startsWith(FIRST_DEATH);
}

function rejectHeader(name: string, reason: string): RejectedMessage {
  const field = `headers.${name}`;
  return { kind: 'reject', code: 'invalid_request', field, reason: `header ${name} ${reason}` };
}

function isTextList(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === 'string');
}

/** Checks logical sizes (see SPEC Words). Undefined when they are within the limits. */
export function checkSizes(sizes: {
  readonly messageBytes: number;
  readonly headersBytes: number;
}): RejectedMessage | undefined {
  const { messageBytes, headersBytes } = sizes;
  if (headersBytes > HEADERS_BYTES_MAX) {
    return tooLarge('headers', { limit: HEADERS_BYTES_MAX, actual: headersBytes });
  }
  if (messageBytes <= MESSAGE_BYTES_MAX) return undefined;
  return tooLarge('message', { limit: MESSAGE_BYTES_MAX, actual: messageBytes });
}

/** AMQP bounds the headers by its frame size. `bodyBytesMax` is set if the server accepts large messages (SPEC AM19). */
export function checkAmqpSizes(
  { messageBytes, bodyBytes }: { readonly messageBytes: number; readonly bodyBytes: number },
  bodyBytesMax: number | undefined,
): RejectedMessage | undefined {
  const limit = MESSAGE_BYTES_MAX + (bodyBytesMax === undefined ? 0 : bodyBytes);
  return messageBytes <= limit ? undefined : tooLarge('message', { limit, actual: messageBytes });
}

function tooLarge(
  field: 'message' | 'headers',
  { limit, actual }: { readonly limit: number; readonly actual: number },
): RejectedMessage {
  const reason = `${field} size is ${actual} bytes; the ${field} limit is ${limit} bytes`;
  return { kind: 'reject', code: 'message_too_large', field, reason, limit, actual };
}

/** Undefined when the type is safe to store and to return in an HTTP header. */
export function checkContentType(contentType: string): RejectedMessage | undefined {
  if (contentType.length <= CONTENT_TYPE_BYTES_MAX && /^[!-~]+\/[ -~]*[!-~]$/.test(contentType)) {
    return undefined;
  }
  const reason = `content_type must be type/subtype in ASCII, at most ${CONTENT_TYPE_BYTES_MAX} characters`;
  return { kind: 'reject', code: 'invalid_request', field: 'content_type', reason };
}

export function isTextType(contentType: string): boolean {
  return contentType.slice(0, 'text/'.length).toLowerCase() === 'text/';
}
