/** Query parameters and response shapes shared by list and delete routes. */

import * as z from 'zod';
import { LIST_LIMIT_DEFAULT, LIST_LIMIT_MAX } from '../../../core/log/limits.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import type { Json } from '../schemas/lazy.ts';
import { lazy } from '../schemas/lazy.ts';

/** `prefix` and `start_after` become part of a DynamoDB sort key, which holds 1,024 bytes. */
const POSITION_BYTES_MAX = 1_000;

export function limitField() {
  return z
    .int()
    .min(1)
    .max(LIST_LIMIT_MAX)
    .optional()
    .meta({ description: 'Maximum number of items.', default: LIST_LIMIT_DEFAULT });
}

export const listQuery = lazy(() =>
  z.strictObject({
    prefix: z.string().optional().describe('Returns only names with this prefix.'),
    start_after: z.string().optional().describe('Returns only names after this one in byte order.'),
    limit: limitField(),
  }),
);

export const deleteQuery = lazy(() =>
  z.strictObject({
    if_exists: z.boolean().optional().meta({
      description: 'Returns 204 instead of 404 if the resource does not exist.',
      default: false,
    }),
  }),
);

export function listOptions({
  prefix = '',
  start_after = '',
  limit = LIST_LIMIT_DEFAULT,
}: Json<typeof listQuery>): ListQuery {
  checkLength('prefix', prefix);
  checkLength('start_after', start_after);
  return { prefix, startAfter: start_after, limit };
}

function checkLength(field: string, text: string): void {
  const bytes = Buffer.byteLength(text);
  if (bytes <= POSITION_BYTES_MAX) return;
  throw invalid(field, `${field} has ${bytes} bytes: shorten it to at most ${POSITION_BYTES_MAX}`);
}

export function listOf<Item extends z.ZodType>(item: Item) {
  return z.object({
    items: z.array(item).describe('Sorted by name in byte order.'),
    has_more: z
      .boolean()
      .describe('If true, pass the last name as `start_after` for the next page.'),
  });
}

export function serializePage<Item, Result>(
  page: { readonly items: readonly Item[]; readonly hasMore: boolean },
  serialize: (item: Item) => Result,
) {
  return { items: page.items.map((item) => serialize(item)), has_more: page.hasMore };
}
