/**
 * Store failures. `kind` determines whether a retry can help, and `sideEffects` whether the call may have taken
 * effect.
 */

import type { Offset } from '../core/log/ids.ts';

export type StoreErrorKind =
  /** Temporary: throttling, a full disk or shutdown. */
  | 'unavailable'
  /** Stored data failed validation. */
  | 'corrupt'
  | 'timeout';

export class StoreError extends Error {
  override readonly name = 'StoreError';
  readonly kind: StoreErrorKind;
  /** `none` only when nothing of the call is or can become visible (SPEC P7). */
  readonly sideEffects: 'none' | 'possible';

  constructor(
    message: string,
    options: {
      readonly kind: StoreErrorKind;
      readonly sideEffects: 'none' | 'possible';
      readonly cause?: unknown;
    },
  ) {
    super(message, { cause: options.cause });
    this.kind = options.kind;
    this.sideEffects = options.sideEffects;
  }
}

/** A temporary failure of a call that had no effect. */
export function unavailableError(message: string, cause?: unknown): StoreError {
  return new StoreError(message, { kind: 'unavailable', sideEffects: 'none', cause });
}

export function corruptError(message: string, cause?: unknown): StoreError {
  return new StoreError(message, { kind: 'corrupt', sideEffects: 'none', cause });
}

/** Marks the failure of a step whose earlier steps may have taken effect. Other errors are returned unchanged. */
export function withPossibleEffects(cause: unknown): unknown {
  if (!(cause instanceof StoreError)) return cause;
  return new StoreError(cause.message, { kind: cause.kind, sideEffects: 'possible', cause });
}

/**
 * The retained messages in [start, end) are permanently missing. Other offsets remain readable. Thrown when a read
 * starts inside the range (SPEC O16).
 */
export class LostMessages extends StoreError {
  readonly start: Offset;
  readonly end: Offset;

  constructor(label: string, { start, end }: { readonly start: Offset; readonly end: Offset }) {
    super(`${label}: messages [${start}, ${end}) are lost`, {
      kind: 'corrupt',
      sideEffects: 'none',
    });
    this.start = start;
    this.end = end;
  }
}

/** A `catch` handler for reads that can do without lost messages. */
export function noneIfLost(error: unknown): readonly [] {
  if (error instanceof LostMessages) return [];
  throw error;
}
