/** The schema of error responses (RFC 9457). */

import * as z from 'zod';
import { removals, repeats } from '../removals/removal.schemas.ts';
import { warningList } from '../shared/warnings.ts';
import { lazy } from './lazy.ts';

const value = () => z.union([z.int(), z.string(), z.boolean(), z.null()]).optional();

export const problem = lazy(() =>
  z
    .object({
      type: z.string().describe('`urn:varve:error:` and the code.'),
      title: z.string().describe('The same for every occurrence of the code.'),
      status: z.int(),
      detail: z.string().describe('Explains the error and how to fix it.'),
      instance: z.string().describe('The path of the request.'),
      code: z.string().describe('A stable, machine-readable error code.'),
      message: z.string().describe('The same as `detail`.'),
      retryable: z.boolean().describe('Whether an identical retry may succeed.'),
      side_effects: z
        .enum(['none', 'possible'])
        .describe('`none` guarantees that the request changed nothing.'),
      request_id: z.string(),
      field: z.string().optional().describe('The invalid parameter, field, header or message.'),
      limit: z.int().optional().describe('The limit that was exceeded.'),
      expected: value().describe('The value that the request expected.'),
      actual: value().describe('The actual value.'),
      stream: z.string().optional().describe('The missing or conflicting stream.'),
      queue: z.string().optional().describe('The missing, conflicting or full queue.'),
      delayed: z.string().optional().describe('The id of the missing delayed message.'),
      schedule: z.string().optional().describe('The name of the missing schedule.'),
      exchange: z.string().optional().describe('The exchange that does not exist, or is internal.'),
      super_stream: z
        .string()
        .optional()
        .describe('The missing super stream, or the owner of the partition.'),
      remaining: z
        .array(z.string())
        .optional()
        .describe('The partitions that are not deleted yet.'),
      lacking: z
        .array(z.string())
        .optional()
        .describe('The partitions that have no such group or target.'),
      routing_key: z.string().optional().describe('The key that matches no partition.'),
      publisher: z.string().optional().describe('The unknown publisher.'),
      group: z.string().optional().describe('The group that does not exist.'),
      member: z.string().optional().describe('The unknown member.'),
      claim: z.string().optional().describe('The lost claim.'),
      retry_after: z.int().optional().describe('Seconds to wait before retrying.'),
      consumer: z.string().optional().describe('The consumer without a stored offset.'),
      next: z.int().optional().describe('The offset that the next published message gets.'),
      lost: z
        .boolean()
        .optional()
        .describe(
          'True if the messages are missing from storage, although retention has not dropped them.',
        ),
      first_available: z.int().optional().describe('The first offset that is still retained.'),
      missing: z
        .int()
        .optional()
        .describe('Number of requested messages that are no longer retained.'),
      ...publishFields(),
      ...adviceFields(),
      allow: z.string().optional().describe('The methods allowed on this path.'),
    })
    .meta({
      id: 'Problem',
      description: 'An error, with the details needed to retry or recover.',
    }),
);

function publishFields() {
  const reusedKey = z
    .object({
      index: z
        .int()
        .min(0)
        .optional()
        .describe('The message’s index. Absent for the key of a request.'),
      idempotency_key: z.string(),
    })
    .meta({ id: 'ReusedKey', description: 'An idempotency key that names another message.' });
  return {
    epoch: z.int().optional().describe('The publisher’s current epoch.'),
    reused: z.array(reusedKey).optional().describe('The idempotency keys that were refused.'),
  };
}

function adviceFields() {
  return {
    removals: removals().optional().describe('With `would_remove`: what the change would remove.'),
    repeats: repeats().optional().describe('With `would_remove`: what it would repeat.'),
    warnings: warningList().describe(
      'With `offset_trimmed`: `stream_restored`, if that led to the gap.',
    ),
    hint: z
      .string()
      .optional()
      .describe('The end of `message`, if that is advice for callers of the HTTP API.'),
    actual_kind: z
      .enum(['stream', 'queue', 'super_stream'])
      .optional()
      .describe('What the name belongs to, if the request took it for another kind.'),
  };
}
