/** The input and the possible results of one attempt of a commit. */
import type { RecordClaim } from '../../../core/exchanges/routing-record.ts';
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Overload } from './overload.ts';

/** The stream as an attempt sees it. */
export interface Snapshot {
  /** Undefined if the stream does not exist, or is not in the cache. */
  readonly stream: CachedStream | undefined;
  /** Whether the stream was read after the appends arrived, and not taken from the cache. */
  readonly isFresh: boolean;
}

export type Attempt =
  { readonly kind: 'done'; readonly outcomes: readonly CommitOutcome[] } | Retry;

/** An attempt that must be repeated. */
export type Retry = { readonly kind: 'retry' } & Reason;

/** Why an attempt must be repeated. `stream` is the stream as the attempt last saw it. */
type Reason =
  /** The plan needs a newer tail. No other writer was met. */
  | { readonly why: 'stale'; readonly overload?: Overload }
  /** The tail cannot take another commit now. */
  | { readonly why: 'overloaded'; readonly overload: Overload }
  /** A condition failed, because another writer changed the tail, or the exchange records in `changed`. */
  | {
      readonly why: 'conflict';
      readonly stream: CachedStream | undefined;
      readonly changed: readonly RecordClaim[];
    }
  /** The response was lost. The write has not applied, and its id is cancelled, so it never will. */
  | { readonly why: 'fenced'; readonly stream: CachedStream }
  /** The response was lost, and the write can still apply. Its publishing ids then make the retry a duplicate. */
  | { readonly why: 'unanswered'; readonly stream: CachedStream }
  /** The stream was deleted while the attempt stored delayed messages for it. */
  | { readonly why: 'expired' };

export const STALE: Retry = { kind: 'retry', why: 'stale' };

export function conflictWith(
  stream: CachedStream | undefined,
  changed: readonly RecordClaim[] = [],
): Retry {
  return { kind: 'retry', why: 'conflict', stream, changed };
}

export function isRetry(result: object): result is Retry {
  return 'why' in result;
}
