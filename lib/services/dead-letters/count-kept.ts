/** Counts the messages that a source has in its keeping queue (SPEC DL22, DL23). */

import { type IdentifiedSource, keepingName } from '../../core/dead-letters/keeping.ts';
import { plannedRuns } from '../../core/dead-letters/outbox.ts';
import { countOf } from '../../core/groups/offset-runs.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { depthOf } from '../../core/queues/plan-sweep.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { ignoreGone } from '../groups/load-group.ts';
import type { QueueSnapshot } from '../queues/queued-messages.ts';
import { peekQueue } from '../queues/sweep-queue.ts';
import { inWaves } from '../shared/in-waves.ts';
import { findKeepingQueue } from './keeping-queues.ts';

export interface KeptCount {
  readonly queue: StreamName;
  readonly messages: number;
}

/** The keeping queues of these sources that have messages. Writes nothing, and leaves damage to that queue's own description. */
export async function countKept(
  components: Components,
  sources: readonly IdentifiedSource[],
): Promise<readonly KeptCount[]> {
  const counts = await inWaves(sources, async (source) => {
    const snapshot = await readKeepingQueue(components, source).catch(ignoreCorrupt);
    const messages = snapshot ? depthOf(snapshot.view) : 0;
    return messages > 0 ? [{ queue: keepingName(source), messages }] : [];
  });
  return counts.flat();
}

async function readKeepingQueue(
  components: Components,
  source: IdentifiedSource,
): Promise<QueueSnapshot | undefined> {
  const keeping = await findKeepingQueue(components, source);
  return keeping && (await peekQueue(components, keeping.name).catch(ignoreGone));
}

/** The kept messages that deleting this stream or queue would erase, including those that have died again. */
export async function countErasable(components: Components, name: StreamName): Promise<number> {
  const id = (await components.log.tail(name))?.streamId;
  const snapshot = id && (await readKeepingQueue(components, { kind: 'stream', name, id }));
  if (!snapshot) return 0;
  const { view, loaded } = snapshot;
  const { totals, outbox } = view.state;
  const count = depthOf(view) + totals.dead + countOf(plannedRuns(outbox));
  return count + (await countErasable(components, loaded.reference.stream));
}
