/**
 * Copies of the server's limits, which let clients fail before sending. The server remains authoritative (SPEC P6, LR3,
 * LR4).
 */

const MIB = 1024 * 1024;

/** Body, key, routing key, headers and properties of one message. */
export const MESSAGE_BYTES_MAX = 1 * MIB;

/** Headers of one message, as JSON text. */
export const HEADERS_BYTES_MAX = 64 * 1024;

/** A publish's body, before it is compressed. */
export const REQUEST_BYTES_MAX = 4 * MIB;

export const MESSAGES_PER_REQUEST_MAX = 10_000;

export const IDEMPOTENCY_KEY_BYTES_MAX = 255;

/** Messages of one request that have their own idempotency key. */
export const KEYS_PER_REQUEST_MAX = 100;

export const READ_LIMIT_DEFAULT = 1_000;

export const READ_LIMIT_MAX = 10_000;

export const READ_BYTES_DEFAULT = 1 * MIB;

export const READ_BYTES_MAX = 4 * MIB;

/** The pages that one reader requests at once (SPEC LR23). */
export const PAGES_AHEAD_MAX = 8;

export const NACK_DELAY_MS_MAX = 30 * 86_400_000;

/** The different failures that are recorded for one push call, each of which is a write. */
export const PUSH_REJECTIONS_MAX = 16;

export const NACK_REASONS_MAX = 12;

/** How long a reading request may wait for its first message. */
export const WAIT_SECONDS_MAX = 20;

/** The heartbeat interval of an idle event stream. */
export const PING_EVERY_MS = 15_000;
