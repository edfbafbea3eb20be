/** Loads a queue, and records a sample for the plots. */
import type { QueueInfo } from '../../client/connect.ts';
import { isKeepingQueue, type KeptOwner, loadKeptOwner } from '../../reports/kept.ts';
import { optional } from '../../reports/loading.ts';
import { FactLoader } from '../../reports/source-facts.ts';
import { type Letters, type SourceState, sourceState } from '../../reports/source-state.ts';
import { deadLetterQueues, LISTED_MAX } from '../../reports/topology.ts';
import { record, type Sample, stalledMs } from '../health/history.ts';
import { cached } from '../shared/polling.ts';
import { client } from '../shared/session.ts';

export interface QueueStatus {
  readonly info: QueueInfo;
  readonly isDeadLetterQueue: boolean;
  /** Set for a keeping queue with messages. */
  readonly owner: KeptOwner | undefined;
  readonly deadLetters: readonly Letters[];
  readonly verdict: SourceState;
  readonly samples: readonly Sample[];
}

export function activityOf({ retrying, unacknowledged, push }: QueueInfo): unknown {
  return [retrying, unacknowledged > 0, push?.state, push?.failing_keys];
}

export function hasFailures({ retrying, push }: QueueInfo): boolean {
  return retrying > 0 || push?.failing_keys !== undefined || push?.failing_since !== undefined;
}

export async function loadQueue(name: string): Promise<QueueStatus> {
  return await observeQueue(await client.queue(name).describe());
}

/** `loader` can know further queues of the same list. */
export async function observeQueue(
  info: QueueInfo,
  loader = new FactLoader(client, cached),
): Promise<QueueStatus> {
  const { name, queue_id: id, depth, published, oldest_age_ms: lag } = info;
  const finished = published - depth;
  const isDeadLetterQueue = isKeepingQueue(name) || (await holdsDeadLetters(info));
  const owner =
    isKeepingQueue(name) && depth > 0
      ? await cached(`owner of ${name}`, () => loadKeptOwner(client, name))
      : undefined;
  const facts = await loader.ofQueue(info, isDeadLetterQueue);
  return {
    info,
    isDeadLetterQueue,
    owner,
    deadLetters: facts.deadLetters,
    verdict: sourceState(
      owner
        ? { kind: 'keeping', info, owner }
        : { ...facts, stalledMs: stalledMs(id, finished, depth) },
    ),
    samples: record(id, { published, finished, size: depth, lag }),
  };
}

async function holdsDeadLetters({
  name,
  ready,
  members,
  effective_settings: settings,
}: QueueInfo): Promise<boolean> {
  const targets = await cached('dead-letter queues', async () =>
    deadLetterQueues(
      client,
      (await optional(Array.fromAsync(client.queues({ limit: LISTED_MAX })))) ?? [],
      [],
    ),
  );
  if (targets.has(name)) return true;
  // Listing every group costs too much, so their targets are known by their first message. A peek would postpone `expires`.
  const isSet = (setting: string) => (settings[setting]?.value ?? null) !== null;
  if (ready === 0 || members > 0 || isSet('expires') || isSet('dead_letter_exchange')) return false;
  return cached(`first of ${name}`, async () =>
    Boolean((await optional(client.queue(name).get()))?.[0]?.headers['x-death']),
  );
}
