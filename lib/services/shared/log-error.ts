/**
 * The error that services throw to reject a request. The message states the problem and the fix; `details` become
 * fields of the error response.
 */

import type { Misreading } from '../../core/warnings/warning.ts';
import { withPossibleEffects } from '../../ports/store-error.ts';
import { ERROR_CODES, type ErrorCode, type SideEffects } from '../../wire/error-codes.ts';

export interface ErrorDetails {
  readonly [member: string]: number | string | boolean | null | object;
}

export class LogError extends Error {
  override readonly name = 'LogError';
  readonly code: ErrorCode;
  readonly details: ErrorDetails;
  readonly sideEffects: SideEffects;
  /** A fix that applies only over HTTP. */
  readonly hint: string | undefined;
  /** Repeating the request could store messages twice, so whatever its code, the problem is a 409 and not retryable. */
  readonly isFinal: boolean;
  /** The caller or the server's own stop has ended the request, so whatever its code, nothing has failed. */
  readonly isCancelled: boolean;

  constructor(
    message: string,
    options: {
      readonly code: ErrorCode;
      readonly details?: ErrorDetails;
      readonly sideEffects?: SideEffects;
      readonly hint?: string | undefined;
      readonly isFinal?: boolean;
      readonly isCancelled?: boolean;
      readonly cause?: unknown;
    },
  ) {
    super(message, { cause: options.cause });
    this.code = options.code;
    this.details = options.details ?? {};
    this.sideEffects = options.sideEffects ?? 'none';
    this.hint = options.hint;
    this.isFinal = options.isFinal ?? false;
    this.isCancelled = options.isCancelled ?? false;
  }

  get messageWithHint(): string {
    return this.hint === undefined ? this.message : `${this.message}; ${this.hint}`;
  }
}

export function sessionOnly(action: string, field = 'type'): LogError {
  return invalid(
    field,
    `cannot ${action} a queue of type mqtt, which belongs to an MQTT session; publish to or bind from the exchange mqtt.default`,
  );
}

export function keepingOnly(action: string): LogError {
  return invalid(
    'queue',
    `cannot ${action} a keeping queue, which only Varve creates and fills; use a name without the prefix "varve."`,
  );
}

export function isMissing(error: unknown): boolean {
  return error instanceof LogError && ERROR_CODES[error.code].status === 404;
}

export function ignoreMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}

/** A 400 error that names the invalid field, parameter or message. */
export function invalid(field: string, message: string): LogError {
  return new LogError(message, { code: 'invalid_request', details: { field } });
}

/** See SPEC SS1. */
export function nameReserved(stream: string): LogError {
  return new LogError(
    `the name ${JSON.stringify(stream)} is reserved for a partition of a super stream that is being created or deleted; choose another name`,
    { code: 'name_taken', details: { stream } },
  );
}

export function superStreamNotFound(name: string): LogError {
  return new LogError(`super stream ${JSON.stringify(name)} does not exist`, {
    hint: 'create it with PUT',
    code: 'super_stream_not_found',
    details: { super_stream: name },
  });
}

export function exchangeNotFound(name: string): LogError {
  return new LogError(`exchange ${JSON.stringify(name)} does not exist`, {
    hint: 'create it with PUT',
    code: 'exchange_not_found',
    details: { exchange: name },
  });
}

export function streamNotFound(name: string): LogError {
  return new LogError(`stream ${JSON.stringify(name)} does not exist`, {
    hint: 'create it with PUT, or publish with ?create=true',
    code: 'stream_not_found',
    details: { stream: name },
  });
}

export function queueNotFound(queue: string): LogError {
  return new LogError(`queue ${JSON.stringify(queue)} does not exist`, {
    hint: 'create it with PUT',
    code: 'queue_not_found',
    details: { queue },
  });
}

/** Queues and streams share one namespace (SPEC Q1). */
export function wrongKind(name: string, actual: 'queue' | 'stream', code: ErrorCode): LogError {
  const [requested, hint] =
    actual === 'queue'
      ? ['stream', 'use /v1/queues/{queue}']
      : ['queue', 'read it with GET /v1/streams/{stream}/messages'];
  const problem = `${JSON.stringify(name)} is a ${actual}, not a ${requested}`;
  const details = { [requested]: name, actual_kind: actual };
  return code === 'name_taken'
    ? new LogError(`${problem}; choose another name`, { code, details })
    : new LogError(problem, { code, details, hint });
}

/** Rethrows a failure that follows a successful write, so that it reports side effects (SPEC P7). */
export function afterWrite(cause: unknown): never {
  throw withPossibleEffects(cause);
}

export function refuse(misreading: Misreading | undefined): void {
  if (misreading) throw invalid(misreading.field, misreading.message);
}
