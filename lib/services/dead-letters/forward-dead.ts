/**
 * Copies dead messages to their destinations exactly once (SPEC DL6, PROTOCOL R24). One write moves dead rows into a
 * stored plan. Any process can then append the copies as the source's named publisher and clear the plan.
 */

import { deathReasonOf, errorsOf } from '../../core/dead-letters/deaths.ts';
import {
  type Copy,
  type CopyPlan,
  deadLetterPublisher,
  EMPTY_OUTBOX,
  type LossReason,
  type Outbox,
  plannedRuns,
} from '../../core/dead-letters/outbox.ts';
import {
  type DeliveryRow,
  runsOfRows,
  UNROUTABLE,
  withRuns,
} from '../../core/groups/delivery-row.ts';
import { type RowChange, rowChanges } from '../../core/groups/group-change.ts';
import { FOLLOW_UP_MS, hasOutbox } from '../../core/groups/next-check.ts';
import {
  common,
  countOf,
  hasOffset,
  type OffsetRuns,
  offsetsOf,
  runsOf,
  takeLowest,
  without,
} from '../../core/groups/offset-runs.ts';
import { withDrop } from '../../core/groups/plan-drops.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import { PARKED_PAGE } from '../../core/groups/plan-parking.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { isQueueId, QUEUE_GROUP } from '../../core/queues/queue.ts';
import type { StoredGroup } from '../../ports/groups.ts';
import type { Components } from '../components.ts';
import {
  type GroupReference,
  type LoadedGroup,
  loadGroup,
  viewWithoutRows,
} from '../groups/load-group.ts';
import { rowPages } from '../groups/open-rows.ts';
import { retryGroupUpdate, saveScheduled } from '../groups/save-change.ts';
import { rejectionError } from '../publish/publish-messages.ts';
import { appendToQueue, type QueueAppend } from '../queues/append-to-queue.ts';
import { readStored, STEP_MESSAGES_MAX, type StoredMessage } from '../queues/queued-messages.ts';
import { encodeBatch } from '../shared/record-headers.ts';
import { DeadLetterRouter, deadLetterOf, revivedCopyOf } from './dead-letter.ts';
import { planCopies } from './plan-copies.ts';

/** `blocked`: a destination is full. `more`: call again. */
export type Progress = 'done' | 'more' | 'blocked';

/** Handles one plan. Adds the queues that need a sweep afterwards to `reached`. */
export function forwardDead(
  components: Components,
  reference: GroupReference,
  reached: Set<StreamName>,
): Promise<Progress> {
  return components.sweeps.run(`${reference.stream}\n${reference.group}`, async () => {
    const source = await retryGroupUpdate(components, () => openPlan(components, reference));
    if (typeof source === 'string') return source;
    const unsent = await sendCopies(components, source, reached);
    if (unsent === 'blocked') return unsent;
    await closePlan(components, source, unsent);
    return 'more';
  });
}

export function hasDeadLetters({ entry, state }: StoredGroup): boolean {
  return (
    state.outbox?.plan !== undefined ||
    (hasOutbox(entry.settings) && (state.totals.dead > 0 || state.needsRecount === true))
  );
}

interface Source extends LoadedGroup {
  readonly outbox: Outbox;
  readonly plan: CopyPlan;
}

/** Returns undefined on a conflict. */
async function openPlan(
  components: Components,
  reference: GroupReference,
): Promise<Source | Progress | undefined> {
  const loaded = await loadGroup(components, reference);
  const { outbox: existing } = loaded.state;
  if (existing?.plan) return { ...loaded, outbox: existing, plan: existing.plan };
  const rows = hasDeadLetters(loaded) ? await nextDeadRows(components, loaded) : [];
  if (rows[0] === undefined) return 'done';
  const { settings } = loaded.entry;
  const death = {
    reason: deathReasonOf(rows[0], settings),
    atMs: components.clock.nowMs(),
    target: settings.deadLetter,
  };
  const router = new DeadLetterRouter(components, loaded);
  const {
    covered,
    unread,
    copies,
    unrouted: losses,
  } = await planCopies(components, loaded, {
    runs: takeLowest(runsOfRows(rows), STEP_MESSAGES_MAX),
    route: (record) => router.route(record, death),
  });
  const plan = { ...death, copies, ...errorsOf(rows, covered) };
  // A group keeps what a queue drops.
  const [dropped, kept] = settings.queue
    ? [[...losses.values()], []]
    : [[], runsOf([...losses.keys()])];
  const left = rows.flatMap((row) =>
    [
      withRuns(row, without(row.runs, covered)) ?? [],
      withRuns({ ...row, key: UNROUTABLE }, common(row.runs, kept)) ?? [],
    ].flat(),
  );
  // Routing is slow and depends only on the rows, which the write checks. Reloading avoids most conflicts with claims.
  const current = await loadGroup(components, reference);
  const before = current.state.outbox ?? EMPTY_OUTBOX;
  if (before.plan || current.entry.groupId !== loaded.entry.groupId) return undefined;
  const outbox = {
    sent: before.sent,
    dropped: before.dropped + dropped.length,
    ...(copies.length > 0 && { plan }),
  };
  if (!(await saveOutbox(components, current, { outbox, rows: rowChanges(rows, left), unread })))
    return undefined;
  reportLosses(components, reference, dropped);
  return outbox.plan ? { ...current, outbox, plan } : 'more';
}

/** The leading dead rows that have the same reason. */
async function nextDeadRows(
  { groups }: Components,
  { entry }: LoadedGroup,
): Promise<readonly DeliveryRow[]> {
  for await (const page of rowPages(groups, entry, { kind: 'dead', from: 0, limit: PARKED_PAGE })) {
    const rows = page.filter(({ key }) => key !== UNROUTABLE).slice(0, PARKED_PAGE);
    const [alike] = Map.groupBy(rows, (row) => deathReasonOf(row, entry.settings)).values();
    if (alike) return alike;
  }
  return [];
}

interface Letter extends StoredMessage {
  readonly publishingId: number;
}

interface Unsent {
  /** One reason for each message that no destination stored. */
  readonly losses: readonly LossReason[];
  /** Messages that are no longer stored. */
  readonly unread: OffsetRuns;
}

async function sendCopies(
  components: Components,
  source: Source,
  reached: Set<StreamName>,
): Promise<Unsent | 'blocked'> {
  const { plan, outbox } = source;
  const { reason } = plan;
  const runs = plannedRuns(outbox);
  const ids = new Map<number, number>(
    offsetsOf(runs).map((at, index) => [at, outbox.sent + index]),
  );
  const messages = (await Array.fromAsync(readStored(components.log, source, runs))).flat();
  const letters = messages.map((one) => ({
    ...one,
    record:
      reason === 'redrive'
        ? revivedCopyOf(one.record)
        : deadLetterOf(source, one.record, {
            ...plan,
            reason,
            error: plan.errors?.find((error) => hasOffset(error.runs, one.offset))?.text,
          }),
    publishingId: ids.get(one.offset) ?? 0,
  }));
  const missed = new Set(letters);
  let isFull = false;
  for (const copy of plan.copies) {
    const own = letters.filter(({ offset }) => hasOffset(copy.runs, offset));
    const count =
      own.length === 0
        ? 0
        : await sendCopy(components, appendOf(components, source, { copy, letters: own }), reached);
    if (count === 'gone') continue;
    isFull ||= count < own.length;
    for (const letter of own.slice(0, count)) missed.delete(letter);
  }
  // Keeping messages that overflowed would defeat the source's own limit.
  if (isFull && reason !== 'maxlen' && reason !== 'maxlenbytes') return 'blocked';
  const unread = without(runs, runsOf(messages.map(({ offset }) => offset)));
  if (reason !== 'redrive')
    return { losses: [...missed].map(() => (isFull ? reason : 'no_dead_letter_target')), unread };
  const left = letters.flatMap((one, at) => (missed.has(one) ? { ...one, ...messages[at] } : []));
  return (await returnToSource(components, source, { letters: left, reached }))
    ? { losses: [], unread }
    : 'blocked';
}

/** For redriven messages whose destination was deleted after the plan was made. Returns false if the source is full. */
async function returnToSource(
  components: Components,
  source: Source,
  { letters, reached }: { readonly letters: readonly Letter[]; readonly reached: Set<StreamName> },
): Promise<boolean> {
  if (letters.length === 0) return true;
  const copy = { name: source.reference.stream, id: source.stream.streamId };
  const append = appendOf(components, source, { copy, letters });
  return (await sendCopy(components, append, reached)) === letters.length;
}

function appendOf(
  { clock }: Components,
  { entry }: Source,
  { copy, letters }: { readonly copy: Omit<Copy, 'runs'>; readonly letters: readonly Letter[] },
): QueueAppend {
  const records = letters.map(({ record }) => record);
  return {
    stream: copy.name,
    ifStreamId: copy.id,
    timeMs: clock.nowMs(),
    batch: encodeBatch(
      isQueueId(copy.id) ? records : records.map(({ exchange: _, ...record }) => record),
      letters.every(({ jsonChecked }) => jsonChecked),
    ),
    publisher: {
      name: deadLetterPublisher(entry.groupId),
      ids: letters.map(({ publishingId }) => publishingId),
    },
    // A message that returns to a deduplicating queue for a retry is not a duplicate.
    recordedBefore: [...letters.keys()],
  };
}

/** Returns how many leading messages the destination has now. */
async function sendCopy(
  components: Components,
  append: QueueAppend,
  reached: Set<StreamName>,
): Promise<number | 'gone'> {
  const { outcome, count, needsSweep } = isQueueId(append.ifStreamId)
    ? await appendToQueue(components, append, { storesPrefix: true })
    : {
        outcome: await components.appends.submit(append),
        count: append.batch.count,
        needsSweep: false,
      };
  if (needsSweep) reached.add(append.stream);
  if (outcome.kind !== 'reject') return count;
  if (outcome.code === 'queue_full') return 0;
  if (outcome.code === 'stream_not_found') return 'gone';
  throw rejectionError(outcome, append);
}

async function closePlan(
  components: Components,
  { reference, entry, outbox: open }: Source,
  { losses, unread }: Unsent,
): Promise<void> {
  const count = countOf(plannedRuns(open));
  const hasClosed = await retryGroupUpdate(components, async () => {
    const loaded = await loadGroup(components, reference);
    const { outbox: current } = loaded.state;
    if (loaded.entry.groupId !== entry.groupId || current?.sent !== open.sent) return false;
    const outbox = { sent: open.sent + count, dropped: current.dropped + losses.length };
    return (await saveOutbox(components, loaded, { outbox, rows: [], unread })) || undefined;
  });
  if (!hasClosed) return;
  const { deadLetters, redrivenMessages } = components.metrics;
  (open.plan?.reason === 'redrive' ? redrivenMessages : deadLetters).add(
    count - losses.length - countOf(unread),
  );
  reportLosses(components, reference, losses);
}

function reportLosses(
  { metrics, clock }: Components,
  { stream, group }: GroupReference,
  losses: readonly LossReason[],
): void {
  const source = group === QUEUE_GROUP ? { queue: stream } : { stream, group };
  for (const [reason, { length: count }] of Map.groupBy(losses, (one) => one))
    metrics.reportLostDeadLetters({ ...source, reason, count }, clock.nowMs());
}

function saveOutbox(
  components: Components,
  loaded: LoadedGroup,
  {
    outbox,
    rows,
    unread,
  }: { readonly outbox: Outbox; readonly rows: readonly RowChange[]; readonly unread: OffsetRuns },
): Promise<boolean> {
  const view = viewWithoutRows(components, loaded);
  return saveScheduled(components, loaded, {
    change: withDrop(
      view,
      { structure: { ...nextStructure(view), outbox }, rows },
      { runs: unread },
    ),
    dueMs: view.nowMs + FOLLOW_UP_MS,
  });
}
