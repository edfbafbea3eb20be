/** Reports the messages in which `key_field` or `messages_field` found nothing (SPEC IN75). */

import * as z from 'zod';
import type { BuiltBatch } from '../../../services/publish/batch-builder.ts';
import type { PublishQuery } from '../body/publish-options.ts';
import type { RouteRequest } from '../shared/request.ts';

export function missingFieldCounts() {
  return {
    unkeyed: z
      .int()
      .min(0)
      .optional()
      .describe('With `key_field`, the number of messages that got no key.'),
    unsplit: z
      .int()
      .min(0)
      .optional()
      .describe(
        'With `messages_field`, the number of bodies or lines that lacked the array. Each became one message.',
      ),
  };
}

/** Call once the publish has succeeded. Returns the fields of its response. */
export function reportMissingFields(
  { components: { metrics, clock }, raw }: RouteRequest,
  { key_field: keyField }: PublishQuery,
  { batch, unkeyed = 0, unsplit }: BuiltBatch,
): { readonly unkeyed?: number; readonly unsplit?: number } {
  if (unsplit !== undefined) metrics.unsplitMessages.add(unsplit);
  const counts = unsplit === undefined ? {} : { unsplit };
  if (keyField === undefined) return counts;
  metrics.unkeyedMessages.add(unkeyed);
  if (unkeyed > 0 && unkeyed === batch.count) {
    const { pathname: path } = new URL(raw.url);
    metrics.reportMissingKeyField({ path, key_field: keyField, count: unkeyed }, clock.nowMs());
  }
  return { unkeyed, ...counts };
}
