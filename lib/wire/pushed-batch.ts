/** The sizes of a push call without a `batch_size`, on which the service and `handler()` agree (SPEC PU64, LR40). */

/** A call with more messages has grown. */
export const PUSH_BATCH_SIZE_DEFAULT = 10;

/** Also the largest `batch_size`. */
export const PUSH_BATCH_SIZE_MAX = 1_000;

/** A call grows only to what its handler finishes in this time. Lambda's default timeout is 3 s. */
export const GROWN_CALL_MS = 1_000;
