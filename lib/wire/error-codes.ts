/**
 * The error catalogue: each code's HTTP status, retryability and title, which never changes. Codes are distinguished by
 * what the caller should do, not by where the error arose.
 */

interface ErrorKind {
  readonly status: number;
  readonly retryable: boolean;
  readonly title: string;
}

const kind = (status: number, title: string): ErrorKind => ({ status, retryable: false, title });
const transient = (status: number, title: string): ErrorKind => ({
  status,
  retryable: true,
  title,
});

export const ERROR_CODES = {
  invalid_request: kind(400, 'The request is malformed'),
  invalid_offset: kind(400, 'The start position is invalid'),
  invalid_name: kind(400, 'The name is not allowed'),
  invalid_filter: kind(400, 'The filter is malformed'),
  invalid_setting: kind(400, 'The setting has an invalid value'),
  setting_not_supported: kind(400, 'The setting or option is not supported here'),
  key_required: kind(400, 'The message needs a key'),
  unauthenticated: kind(401, 'The request has no valid credentials'),
  forbidden: kind(403, 'The operation is not permitted'),
  foreign_origin: kind(403, 'The request comes from a foreign host or origin'),
  internal_exchange: kind(403, 'The exchange is internal'),
  not_found: kind(404, 'There is no such route'),
  stream_not_found: kind(404, 'The stream does not exist'),
  queue_not_found: kind(404, 'The queue does not exist'),
  exchange_not_found: kind(404, 'The exchange does not exist'),
  consumer_not_found: kind(404, 'The consumer does not exist'),
  no_stored_offset: kind(404, 'The consumer has no stored offset'),
  group_not_found: kind(404, 'The group does not exist'),
  push_not_found: kind(404, 'The group or queue has no push target'),
  member_not_found: kind(404, 'The group has no such member'),
  publisher_not_found: kind(404, 'The publisher is not known on this stream'),
  policy_not_found: kind(404, 'The policy does not exist'),
  schedule_not_found: kind(404, 'The schedule does not exist'),
  delayed_not_found: kind(404, 'The delayed message does not exist'),
  super_stream_not_found: kind(404, 'The super stream does not exist'),
  no_route: kind(404, 'No binding matches the routing key'),
  not_supported: kind(404, 'The store does not support this operation'),
  method_not_allowed: kind(405, 'The method is not allowed on this path'),
  not_acceptable: kind(406, 'None of the accepted formats is available'),
  settings_mismatch: kind(409, 'The resource exists with different settings'),
  would_remove: kind(409, 'The change would remove or repeat messages'),
  claim_lost: kind(409, 'The claim is no longer held'),
  push_enabled: kind(409, 'The messages are delivered by push'),
  publisher_fenced: kind(409, 'Another epoch of this publisher has taken over'),
  idempotency_key_reused: kind(409, 'The idempotency key names another message'),
  stream_recreated: kind(409, 'The stream was deleted and created again'),
  stream_restored: kind(409, 'The stream was restored to before the position'),
  consumer_rewound: kind(409, 'The consumer was moved to an earlier offset'),
  cursor_required: kind(409, 'The commit may be from before a rewind or a restore'),
  selection_mismatch: kind(409, 'The consumer has read with another key or filter'),
  queue_full: transient(409, 'The queue is full'),
  too_many_destinations: kind(409, 'The message has too many destinations'),
  name_taken: kind(409, 'The name belongs to another resource'),
  offset_trimmed: kind(410, 'The offset is no longer retained'),
  offset_mismatch: kind(412, 'The stream is not at the expected offset'),
  fenced: kind(412, 'The fencing token does not match'),
  message_too_large: kind(413, 'A message is too large'),
  request_too_large: kind(413, 'The request is too large'),
  too_many_messages: kind(413, 'The request has too many messages'),
  too_many_delayed: kind(413, 'The request has too many delayed messages'),
  uri_too_long: kind(414, 'The URL is too long'),
  unsupported_media_type: kind(415, 'The content type or encoding is not supported'),
  offset_past_tail: transient(416, 'The offset has not been published yet'),
  too_many_claims: transient(429, 'The group has too many open claims'),
  rate_limited: transient(429, 'Too many requests'),
  headers_too_large: kind(431, 'The request headers are too large'),
  internal: kind(500, 'The service failed'),
  corrupt_data: kind(500, 'Stored data is corrupt'),
  unavailable: transient(503, 'The service is temporarily unavailable'),
  store_timeout: transient(503, 'The store timed out'),
} as const satisfies Record<string, ErrorKind>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** Whether a failed request may have changed anything. `none` is reported only when certain (SPEC P7). */
export type SideEffects = 'none' | 'possible';
