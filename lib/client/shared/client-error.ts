/**
 * The client's error type, for both server errors and connection failures. `sideEffects` is `none` only when nothing
 * was or will be stored (SPEC P7).
 */

import type { ErrorCode, SideEffects } from '../../wire/error-codes.ts';
import { markClass } from './class-mark.ts';

/** Codes that originate in the client. */
type ClientCode =
  /** No response: the connection was refused, was interrupted or timed out. */
  | 'connection_failed'
  /** The response is truncated or malformed. */
  | 'bad_answer'
  /** An error response from a proxy or gateway. */
  | 'bad_gateway'
  /** `signedFetch` found no credentials or region, or the token callback threw; nothing was sent. */
  | 'signing_failed'
  | 'buffer_full'
  /** The publish would continue a chain of handlers beyond `maxHops`. */
  | 'too_many_hops'
  | 'publisher_closed'
  /** An earlier request of this named publisher has an unknown outcome, so later messages were not sent. */
  | 'publisher_failed'
  /** Another publisher is using the same name. */
  | 'name_in_use';

/** A newer server may return additional codes. */
type AnyCode = ErrorCode | ClientCode | (string & Record<never, never>);

interface ClientErrorOptions {
  readonly code: AnyCode;
  readonly status?: number | undefined;
  readonly retryable?: boolean;
  readonly sideEffects?: SideEffects;
  readonly details?: ErrorMembers;
  readonly retryAfterMs?: number | undefined;
  readonly cause?: unknown;
}

/** Extra fields of an error response, such as `limit`, `next`, `first_available` and `request_id`. */
export interface ErrorMembers {
  readonly [member: string]: unknown;
}

export class ClientError extends Error {
  override readonly name = 'ClientError';
  readonly code: AnyCode;
  /** The HTTP status; undefined when there was no response. */
  readonly status: number | undefined;
  /** Whether the same request may succeed later. */
  readonly retryable: boolean;
  readonly sideEffects: SideEffects;
  readonly details: ErrorMembers;
  /** From the Retry-After header. */
  readonly retryAfterMs: number | undefined;

  constructor(message: string, options: ClientErrorOptions) {
    super(message, { cause: options.cause });
    this.code = options.code;
    this.status = options.status;
    this.retryable = options.retryable ?? false;
    this.sideEffects = options.sideEffects ?? 'none';
    this.details = options.details ?? {};
    this.retryAfterMs = options.retryAfterMs;
  }
}

markClass(ClientError, 'ClientError');

/** An unparsable 2xx response. Retryable, because it may have been truncated in transit. */
export function badAnswer(reason: string, cause?: unknown): ClientError {
  return new ClientError(`invalid response: ${reason}`, {
    code: 'bad_answer',
    retryable: true,
    cause,
  });
}

/** An invalid argument, detected before anything is sent. */
export function invalid(field: string, message: string, cause?: unknown): ClientError {
  return new ClientError(message, { code: 'invalid_request', details: { field }, cause });
}
