/**
 * Releases due messages. One transaction appends them and deletes their rows, so a crash or a cancellation cannot
 * duplicate or lose one (SPEC L5).
 */

import { delayedIdAfter, dueMsOf } from '../../../core/delayed/delayed-id.ts';
import {
  deduplicatedIn,
  RELEASED_MAX,
  type ReleasePlan,
  type Sending,
} from '../../../core/delayed/release-plan.ts';
import type { CommitOutcome } from '../../../core/log/commit-batch.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import type { Append } from '../../../ports/log-store.ts';
import { isCorrupt } from '../../../ports/store-error.ts';
import type { DueMessage, ReleaseOptions, ReleaseReport } from '../../../ports/timers.ts';
import { joinBytes } from '../../../wire/bytes.ts';
import { releasedRecord } from '../../format/stored-queue.ts';
import type { DelayedTable, DueRow, ReleaseStep } from './delayed-table.ts';

/** Twice the 4 MiB that a plan can send to one stream. */
const READ_BYTES_MAX = 8 * 1024 * 1024;

export interface ReleaseDependencies {
  readonly delayed: DelayedTable;
  /** Returns undefined, changing nothing, if one of the messages was cancelled. */
  release(
    steps: readonly ReleaseStep[],
    appends: readonly Append[],
    postponed: readonly DueMessage[],
  ): Promise<readonly CommitOutcome[] | undefined>;
  unreadable(streams: readonly StreamName[]): Promise<readonly StreamName[]>;
  failed(error: unknown): void;
}

export async function releaseDelayed(
  dependencies: ReleaseDependencies,
  options: ReleaseOptions,
): Promise<ReleaseReport> {
  const { delayed } = dependencies;
  let [released, failed] = [0, 0];
  while (!options.signal.aborted && failed === 0) {
    const before = delayedIdAfter(options.nowMs());
    const due = delayed.due(before, { limit: RELEASED_MAX, bytesMax: READ_BYTES_MAX });
    if (due.length === 0) break;
    try {
      released += await releaseSome(dependencies, options, due);
    } catch (error) {
      dependencies.failed(error);
      failed++;
    }
  }
  const first = delayed.firstId();
  const nextDueMs = first && dueMsOf(first);
  const overdueMs = nextDueMs === undefined ? 0 : Math.max(options.nowMs() - nextDueMs, 0);
  return { released, failed, overdueMs, ...(nextDueMs !== undefined && { nextDueMs }) };
}

const NOTHING: ReleasePlan = {
  count: 0,
  sendings: [],
  dropped: { unroutable: 0, target_deleted: 0 },
};

/** Returns the number released, which is 0 after a concurrent cancellation. */
async function releaseSome(
  dependencies: ReleaseDependencies,
  { nowMs, plan: planDue, postpone, released }: ReleaseOptions,
  due: readonly DueRow[],
): Promise<number> {
  const [living, orphans] = [due.filter(hasTarget), due.filter((row) => !hasTarget(row))];
  const plan = living.length === 0 ? NOTHING : await planDue(living);
  const going = living.slice(0, plan.count);
  const steps = [...going, ...orphans].map(({ id, target, sentThrough }) => ({
    id,
    from: sentThrough,
    to: target && plan.sentThrough,
  }));
  const finished = steps.filter(({ to }) => to === undefined).length;
  const timeMs = nowMs();
  const outcomes = await commitPlan(dependencies, { plan, steps, going, timeMs, postpone });
  if (outcomes === undefined) return 0;

  const first = due[0];
  released({
    messages: finished,
    oldestDueMs: first === undefined ? timeMs : dueMsOf(first.id),
    dropped: droppedBy(plan.sentThrough ? NOTHING : plan, { outcomes, orphans: orphans.length }),
    ...deduplicatedIn(outcomes),
    stored: outcomes.flatMap((one) => (one?.kind === 'stored' ? [one.streamId] : [])),
  });
  return finished;
}

interface PlannedRelease extends Pick<ReleaseOptions, 'postpone'> {
  readonly plan: ReleasePlan;
  readonly steps: readonly ReleaseStep[];
  readonly going: readonly DueMessage[];
  readonly timeMs: number;
}

/** One for each sending. Undefined if it was postponed. */
type Outcomes = readonly (CommitOutcome | undefined)[];

/** A damaged stream fails the transaction, which is then repeated with its copies postponed (SPEC L15). */
async function commitPlan(
  { release, unreadable }: ReleaseDependencies,
  { plan, steps, going, timeMs, postpone }: PlannedRelease,
): Promise<Outcomes | undefined> {
  const messagesAt = (indexes: readonly number[]) => indexes.flatMap((index) => going[index] ?? []);
  const appends = plan.sendings.map((sending) => appendOf(sending, { going, timeMs }));
  const unrouted = plan.postponed ? postpone(messagesAt(plan.postponed)) : [];
  try {
    return await release(steps, appends, unrouted);
  } catch (error) {
    const damaged = new Set(
      isCorrupt(error) ? await unreadable(appends.map(({ stream }) => stream)) : [],
    );
    if (damaged.size === 0) throw error;
    const copies = plan.sendings
      .filter(({ destination }) => damaged.has(destination.name))
      .flatMap(({ destination, indexes }) =>
        postpone(
          messagesAt(indexes).map((due) => ({
            ...due,
            record: releasedRecord(due, destination.id),
          })),
          destination,
        ),
      );
    const healthy = appends.filter(({ stream }) => !damaged.has(stream));
    const outcomes = await release(steps, healthy, [...unrouted, ...copies]);
    return outcomes && appends.map((append) => outcomes[healthy.indexOf(append)]);
  }
}

function hasTarget(row: DueRow): row is DueMessage {
  return row.target !== undefined;
}

function appendOf(
  { destination, indexes, recordedBefore }: Sending,
  { going, timeMs }: { readonly going: readonly DueMessage[]; readonly timeMs: number },
): Append {
  const messages = indexes.flatMap((index) => going[index] ?? []);
  const batch = {
    count: messages.length,
    records: joinBytes(messages.map((due) => releasedRecord(due, destination.id))),
    bytes: messages.reduce((sum, { bytes }) => sum + bytes, 0),
    jsonChecked: messages.every(({ jsonChecked }) => jsonChecked),
  };
  const { name: stream, id: ifStreamId } = destination;
  return { stream, ifStreamId, batch, timeMs, recordedBefore };
}

/** A message whose destinations have all been deleted also counts as `target_deleted`. */
function droppedBy(
  plan: ReleasePlan,
  { outcomes, orphans }: { readonly outcomes: Outcomes; readonly orphans: number },
): ReleasePlan['dropped'] {
  const taken = new Set<number>();
  const missed = new Set<number>();
  plan.sendings.forEach(({ indexes }, at) => {
    const isTaken = outcomes[at]?.kind !== 'reject';
    for (const index of indexes) (isTaken ? taken : missed).add(index);
  });
  const lost = missed.difference(taken).size;
  const { unroutable, target_deleted } = plan.dropped;
  return { unroutable, target_deleted: target_deleted + lost + orphans };
}
