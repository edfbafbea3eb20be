/** Schemas of delayed messages (SPEC L6, L10). */

import * as z from 'zod';
import { lazy, verbatim } from '../schemas/lazy.ts';
import { NAME_FORM, timeValue } from '../schemas/log-values.ts';
import { message } from '../schemas/message.ts';
import { limitField } from '../shared/lists.ts';
import { warningList } from '../shared/warnings.ts';

const delayedId = () =>
  z
    .string()
    .regex(/^[0-9a-f]{44}$/)
    .describe('Id of the delayed message. Ids sort in delivery order.');

const due = () => timeValue('Delivery time');

export const delayedReceipt = lazy(() =>
  z
    .object({
      index: z.int().min(0).describe('Index of the message in the request.'),
      id: delayedId(),
      due: due(),
    })
    .meta({ id: 'Held', description: 'A message scheduled for later delivery.' }),
);

export const delayedQuerySchema = lazy(() =>
  z.strictObject({
    stream: z
      .string()
      .optional()
      .meta({ description: 'Returns only messages for this stream.', ...NAME_FORM }),
    queue: z
      .string()
      .optional()
      .meta({ description: 'Returns only messages for this queue.', ...NAME_FORM }),
    exchange: z
      .string()
      .optional()
      .meta({ description: 'Returns only messages for this exchange.', ...NAME_FORM }),
    start_after: z.string().optional().describe('Returns only messages after this id.'),
    limit: limitField(),
    count: z.boolean().optional().meta({
      description: 'Includes the total count, which scans all matching messages.',
      default: false,
    }),
  }),
);

const fields = () => ({
  id: delayedId(),
  due: due(),
  held_at: timeValue('Time the service accepted the message'),
  stream: z.string().optional().describe('The destination stream.'),
  queue: z.string().optional().describe('The destination queue.'),
  exchange: z.string().optional().describe('The exchange that routes the message when it is due.'),
  bytes: z.int().min(0).describe('Logical size of the message.'),
});

export const delayedMessage = lazy(() =>
  z
    .object({
      ...fields(),
      message: verbatim(
        message()
          .omit({ offset: true, timestamp: true })
          .describe('The message as it will be stored.'),
      ),
    })
    .meta({ id: 'HeldMessage' }),
);

export const delayedEntry = () => z.object(fields());

export const delayedList = lazy(() =>
  z.object({
    items: z.array(delayedEntry()).describe('In delivery order.'),
    has_more: z.boolean().describe('If true, pass the last id as `start_after` for the next page.'),
    count: z.int().min(0).optional().describe('The total, if `count=true`.'),
    warnings: warningList(),
  }),
);

export function alreadyHeldField() {
  return z
    .array(delayedReceipt())
    .optional()
    .describe(
      'For delayed duplicates by idempotency key, the first messages that still wait. Absent if none is found.',
    );
}
