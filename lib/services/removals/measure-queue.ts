/** Loads the waiting messages that the estimate for a queue needs. It does not sweep the queue, or count as a use of it. */

import type { DeliveryRow } from '../../core/groups/delivery-row.ts';
import { expiredClaims, viewAfter } from '../../core/groups/group-view.ts';
import { PARKED_PAGE } from '../../core/groups/parked-page.ts';
import { expireClaims } from '../../core/groups/plan-maintenance.ts';
import type { StreamName } from '../../core/log/ids.ts';
import type { QueueDefinition } from '../../core/log/settings.ts';
import { queueView, readyCount } from '../../core/queues/plan-sweep.ts';
import { groupSettingsOf } from '../../core/queues/queue-settings.ts';
import {
  bytesLimitToCheck,
  estimateQueue,
  loweredExpiresMs,
  overflowCandidates,
} from '../../core/removals/queue-estimate.ts';
import type { Estimate } from '../../core/removals/removal.ts';
import type { Components } from '../components.ts';
import { countErasable } from '../dead-letters/count-kept.ts';
import type { LoadedGroup } from '../groups/load-group.ts';
import { rowPages } from '../groups/open-rows.ts';
import { readQueue } from '../queues/sweep-queue.ts';
import { countOverBytes } from './count-over-bytes.ts';

interface QueueChange {
  readonly definition: QueueDefinition;
  /** When counting must end, on the elapsed clock. */
  readonly endMs: number;
}

interface ParkedRows {
  readonly rows: readonly DeliveryRow[];
  readonly isPartial: boolean;
}

/** Bounds the memory of a preview. */
const PARKED_ROWS_MAX = 10_000;
const NO_ROWS: ParkedRows = { rows: [], isPartial: false };

export async function measureQueue(
  components: Components,
  name: StreamName,
  { definition, endMs }: QueueChange,
): Promise<Estimate> {
  const { log } = components;
  const { loaded, view: stored } = await readQueue(components, name);
  // A sweep first returns the messages whose lease has ended.
  const expiry = expireClaims(stored, expiredClaims(stored));
  const returned = (expiry.rows ?? []).flatMap((row) => (row.after?.isParked ? row.after : []));
  const before = queueView(viewAfter(stored, expiry));
  const after = queueView({ ...before, settings: groupSettingsOf(definition, loaded.entry.push) });
  const { first, next, nowMs, rules } = after;
  const { streamId } = loaded.stream;

  const ttlMs = rules.ttlMs ?? Number.POSITIVE_INFINITY;
  const mayExpire =
    readyCount(after) > 0 && ttlMs < (before.rules.ttlMs ?? Number.POSITIVE_INFINITY);
  const expiredTo = mayExpire
    ? await log.findTime({ streamId, first, next, timeMs: Math.max(nowMs - ttlMs + 1, 0) })
    : first;
  const maxBytes = bytesLimitToCheck(after);
  const mayExceedBytes = maxBytes !== undefined && (await log.usage(streamId)).bytes > maxBytes;
  const needsRows =
    expiredTo > first || mayExceedBytes || after.settings.maxAttempts < before.settings.maxAttempts;
  const { rows, isPartial } = needsRows ? await loadParked(components, loaded, endMs) : NO_ROWS;

  const mayBeDeleted = loweredExpiresMs({ before, after }) !== undefined;
  const kept = mayBeDeleted ? await countErasable(components, name) : 0;

  const facts = { before, after, parked: [...rows, ...returned], expiredTo, kept };
  const overBytes = mayExceedBytes
    ? await countOverBytes(components, {
        snapshot: { loaded, view: after },
        candidates: overflowCandidates(facts),
        maxBytes,
        endMs,
      })
    : 0;
  return {
    ...estimateQueue(facts, overBytes ?? 0),
    ...((isPartial || overBytes === undefined) && { isPartial: true }),
  };
}

async function loadParked(
  { groups, clock }: Components,
  loaded: LoadedGroup,
  endMs: number,
): Promise<ParkedRows> {
  if (loaded.state.totals.parked === 0) return NO_ROWS;
  const rows: DeliveryRow[] = [];
  const query = { kind: 'parked', from: 0, limit: PARKED_PAGE } as const;
  for await (const page of rowPages(groups, loaded.entry, query)) {
    rows.push(...page);
    if (rows.length > PARKED_ROWS_MAX || clock.elapsedMs() >= endMs)
      return { rows, isPartial: true };
  }
  return { rows, isPartial: false };
}
