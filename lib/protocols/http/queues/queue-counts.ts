/** The description of a queue in the response to a `GET`, alone or in a list with counts (SPEC Q41). */
import * as z from 'zod';
import type { Principal } from '../../../core/access/permission.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { listReadableQueues } from '../../../services/access/readable-lists.ts';
import type { Components } from '../../../services/components.ts';
import { ignoreGone } from '../../../services/groups/load-group.ts';
import { describeListed, type QueueDescription } from '../../../services/queues/manage-queue.ts';
import type { QueueEntry } from '../../../services/queues/queue-catalog.ts';
import { inWaves } from '../../../services/shared/in-waves.ts';
import { hideSettings } from '../access/hide-settings.ts';
import { serializeTopKeys } from '../groups/top-keys.ts';
import { serializePushWithKeys } from '../push/push.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { listQuery } from '../shared/lists.ts';
import { serializeFailingHead } from './failing-head.ts';
import { serializeKept } from './kept.ts';
import {
  type queueDescription,
  type queueEntry,
  serializeQueue,
  serializeQueueEntry,
} from './queue.schemas.ts';

type ListedQueue = Json<typeof queueDescription> | Json<typeof queueEntry>;

/** Each queue takes a few reads, and long keys can make its description large. Both must fit one call of a function. */
const COUNTED_PAGE = { itemsMax: 100, bytesMax: 2 ** 20 };

export const queueListQuery = lazy(() =>
  listQuery().extend({
    counts: z
      .boolean()
      .optional()
      .meta({
        description: `Adds the message counts of each queue. A page then has at most ${COUNTED_PAGE.itemsMax} queues.`,
        default: false,
      }),
  }),
);

export async function serializeDescribed(
  components: Components,
  principal: Principal,
  queue: QueueDescription,
): Promise<Json<typeof queueDescription>> {
  return {
    ...hideSettings(principal, serializeQueue(queue)),
    ...(await serializeKept(components, [queue.letterSource])),
    ...(await serializeTopKeys(components, [queue])),
    ...(await serializePushWithKeys(components, queue)),
    ...serializeFailingHead(queue.failingHead, principal),
  };
}

export async function listCountedQueues(
  components: Components,
  principal: Principal,
  query: ListQuery,
): Promise<{ items: ListedQueue[]; has_more: boolean }> {
  const limit = Math.min(query.limit, COUNTED_PAGE.itemsMax);
  const page = await listReadableQueues(components, principal, { ...query, limit });
  const described = async (entry: QueueEntry): Promise<ListedQueue | undefined> => {
    const queue = await describeListed(components, entry);
    return queue && (await serializeDescribed(components, principal, queue));
  };
  const counted = await inWaves(
    page.items,
    async (entry) =>
      (await described(entry).catch(ignoreCorrupt).catch(ignoreGone)) ??
      hideSettings(principal, serializeQueueEntry(entry)),
  );
  const items = firstWithin(counted, COUNTED_PAGE.bytesMax);
  return { items, has_more: page.hasMore || items.length < counted.length };
}

/** Includes the item that reaches the limit, so that every page makes progress. */
function firstWithin(items: readonly ListedQueue[], bytesMax: number): ListedQueue[] {
  let bytes = 0;
  for (const [at, item] of items.entries()) {
    bytes += Buffer.byteLength(JSON.stringify(item));
    if (bytes >= bytesMax) return items.slice(0, at + 1);
  }
  return [...items];
}
