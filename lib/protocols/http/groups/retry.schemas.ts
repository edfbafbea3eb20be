/** The request and response of a retry, for groups and queues (SPEC S29, S30, K20, K21). */

import * as z from 'zod';
import { type Principal, permits } from '../../../core/access/permission.ts';
import { parseRetryCursor } from '../../../core/groups/plan-retry.ts';
import { SETTLEMENT_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import type { Retried, RetryRequest } from '../../../services/groups/retry-waiting.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { timeValue } from '../schemas/log-values.ts';
import { type BodyDefinition, jsonBody, parsedBody } from '../shared/control-body.ts';
import { validate } from '../shared/query.ts';
import { redriveSchema } from './claim.schemas.ts';
import { positionOf, type RunFields } from './run-cursor.ts';
import { selectionOf, serializeGroupCursor } from './selection.schemas.ts';

export const RETRY_DESCRIPTION =
  'Ends the backoff or nack delay of all or selected waiting messages, which keep their attempts. Also ends a push target’s wait for its next probe. With a `key`, it ends only that key’s probe wait, and also its pause. A request works for about a second; repeat it with the `cursor` of its response until there is none. Such a run makes each message due at most once, unless you resend a request that may have had an effect.';

const retryFields = lazy(() =>
  z.strictObject({
    ...redriveSchema().shape,
    dry_run: z.boolean().optional().describe('If true, only counts the messages.'),
  }),
);

export type RetryBody = z.output<ReturnType<typeof retryFields>>;

const BODY_OPTIONS = { optional: true, example: { error_type: 'TypeError' } } as const;

export const retryBody: BodyDefinition<RetryBody> = jsonBody(
  lazy(() => retryFields().meta({ not: { required: ['offsets', 'reason'] } })),
  { ...BODY_OPTIONS, bytesMax: SETTLEMENT_BODY_BYTES_MAX },
);

export const superRetryBody: BodyDefinition<RetryBody> = withoutOffsets(
  lazy(() => retryFields().omit({ offsets: true })),
  BODY_OPTIONS,
);

/** The body of a request to a super stream's group, whose partitions each have their own offsets. */
export function withoutOffsets<Type extends z.ZodType>(
  schema: () => Type,
  options: Parameters<typeof parsedBody>[1],
): BodyDefinition<z.output<Type>> {
  return parsedBody(schema, options, (body) => {
    const fields = body?.fields ?? {};
    if ('offsets' in fields)
      throw invalid(
        'offsets',
        'offsets needs a partition, whose name is that of the super stream followed by its number, as in orders-0',
      );
    return validate(fields, schema());
  });
}

/** `source` is the stream, super stream or queue. */
export function retryRequestOf(body: RetryBody, caller: Principal, source: string): RetryRequest {
  return {
    ...selectionOf(body),
    isDryRun: body.dry_run,
    namesKeys: permits(caller, 'read', source),
    cursor: positionOf(body, parseRetryCursor),
  };
}

export const retryResult = lazy(() =>
  z
    .object({
      retried: z.int().min(0).describe('Messages that this request made due, or would have.'),
      last_attempt: z.int().min(0).describe('Those of them that are dead if they fail again.'),
      target_paused: z
        .literal(true)
        .optional()
        .describe('Nothing is pushed until the target is resumed.'),
      target_wait_ended: z
        .literal(true)
        .optional()
        .describe('The push target’s wait for a probe has ended, or would have.'),
      pause_ended: z
        .literal(true)
        .optional()
        .describe('The pause of `key` has ended, or would have.'),
      still_paused: z
        .object({
          count: z.int().min(1).describe('Number of paused keys, counted in each partition.'),
          keys: z
            .array(z.object({ key: z.string(), ready_at: timeValue('When its pause ends') }))
            .describe('Those that `top_keys` names. Empty for a caller without `read`.'),
        })
        .optional()
        .describe(
          'Without `key`: the keys whose messages still wait for a pause. A retry with the key ends it.',
        ),
      cursor: z.string().optional().describe('Present until the run is complete.'),
    })
    .meta({ id: 'Retried', description: 'The progress of a retry.' }),
);

export function serializeRetried(result: Retried, run: RunFields): Json<typeof retryResult> {
  const { count, keys } = result.pauses;
  return {
    retried: result.count,
    last_attempt: result.lastAttempts,
    ...(result.isTargetPaused && { target_paused: true }),
    ...(result.hasEndedProbeWait && { target_wait_ended: true }),
    ...(result.hasEndedPause && { pause_ended: true }),
    ...(count > 0 && {
      still_paused: { count, keys: keys.map(({ key, readyMs }) => ({ key, ready_at: readyMs })) },
    }),
    ...serializeGroupCursor(run, result.cursor),
  };
}
