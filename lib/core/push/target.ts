/** A push target: the function or URL that Varve calls with the messages of a group or queue (SPEC PU1-PU12). */

export type Destination =
  /** A Lambda function's name or ARN, with an optional alias. */
  | { readonly kind: 'function'; readonly name: string }
  | { readonly kind: 'url'; readonly url: string };

export const PUSH_FORMATS = ['sqs', 'batch', 'raw'] as const;
export type PushFormat = (typeof PUSH_FORMATS)[number];

/** Evenly spaced calls. */
export interface CallRate {
  readonly calls: number;
  readonly perMs: number;
}

export interface PushTarget {
  readonly destination: Destination;
  readonly format: PushFormat;
  readonly batchSize: number;
  readonly batchWindowMs: number;
  readonly concurrency: number;
  readonly rate?: CallRate;
  readonly timeoutMs: number;
  /** `whsec_…` signing keys: one or two for a URL, none for a function. */
  readonly secrets: readonly string[];
  /** The value of the `Authorization` header. */
  readonly authorization?: string;
  readonly paused: boolean;
}

/** An entry of a response's `batchItemFailures`. */
export interface ItemFailure {
  readonly offset: number;
  readonly reason?: string;
  readonly terminal?: boolean;
  readonly delayMs?: number;
}

/** `code` is stored and logged, so it never contains a response body or a URL (SPEC PU5). */
export type CallResult =
  /** Messages that are not listed have been processed. */
  | { readonly kind: 'done'; readonly failures: readonly ItemFailure[] }
  /** Every message failed. */
  | { readonly kind: 'failed'; readonly code: string }
  /** The handler did not run, so no attempt is counted. */
  | { readonly kind: 'unavailable'; readonly code: string; readonly retryAfterMs?: number }
  /** The endpoint answered 410. */
  | { readonly kind: 'gone' }
  /** The encoded messages exceed the payload limit, and no call was made. */
  | { readonly kind: 'too_large' };
