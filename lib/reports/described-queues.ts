/** Lists queues with their descriptions, in a request for each page (SPEC Q41). */
import type { Client, ListedQueue, QueueInfo } from '../client/connect.ts';
import { loadEach } from './loading.ts';

export function isDescribed(queue: ListedQueue): queue is QueueInfo {
  return queue.depth !== undefined;
}

/** A queue that the list has not counted is passed to `describe`, and stays as it is listed if that returns nothing. */
export async function listDescribed(
  client: Client,
  range: { readonly prefix?: string; readonly limit?: number },
  describe: (name: string) => Promise<QueueInfo | undefined>,
): Promise<ListedQueue[]> {
  const listed = await Array.fromAsync(client.queues({ ...range, counts: true })).catch((error) =>
    // A service before 0.13.0 refuses the parameter. Any other invalid request fails again.
    error.status === 400 ? Array.fromAsync(client.queues(range)) : Promise.reject(error),
  );
  return loadEach(listed, undefined, async (queue) =>
    isDescribed(queue) ? queue : ((await describe(queue.name)) ?? queue),
  );
}
