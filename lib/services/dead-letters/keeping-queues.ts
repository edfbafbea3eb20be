/** Creates, finds and removes the queues that keep what no destination takes (SPEC DL20, PROTOCOL R24a). */

import {
  belongsTo,
  type IdentifiedSource,
  type KeepingSource,
  keepingName,
  keepingSourceOf,
  withBound,
} from '../../core/dead-letters/keeping.ts';
import type { ExchangeName } from '../../core/exchanges/exchange.ts';
import type { StreamDestination } from '../../core/exchanges/route.ts';
import { isKeepingName, type StreamName } from '../../core/log/ids.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import { queueId } from '../../core/queues/queue.ts';
import { streamSettingsOf } from '../../core/queues/queue-settings.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { queueReference } from '../groups/load-group.ts';
import { notifyChange } from '../groups/save-change.ts';
import { createWithPolicy } from '../policies/match-policies.ts';
import { recordedIfDone } from '../removals/record-removal.ts';
import { afterWrite } from '../shared/log-error.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';

async function currentIdOf(
  { log, exchanges }: Components,
  { kind, name }: KeepingSource,
): Promise<string | undefined> {
  return kind === 'exchange'
    ? (await exchanges.load(name as ExchangeName))?.exchangeId
    : (await log.tail(name as StreamName))?.streamId;
}

/** Creates the queue at its first use. Undefined if the source has been deleted. */
export async function openKeepingQueue(
  components: Components,
  source: IdentifiedSource,
  bound?: number,
): Promise<StreamDestination | undefined> {
  const { log, catalog, clock, random } = components;
  const name = keepingName(source);
  const opened = await retryOnConflict<StreamDestination | 'gone'>('queue', async () => {
    const state = await log.tail(name);
    const definition = state?.settings.queue;
    if (state && definition && belongsTo(state, source.id)) {
      const bounded = withBound(definition, bound);
      const change = { settings: streamSettingsOf(bounded), expected: state.revision };
      const isCurrent =
        bounded === definition || (await catalog.saveSettings(state.streamId, change));
      return isCurrent ? { name, id: state.streamId } : undefined;
    }
    if ((await currentIdOf(components, source)) !== source.id) return 'gone';
    if (state === undefined) {
      const created = withBound({ declared: {}, keeps: { source: source.id } }, bound);
      await createWithPolicy(components, {
        name,
        streamId: queueId(random.hex128()),
        settings: streamSettingsOf(created),
        createdMs: clock.nowMs(),
      });
    }
    // It belongs to an earlier source of this name, or the source was deleted during the creation.
    await removeIfOrphaned(components, name);
    return undefined;
  });
  return opened === 'gone' ? undefined : opened;
}

/** The source's keeping queue, if it has one. Writes nothing. */
export async function findKeepingQueue(
  { log }: Pick<Components, 'log'>,
  source: IdentifiedSource,
): Promise<StreamDestination | undefined> {
  const name = keepingName(source);
  const state = await log.tail(name);
  return state && belongsTo(state, source.id) ? { name, id: state.streamId } : undefined;
}

/** Call after a deletion, also if the source was missing, so that repeating an interrupted deletion completes it. */
export function removeKeepingQueue(components: Components, source: KeepingSource): Promise<void> {
  return removeIfOrphaned(components, keepingName(source)).catch(afterWrite);
}

/** Whether a keeping queue's source is gone. Read the queue first: its source existed before it did, so a different id proves a deletion. */
export function isOrphaned(
  components: Components,
  name: StreamName,
  state: StreamState,
): Promise<boolean> {
  return currentIdOf(components, keepingSourceOf(name)).then(
    (id) => !belongsTo(state, id),
    // A damaged source still exists.
    (error: unknown) => ignoreCorrupt(error) ?? false,
  );
}

/** Deletes a keeping queue whose source is gone. Makes no call for any other name. */
export async function removeIfOrphaned(components: Components, name: StreamName): Promise<void> {
  const state = isKeepingName(name) ? await components.log.tail(name) : undefined;
  if (state === undefined || !(await isOrphaned(components, name, state))) return;
  const { streamId, first, next } = state;
  await recordedIfDone(
    components,
    { action: 'delete', queue: name, stream_id: streamId, first, next },
    () => components.catalog.remove(name, streamId),
  );
  notifyChange(components, queueReference(name));
  await removeKeepingQueue(components, { kind: 'stream', name });
}
