/** The field of a queue's description that names the message behind which the others wait (SPEC Q15). */
import * as z from 'zod';
import type { Principal } from '../../../core/access/permission.ts';
import type { DescribedHead } from '../../../services/queues/failing-head.ts';
import { serializeReason } from '../groups/group-json.ts';
import { handlerError } from '../push/push.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { offsetValue } from '../schemas/log-values.ts';

export const failingHead = lazy(() =>
  z
    .object({
      offset: offsetValue('The message’s offset.'),
      failures: z.int().min(1).describe('How often it has failed.'),
      age_ms: z.int().min(0).describe('The time since it was stored.'),
      reason: z.string().optional().describe('The reason for the latest failure.'),
      error: handlerError().optional(),
    })
    .describe(
      'In a single-active queue without a backoff, the failed message behind which others wait. Only a GET returns it.',
    ),
);

export function serializeFailingHead(
  head: DescribedHead | undefined,
  reader: Principal,
): { readonly failing_head?: Json<typeof failingHead> } {
  if (head === undefined) return {};
  const { offset, failures, ageMs, reason } = head;
  const cause = reason !== '' && serializeReason(reason, reader);
  return { failing_head: { offset, failures, age_ms: ageMs, ...cause } };
}
