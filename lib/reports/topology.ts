/** Recognizes partitions and dead-letter queues, which the API lists as ordinary streams and queues. */

import type { Client, GroupInfo, QueueInfo } from '../client/connect.ts';
import { HIDDEN_NAME } from './dead-letter-text.ts';
import type { Finding } from './diagnosis.ts';
import { loadEach, optional } from './loading.ts';

/** One page of a list. */
export const LISTED_MAX = 1_000;

/** The super stream of each partition. */
export async function partitionOwners(client: Client): Promise<Map<string, string>> {
  const all = (await optional(Array.fromAsync(client.superStreams({ limit: LISTED_MAX })))) ?? [];
  return new Map(
    all.flatMap(({ name, binding_keys, partition_count: length }) =>
      (binding_keys ?? Array.from({ length }, (_, at) => at)).map(
        (key) => [`${name}-${key}`, name] as const,
      ),
    ),
  );
}

/**
 * The queues that receive the dead letters of these queues and groups. A queue that dead-letters in turn is part of
 * a retry loop instead.
 */
export async function deadLetterQueues(
  client: Client,
  queues: readonly Pick<QueueInfo, 'name' | 'effective_settings'>[],
  groups: readonly Pick<GroupInfo, 'settings'>[],
): Promise<Set<string>> {
  const routes = [
    ...queues.map(({ effective_settings: all }) => [
      all['dead_letter_exchange']?.value,
      all['dead_letter_routing_key']?.value,
    ]),
    ...groups.map(({ settings }) => [
      settings['dead_letter_exchange'],
      settings['dead_letter_routing_key'],
    ]),
  ];
  const exchanges = new Set(routes.flatMap(([name]) => (name ? `${name}` : [])));
  const bound = await loadEach([...exchanges], undefined, (name) =>
    optional(Array.fromAsync(client.exchange(name).bindings({ limit: LISTED_MAX }))),
  );
  const names = new Set(routes.flatMap(([name, key]) => (name === '' && key ? `${key}` : [])));
  for (const { destination, destination_type, routing_key, source } of bound.flat()) {
    // An exchange can also carry ordinary traffic, under other keys.
    const matches = ([name, key]: unknown[]) =>
      name === source && (!key || key === routing_key || /^$|[#*]/.test(routing_key));
    if (destination_type === 'queue' && routes.some(matches)) names.add(destination);
  }
  for (const [at, { name }] of queues.entries())
    if (typeof routes[at]?.[0] === 'string') names.delete(name);
  return names;
}

/** Finds a dead-letter route that leads nowhere. A name that the caller may not describe counts as existing. */
export async function diagnoseRoute(
  client: Client,
  exchange: unknown,
  key: unknown,
): Promise<Finding[]> {
  const isDirect = exchange === '' || exchange === 'amq.default';
  const name = isDirect ? key : exchange;
  if (typeof name !== 'string' || name === HIDDEN_NAME) return [];
  for (const kind of isDirect ? (['queue', 'stream'] as const) : (['exchange'] as const)) {
    const isMissing = await client[kind](name)
      .describe()
      .then(
        () => false,
        ({ status }) => status === 404,
      );
    if (!isMissing) return [];
  }
  const noun = isDirect ? 'queue' : 'exchange';
  const advice = `sends dead letters to the ${noun} ${JSON.stringify(name)}, which does not exist, and so keeps them itself; create it, or correct the setting`;
  return [{ tone: 'warn', text: `dead-letter ${noun} is missing`, advice }];
}
