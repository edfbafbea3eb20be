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
