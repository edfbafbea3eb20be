/** The introduction and tag descriptions of the OpenAPI document. */
import type { ApiDocument } from './api-document.ts';
import type { Tag } from './operation.ts';

const DESCRIPTION = `
A durable event log over plain HTTP. Publish messages to a stream, read them from any position, follow
it live. Acknowledged messages are durable.

Offsets start at 0 and have no gaps, so \`next\` is the number of messages ever published to a stream.
Times are integer milliseconds since 1970 UTC, and ranges are half-open. A duration has units
(\`7D\`, \`1h30m\`, \`PT5M\`) or is a number of milliseconds.

Names are 1 to 255 bytes of UTF-8 without control characters. They cannot be \`.\` or \`..\`, or start with
\`amq.\` or \`varve.\`. Percent-encode them in paths, including slashes (\`%2F\`).

Integer fields accept any JSON notation of a whole number. Values above 2^53 - 1 are rejected, never rounded.
Numbers inside message bodies and headers are preserved exactly. Unknown fields, and unknown or repeated
parameters, are rejected. Responses may gain fields, so clients should ignore unknown ones. A JSON response
has \`warnings\` if the request succeeded but probably contains a mistake.

If the service is configured for tokens, send \`Authorization: Bearer <JWT>\`. If it has users, send HTTP Basic
credentials with the first request, because these routes send no Basic challenge.

Errors use \`application/problem+json\`, with a stable \`code\`, a \`retryable\` flag, and \`side_effects\`, which
says whether anything may have changed. Every \`GET\` route supports \`HEAD\`, and every path supports \`OPTIONS\`.
\`X-Request-Id\` and a valid \`traceparent\` are echoed, and logged with server errors. A publish also stores
\`traceparent\` and \`tracestate\` as headers of each message that has no \`traceparent\` of its own.
Responses from a function carry \`Varve-Wait-Billed: true\`: time spent in \`wait\` or in an event stream is
billed there, so an idle client should sleep between requests instead.

Request bodies may be compressed with \`Content-Encoding: gzip\`, \`deflate\` or \`zstd\`. Size limits apply before
and after decompression: 4 MiB for a publish or an import, 256 KiB for a receive, settlement, redrive or retry, and 64 KiB
otherwise. Without a \`Content-Type\`, or with the default of \`curl -d\`, a publish body is one text message and any other body is JSON.
`;

export const API_INFO: ApiDocument['info'] = {
  title: 'Varve',
  version: '1',
  description: unwrapped(DESCRIPTION),
};

const TAG_DESCRIPTIONS: { readonly [Name in Tag]: string } = {
  Publish: 'Each request is atomic: all its messages are stored consecutively, or none are.',
  Read: 'Read from any position by paging, long polling or streaming.',
  Streams: 'Create, inspect, update and delete streams.',
  Retention: 'Control which messages are retained and which writer may publish.',
  Publishers: 'Named publishers number their messages so that retries are deduplicated.',
  Consumers: 'A consumer is a named, stored read offset.',
  Groups:
    'Consumer groups share a stream among workers. Each message is leased to one member until it is settled.',
  Queues: 'A queue leases each message to one worker and removes it once it is acknowledged.',
  Push: 'Varve calls a Lambda function or a URL with the messages of a group or queue.',
  Exchanges: 'Exchanges route messages to bound streams and queues by routing key or headers.',
  'Super streams': 'Partitioned streams. Messages with the same key stay in order.',
  Delayed: 'List, count and cancel messages scheduled for later delivery.',
  Schedules: 'Named messages that are published once or repeatedly.',
  Policies: 'Settings by name pattern, and the export and import of all definitions.',
  Service: 'Health, metrics and API documentation.',
};

export const TAGS: ApiDocument['tags'] = Object.entries(TAG_DESCRIPTIONS).map(
  ([name, description]) => {
    return { name, description };
  },
);

function unwrapped(text: string): string {
  return text.trim().replaceAll(/(?<!\n)\n(?!\n)/g, ' ');
}
