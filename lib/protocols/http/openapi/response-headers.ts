/** Response headers shared by all operations. */
import type * as z from 'zod';
import { gap, resolved } from '../read/page.schemas.ts';
import type { HeaderObject } from './api-document.ts';
import type { JsonSchemas } from './json-schemas.ts';

const OFFSET = { type: 'integer', minimum: 0 } as const;
/** With `contentMediaType`, a client from oapi-codegen fails to parse the response (SPEC IN22). */
const JSON_TEXT = { type: 'string' } as const;

export const HEADER_SCHEMAS: readonly (() => z.ZodType)[] = [gap, resolved];

export function describeHeaders(schemas: JsonSchemas): { readonly [name: string]: HeaderObject } {
  const always = (description: string, schema: HeaderObject['schema']) => {
    return { description, required: true, schema };
  };
  const unlessImmutable = (description: string, schema: HeaderObject['schema']) => {
    return {
      description: `${description} Omitted for immutable pages.`,
      required: false,
      schema,
    };
  };
  const json = (schema: () => z.ZodType) => ({ ...JSON_TEXT, contentSchema: schemas.of(schema()) });
  return {
    'X-Request-Id': always(
      'The caller’s request id, or a generated one. Errors are logged with it.',
      { type: 'string', minLength: 1, maxLength: 128 },
    ),
    'Retry-After': always('Seconds to wait before retrying.', {
      type: 'integer',
      minimum: 0,
    }),
    'Server-Timing': {
      description:
        '`store;dur=…, total;dur=…`: milliseconds spent in the store, and until the response headers. Omitted if the store was not used.',
      required: false,
      schema: {
        type: 'string',
        pattern: '^store;dur=[0-9]+\\.[0-9]{3}, total;dur=[0-9]+\\.[0-9]{3}$',
      },
    },
    Allow: always('The methods allowed on this path.', { type: 'string' }),
    ETag: {
      description: 'For use with `If-None-Match`. A message page has one only if it is immutable.',
      required: false,
      schema: { type: 'string' },
    },
    'Varve-Cursor': always('Pass this as `from` or `commit` to continue.', { type: 'string' }),
    'Varve-Next': always('The offset after the response.', OFFSET),
    'Varve-Stream-Id': always('Changes if the stream is recreated.', { type: 'string' }),
    'Varve-Source-Id': always(
      'What the offsets belong to. Changes if the stream is recreated or restored.',
      { type: 'string' },
    ),
    'Varve-Resolved': always('How the start position was resolved, as JSON.', json(resolved)),
    'Varve-First': unlessImmutable('The first retained offset.', OFFSET),
    'Varve-Tail': unlessImmutable('The offset of the next message to be published.', OFFSET),
    'Varve-Up-To-Date': unlessImmutable('Whether the response reaches the tail.', {
      type: 'boolean',
    }),
    'Varve-Until-Reached': flag(
      'The page is the last one before `until` or `before`, so stop reading.',
    ),
    'Varve-Previous': optionalOffset('With `newest`: pass this as `before` for older messages.'),
    'Varve-Gap': {
      description: 'Requested messages that are no longer retained, as JSON.',
      required: false,
      schema: json(gap),
    },
    'Varve-Ahead': {
      description:
        'On AWS, for a reader that accepts compressed blocks, and gets some or has a `max_bytes` above 1 MiB: the offsets at which the following pages should end, separated by commas. A reader may request that many pages at once, each with `from` and `limit`.',
      required: false,
      schema: { type: 'string', pattern: '^[0-9]+(,[0-9]+)*$' },
    },
    'Varve-Generation': {
      description: 'For a read from a consumer’s stored offset: the `generation` to commit with.',
      required: false,
      schema: { type: 'integer' },
    },
    'Varve-Warnings': {
      description: 'For every format except `json`: its `warnings`, as a JSON array.',
      required: false,
      schema: JSON_TEXT,
    },
    'Varve-Clamped': flag('The requested offset was past the tail.'),
  };
}

function optionalOffset(description: string): HeaderObject {
  return { description, required: false, schema: OFFSET };
}

/** A header that is either `true` or absent. */
function flag(description: string): HeaderObject {
  return { description, required: false, schema: { type: 'string', const: 'true' } };
}
