/** The fields that describe the keys of a queue or group (SPEC K8, K9). */
import * as z from 'zod';
import type { KeyLoad } from '../../../core/fairness/key-loads.ts';
import type { Components } from '../../../services/components.ts';

export function keysFullField() {
  return z
    .literal(true)
    .optional()
    .describe(
      'With `ordering: key`, no new message is taken until some waiting ones are finished or dead. With `fairness: key`, more keys wait than can take turns, and further ones join in offset order. With `rate_per_key`, also while 4,096 keys are in flight, paused or within their interval. Also while more keys have retries than can have a line of their own, and the shared line is full.',
    );
}

export function topKeysField() {
  return z
    .array(
      z.object({
        key: z.string().nullable().describe('Null for the messages without a key.'),
        waiting: z
          .int()
          .min(0)
          .describe(
            'Messages known to wait for the key’s turn. Keys are read during receives, so there may be more.',
          ),
        inflight: z.int().min(0).describe('Number of leased messages.'),
        retrying: z
          .int()
          .min(1)
          .optional()
          .describe(
            'Messages that wait for a retry in the key’s own line. Omitted if there are none.',
          ),
        ready_at: z
          .int()
          .optional()
          .describe(
            'While `rate_per_key` or a pause holds the key back: when it goes on, in epoch milliseconds.',
          ),
      }),
    )
    .optional()
    .describe(
      'With `fairness: key`, in the response to a `GET`: the five keys with the most messages waiting, the five with the most in flight, the five with the most retries, and the five with the latest `ready_at`, in descending order of `waiting`.',
    );
}

/** Only for routes that need `read`. */
export async function serializeTopKeys(
  { lineKeys }: Components,
  partitions: readonly { readonly keyLoads?: readonly KeyLoad[] | undefined }[],
) {
  if (partitions.every(({ keyLoads }) => keyLoads === undefined)) return {};
  const keys = await lineKeys.top(partitions.flatMap(({ keyLoads = [] }) => keyLoads));
  return {
    top_keys: keys.map(({ key, waiting, inFlight, retrying, readyMs }) => ({
      key,
      waiting,
      inflight: inFlight,
      ...(retrying > 0 && { retrying }),
      ...(readyMs !== undefined && { ready_at: readyMs }),
    })),
  };
}
