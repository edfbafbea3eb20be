/** Nack options, and the error that a handler throws to set them (SPEC S7). */

import { asFields } from '../../wire/fields.ts';
import { KEY_REUSED } from '../publish/idempotency.ts';
import type { Duration } from '../resources/group-settings.ts';
import { markClass } from '../shared/class-mark.ts';
import { ClientError } from '../shared/client-error.ts';
import { TOO_MANY_HOPS } from '../shared/hops.ts';
import { requireKnownNack } from '../shared/options.ts';
import { wholeTime } from '../shared/whole-times.ts';
import { withRetryAfter } from './retry-after.ts';

export interface NackOptions {
  /** Redelivers after this delay (at most 30 days) without counting a failure. Default: the `backoff` setting. */
  readonly delay?: Duration | undefined;
  /** The header `Retry-After` as it comes: seconds or an HTTP date. It replaces `delay`, unless it is missing, unreadable, not in the future or over 30 days away. */
  readonly retryAfter?: string | number | null | undefined;
  /** Under `fairness: 'key'`, the delay also holds back the other messages of the key. */
  readonly pauseKey?: boolean | undefined;
  /** Marks the message dead immediately. */
  readonly terminal?: boolean | undefined;
}

export interface Rejection extends NackOptions {
  /** Shown in the group's deliveries and in the dead letter. Truncated to 255 bytes. */
  readonly reason?: string | undefined;
  /** The error's class, by which dead messages are counted and selected. Truncated to 100 bytes. */
  readonly errorType?: string | undefined;
}

/** Throw this from a handler to override the retry policy for one message. */
export class Nack extends Error {
  override readonly name = 'Nack';
  readonly options: NackOptions;

  constructor(reason: string, options: NackOptions = {}) {
    super(reason);
    requireKnownNack(options);
    this.options = options;
  }
}

/** The schema has rejected a received message. */
export class InvalidPayload extends Nack {
  constructor(reason: string) {
    super(reason, { terminal: true });
  }
}

markClass(Nack, 'Nack');
markClass(InvalidPayload, 'InvalidPayload');

/** A subclass of `Error` often sets no name. */
function errorTypeOf(error: Error): string {
  if (error instanceof InvalidPayload) return 'InvalidPayload';
  const name = error.name === 'Error' ? error.constructor.name : error.name;
  return shortText(String(name || 'Error'));
}

/** `instanceof` alone misses an error of another realm. */
function isError(value: unknown): value is Error {
  return value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';
}

/** Programs select dead messages by their exact reason, so only the code of a cause is added, which does not vary. */
function messageOf(error: Error): string {
  const text = String(error.message || error.name);
  const { code } = asFields(error.cause);
  return typeof code === 'string' && !text.includes(code) ? `${text} (${code})` : text;
}

function reasonOf(thrown: unknown): string {
  if (isError(thrown)) return messageOf(thrown);
  // A queue retries a nack without a reason at once.
  const text = String(thrown) || 'the handler threw an empty value';
  return text.startsWith('[object ') ? String(asFields(thrown)['message'] || text) : text;
}

/** No retry gets past a reused idempotency key, or the end of a chain (SPEC M21, LR38). */
const TERMINAL_CODES: readonly string[] = [KEY_REUSED, TOO_MANY_HOPS];

function optionsOf(thrown: unknown): NackOptions | undefined {
  if (thrown instanceof Nack) return withRetryAfter({ ...thrown.options });
  return thrown instanceof ClientError && TERMINAL_CODES.includes(thrown.code)
    ? { terminal: true }
    : undefined;
}

/** Never throws, whatever a handler threw. */
export function rejectionOf(thrown: unknown): Rejection {
  try {
    const reason = reasonOf(thrown);
    const errorType = isError(thrown) ? errorTypeOf(thrown) : undefined;
    const options = optionsOf(thrown);
    const copy = JSON.parse(JSON.stringify({ ...options, reason, errorType }));
    // The copy has null for a delay that is not finite, which would hide it from the warning.
    return typeof options?.delay === 'number' ? { ...copy, delay: options.delay } : copy;
  } catch {
    return { reason: 'the handler threw a value that cannot be described' };
  }
}

const REASON_BYTES_MAX = 255;

export function shortText(given: string): string {
  const text = given.toWellFormed();
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(REASON_BYTES_MAX));
  return text.slice(0, read);
}

export function writeRejection({
  delay,
  pauseKey,
  terminal,
  reason = '',
  errorType,
}: Rejection): object {
  return {
    delay: wholeTime(delay),
    pause_key: pauseKey || undefined,
    terminal,
    reason: shortText(reason),
    error_type: errorType,
  };
}

export function writeRequeue({ terminal, ...rejection }: Rejection): object {
  const { delay, pause_key, reason, error_type } = asFields(writeRejection(rejection));
  return { requeue: !terminal, delay, pause_key, reason: reason || undefined, error_type };
}
