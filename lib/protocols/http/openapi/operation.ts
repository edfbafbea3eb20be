/** The documentation of a route, and the error codes that kinds of routes share. */
import type * as z from 'zod';
import type { ErrorCode } from '../../../wire/error-codes.ts';

export type Schema = () => z.ZodType;
export type Tag =
  | 'Publish'
  | 'Read'
  | 'Streams'
  | 'Retention'
  | 'Publishers'
  | 'Consumers'
  | 'Groups'
  | 'Queues'
  | 'Push'
  | 'Exchanges'
  | 'Super streams'
  | 'Delayed'
  | 'Schedules'
  | 'Policies'
  | 'Service';

export interface Operation {
  /** Unique, in camelCase. Generated clients use it as the method name. */
  readonly id: string;
  readonly tag: Tag;
  /** A few words, imperative. */
  readonly summary: string;
  /** Paragraphs with a blank line between them; `code` in backticks. */
  readonly description: string;
  readonly query?: Schema;
  readonly headers?: readonly RequestHeader[];
  readonly body?: RequestBody;
  readonly responses: { readonly [status: string]: DescribedResponse };
  /** In addition to {@link COMMON_ERRORS}. */
  readonly errors: readonly ErrorCode[];
  readonly example: Example;
}

export interface RequestHeader {
  readonly name: string;
  readonly description: string;
  readonly example: string;
}

/** Of responses that carry an `ETag`. */
export const IF_NONE_MATCH: RequestHeader = {
  name: 'If-None-Match',
  description: 'An earlier `ETag`. Returns 304 if it still matches.',
  example: '"0"',
};
export const NOT_MODIFIED: DescribedResponse = {
  description: 'Not modified.',
  headers: ['ETag'],
};

export interface RequestBody {
  readonly required: boolean;
  readonly description?: string;
  readonly content: { readonly [contentType: string]: Content };
}

export interface Content {
  readonly schema: Schema;
  readonly example?: unknown;
}

export interface DescribedResponse {
  readonly description: string;
  readonly headers?: readonly ResponseHeader[];
  readonly content?: { readonly [contentType: string]: Content };
}

/** `?` marks an optional header. `X-Request-Id` and `Server-Timing` are added automatically. */
export type ResponseHeader =
  | 'ETag'
  | 'ETag?'
  | 'Varve-Cursor'
  | 'Varve-Next'
  | 'Varve-Source-Id'
  | 'Varve-Stream-Id'
  | 'Varve-Resolved'
  | 'Varve-First?'
  | 'Varve-Tail?'
  | 'Varve-Up-To-Date?'
  | 'Varve-Until-Reached?'
  | 'Varve-Previous?'
  | 'Varve-Gap?'
  | 'Varve-Ahead?'
  | 'Varve-Generation?'
  | 'Varve-Warnings?'
  | 'Varve-Clamped?';

/** A request that succeeds against the fixture in `test/support/http/example-api.ts`. */
export interface Example {
  readonly query?: string;
  readonly contentType?: string;
  readonly body?: string;
}

/** Possible on every route. */
export const COMMON_ERRORS: readonly ErrorCode[] = ['invalid_request', 'invalid_name', 'internal'];

export const STORE_ERRORS: readonly ErrorCode[] = ['corrupt_data', 'unavailable', 'store_timeout'];
export const STREAM_ERRORS: readonly ErrorCode[] = ['stream_not_found', ...STORE_ERRORS];
export const SUPER_STREAM_ERRORS: readonly ErrorCode[] = [
  'super_stream_not_found',
  ...STORE_ERRORS,
];
export const EXCHANGE_ERRORS: readonly ErrorCode[] = ['exchange_not_found', ...STORE_ERRORS];
export const BODY_ERRORS: readonly ErrorCode[] = ['request_too_large', 'unsupported_media_type'];
export function usesStore({ errors }: Operation): boolean {
  return STORE_ERRORS.every((code) => errors.includes(code));
}

export const POSITION_ERRORS: readonly ErrorCode[] = [
  'invalid_offset',
  'setting_not_supported',
  'stream_recreated',
  'consumer_rewound',
  'cursor_required',
  'selection_mismatch',
  'stream_restored',
  'offset_trimmed',
  'offset_past_tail',
];

export const SETTING_ERRORS: readonly ErrorCode[] = ['invalid_setting', 'setting_not_supported'];
