/** The storage that a queue's oldest unsettled message keeps (SPEC Q10, Q16, T45). */
import { refusingDestinations } from '../../core/dead-letters/outbox.ts';
import { withoutLines } from '../../core/fairness/group-lines.ts';
import { rowOffset } from '../../core/groups/delivery-row.ts';
import { retentionFloorOf } from '../../core/groups/group-state.ts';
import { allViews } from '../../core/groups/group-view.ts';
import { type Offset, offset, type StreamName } from '../../core/log/ids.ts';
import { EXCESS_FACTOR, type Excess } from '../../core/log/retention.ts';
import type { Components } from '../components.ts';
import type { RetentionDescription } from '../segments/describe-retention.ts';
import { explainHolds } from '../segments/explain-holds.ts';
import type { QueueSnapshot } from './queued-messages.ts';
import { readQueue } from './sweep-queue.ts';

/** The excess is measured in whole segments, and even a few new messages can span this many. */
const USUAL_SEGMENTS_MAX = 2;

export async function oldestNeeded(
  { groups }: Components,
  { loaded, view }: QueueSnapshot,
): Promise<Offset> {
  const rows = allViews(view).flatMap((one) => one.rows);
  for (const kind of ['parked', 'dead'] as const)
    if (view.state.totals[kind] > 0)
      rows.push(...(await groups.rows(loaded.entry, { kind, from: 0, limit: 1 })));
  return rows.reduce(
    (lowest, row) => offset(Math.min(lowest, rowOffset(row))),
    retentionFloorOf(withoutLines(view.state), view.first),
  );
}

/** Measures from the oldest unsettled message, because the storage before it only awaits the next check. */
export async function queueExcessOf(
  components: Components,
  snapshot: QueueSnapshot,
): Promise<Excess | undefined> {
  const { loaded, view } = snapshot;
  const { streamId, bytes, segment: active } = loaded.stream;
  const limit = view.rules.maxBytes;
  if (limit === null || view.first >= (active?.first ?? 0)) return undefined;

  const from = await oldestNeeded(components, snapshot);
  const kept = await components.log.segments({ streamId, from, limit: USUAL_SEGMENTS_MAX + 1 });
  const { bytes: own = 0, bytesThrough = bytes, lastTimeMs = view.nowMs } = kept[0] ?? {};
  const actual = bytes - bytesThrough + own;
  if (kept.length <= USUAL_SEGMENTS_MAX || actual <= EXCESS_FACTOR * limit) return undefined;

  const ageMs = Math.max(view.nowMs - lastTimeMs, 0);
  return { setting: 'max_length_bytes', limit, actual, ageMs };
}

export async function describeQueueRetention(
  components: Components,
  name: StreamName,
): Promise<RetentionDescription> {
  const snapshot = await readQueue(components, name);
  const { loaded, view } = snapshot;
  const committed = await oldestNeeded(components, snapshot);
  const { group } = loaded.reference;
  const holder = { group, committed, ...refusingDestinations(view.state.outbox) };
  return {
    excess: await queueExcessOf(components, snapshot),
    unfinished: await explainHolds(components, name, committed < view.next ? [holder] : []),
  };
}
