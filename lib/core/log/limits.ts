/**
 * Limits on requests, streams and responses. Errors name the limit that a client exceeded. Sizes are logical bytes,
 * before compression.
 */

const KIB = 1024;
const MIB = 1024 * KIB;

/** A read page of 4 MiB still holds several of the largest messages (SPEC P6). */
export const MESSAGE_BYTES_MAX = 1 * MIB;

/** Only AMQP publishes to queues can exceed `MESSAGE_BYTES_MAX` (SPEC AM19). Storing one takes several copies in memory. */
export const LARGE_BODY_BYTES_MAX = 32 * MIB;

/** RabbitMQ 4's default. */
export const RABBITMQ_BODY_BYTES_MAX = 16 * MIB;

/** 4 MiB is 5.3 MiB in base64, within Lambda's 6 MB payload limit (SPEC P6). */
export const REQUEST_BYTES_MAX = 4 * MIB;

/**
 * For requests other than publishes, which typically need under 1 KiB. Their parser inspects every number, and 4 MiB
 * would block the event loop for seconds (SPEC P6).
 */
export const CONTROL_BODY_BYTES_MAX = 64 * KIB;

/** Fits 10,000 offsets of 16 digits plus whitespace, and parses in about 20 ms (SPEC S3). */
export const SETTLEMENT_BODY_BYTES_MAX = 256 * KIB;

/** Fits 1,000 binding keys of 255 bytes, doubled for JSON escaping (SPEC SS1). */
export const DECLARATION_BODY_BYTES_MAX = 512 * KIB;

/** A chunk is validated and encoded synchronously, so a larger one would delay other requests (SPEC P6). */
export const MESSAGES_PER_REQUEST_MAX = 10_000;

/** Headers are matched one by one in filters and bindings, so they stay far below a body (SPEC P6). */
export const HEADERS_BYTES_MAX = 64 * KIB;

/** One length byte, and what AMQP 0.9.1 allows a short string (SPEC P9). */
export const NAME_BYTES_MAX = 255;

/** A page that a person can still scroll through. */
export const READ_LIMIT_DEFAULT = 1_000;

/** Matches the publish limit. */
export const READ_LIMIT_MAX = 10_000;

/** The pages that one reader requests at once (SPEC LR23). */
export const PAGES_AHEAD_MAX = 8;

/** Arrives in time on a slow link, and suits a reader with little memory. */
export const READ_BYTES_DEFAULT = 1 * MIB;

/** Fits a 6 MB buffered response as base64 in JSON. */
export const READ_BYTES_MAX = 4 * MIB;

/** A presigned URL takes up to 2 KB with session credentials, and all must fit in a buffered response. */
export const PLAN_OBJECTS_MAX = 1_000;

/** Gateways and proxies commonly cut an idle request after 29 or 30 seconds. */
export const WAIT_SECONDS_MAX = 20;

/** The guaranteed minimum. Tracking more would enlarge every commit (SPEC D9). */
export const PUBLISHERS_PER_STREAM_MAX = 255;

export const LIST_LIMIT_DEFAULT = 100;

/** A thousand descriptions of about 1 KiB fill one page of the default size. */
export const LIST_LIMIT_MAX = 1_000;

/** Retention drops whole segments: smaller ones are more precise, larger ones need fewer objects (SPEC T6). */
export const SEGMENT_BYTES_DEFAULT = 64 * MIB;

/** About 10 MB of metadata. Bounds clients that keep generating consumer names (SPEC C6). */
export const CONSUMERS_PER_STREAM_DEFAULT = 100_000;

/** Half of the common 30 s proxy idle timeout. */
export const PING_EVERY_MS = 15_000;

/** Bounds how much a filtered follower rescans after a reconnect, without sending an event per publish. */
export const PROGRESS_PING_EVERY_MS = 1_000;

/** Registered content types stay below 128 bytes; the rest is room for parameters. */
export const CONTENT_TYPE_BYTES_MAX = 255;

/** Room for a UUID or a host name with a counter, small enough to compare on every commit. */
export const FENCING_TOKEN_BYTES_MAX = 255;

/** Nearly twice the longest sensible position, a time with nanoseconds and zone (38 characters). */
export const POSITION_CHARS_MAX = 64;

/** Every part may be tested against millions of scanned messages (SPEC F1). */
export const FILTER_PARTS_MAX = 100;

/** A country's border simplified to a kilometre; ten thousand messages against it take 15 ms. */
export const FILTER_POINTS_MAX = 1_000;

/** A polygon needs four levels. */
export const FILTER_DEPTH_MAX = 16;

/** The `reasons` of one nack. Each is a row, and all of them must fit in one write. */
export const NACK_REASONS_MAX = 12;

/** The longest key that `key_field` takes from a body (SPEC IN73). */
export const FIELD_KEY_BYTES_MAX = 1_024;
