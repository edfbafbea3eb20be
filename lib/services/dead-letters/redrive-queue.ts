/** Moves the waiting messages of a queue to the queues that they died in, through its outbox (SPEC DL11, PROTOCOL R24). */

import type { Principal } from '../../core/access/permission.ts';
import type { Death } from '../../core/dead-letters/deaths.ts';
import { EMPTY_OUTBOX } from '../../core/dead-letters/outbox.ts';
import type { StreamDestination } from '../../core/exchanges/route.ts';
import { type DeliveryRow, rowOffset, runsOfRows } from '../../core/groups/delivery-row.ts';
import { countOf, endOfRuns, type OffsetRuns } from '../../core/groups/offset-runs.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { admissionOf, canEverHold } from '../../core/queues/admission.ts';
import {
  cursorAfter,
  type RedriveCursor,
  redriveCandidates,
} from '../../core/queues/plan-redrive.ts';
import { queueRulesOf } from '../../core/queues/queue-settings.ts';
import type { QueueRules } from '../../core/queues/queue-state.ts';
import { recordBytes, type WireRecord } from '../../wire/record.ts';
import { authorize } from '../access/authorize.ts';
import { authorizeOwner } from '../access/exclusive-queues.ts';
import type { Components } from '../components.ts';
import { queueReference } from '../groups/load-group.ts';
import { rowPages } from '../groups/open-rows.ts';
import { retryGroupUpdate } from '../groups/save-change.ts';
import { enforceQueue, leaveToSchedule } from '../queues/enforce-queue.ts';
import { findQueue } from '../queues/queue-catalog.ts';
import { type QueueSnapshot, STEP_MESSAGES_MAX } from '../queues/queued-messages.ts';
import { loadQueue, removalOf, saveQueueChange } from '../queues/sweep-queue.ts';
import { withoutReservations } from '../queues/take-waiting.ts';
import { afterWrite, invalid, LogError, queueNotFound, sessionOnly } from '../shared/log-error.ts';
import { requireLayout } from '../shared/require-layout.ts';
import { lastDeathOf, revivedCopyOf } from './dead-letter.ts';
import { forwardDead } from './forward-dead.ts';
import { planCopies } from './plan-copies.ts';

export interface RedriveRequest {
  /** The caller has authorized it to read the source. */
  readonly principal: Principal;
  /** Replaces the queue that each message died in. */
  readonly to?: StreamName | undefined;
  readonly selected?: OffsetRuns | undefined;
  /** Matches the reason or the error of the last death. */
  readonly reason?: string | undefined;
  readonly cursor?: RedriveCursor | undefined;
}

export interface RedriveResult {
  readonly redriven: number;
  /** Selected messages whose queue is gone or can never take them. They stay in the source. */
  readonly skipped: number;
  /** Some of the redriven messages are waiting for room in their destination. */
  readonly isFull?: true;
  /** Absent once the redrive is complete. */
  readonly cursor?: RedriveCursor;
}

/** After either limit, a request begins no further step. */
const [REQUEST_MS, REQUEST_STEPS] = [1_000, 10];

export async function redriveQueue(
  components: Components,
  name: StreamName,
  request: RedriveRequest,
): Promise<RedriveResult> {
  const destinations = destinationFinder(components, name, request);
  if (request.to === name) throw invalid('to', 'to must name a queue other than the source');
  if (request.to !== undefined) {
    const found = await destinations(undefined);
    if (found === undefined) throw queueNotFound(request.to);
    if (admissionOf(found.rules, 'redrive') === 'none') throw sessionOnly('redrive to', 'to');
  }
  await requireLayout(components, 6, 'redrive');
  const { view } = await enforceQueue(components, name, 'all');
  const cursor = request.cursor ?? { rowsFrom: 0, from: view.first, end: view.next };
  const reached = new Set<StreamName>();
  try {
    return await takeSteps(components, name, { ...request, cursor, destinations, reached });
  } finally {
    for (const queue of reached) await enforceQueue(components, queue).catch(leaveToSchedule);
  }
}

async function takeSteps(
  components: Components,
  name: StreamName,
  request: StepRequest & { readonly reached: Set<StreamName> },
): Promise<RedriveResult> {
  const endMs = components.clock.elapsedMs() + REQUEST_MS;
  let { cursor } = request;
  let [redriven, skipped] = [0, 0];
  const fail = (error: unknown) => (redriven > 0 ? afterWrite(error) : Promise.reject(error));
  for (let steps = 1; ; steps++) {
    const step = await retryGroupUpdate(components, () =>
      openRedrive(components, name, { ...request, cursor }),
    ).catch(fail);
    [cursor, redriven, skipped] = [step.cursor, redriven + step.redriven, skipped + step.skipped];
    const progress =
      step.hasPlan &&
      (await forwardDead(components, queueReference(name), request.reached).catch(fail));
    if (progress === 'blocked' && redriven + skipped === 0) throw destinationFull(name);
    if (progress === 'blocked') return { redriven, skipped, cursor, isFull: true };
    if (cursor.from >= cursor.end) return { redriven, skipped };
    if (steps >= REQUEST_STEPS || components.clock.elapsedMs() >= endMs)
      return { redriven, skipped, cursor };
  }
}

function destinationFull(queue: StreamName): LogError {
  return new LogError(
    `a destination is full, and the messages in the dead_lettering count of ${JSON.stringify(queue)} are waiting for it; redrive again once it has room`,
    { code: 'queue_full', details: { queue } },
  );
}

interface Destination extends StreamDestination {
  readonly rules: QueueRules;
}

type Destinations = (death: Death | undefined) => Promise<Destination | undefined>;

/** A message that can never enter its destination would hold up the outbox for good. */
function accepts({ rules }: Destination, record: WireRecord): boolean {
  const admission = admissionOf(rules, 'redrive');
  if (admission !== 'within_limits') return admission === 'all';
  return canEverHold(rules, {
    bytes: recordBytes(revivedCopyOf(record)),
    bodyBytes: record.body.length,
  });
}

/** Authorizes and looks up each destination once. */
function destinationFinder(
  components: Components,
  source: StreamName,
  { principal, to }: RedriveRequest,
): Destinations {
  const known = new Map<string, Destination | undefined>([[source, undefined]]);
  return async (death) => {
    // Returning a group's message to its stream would deliver it to every other group again.
    const name = to ?? (death?.group === undefined ? (death?.queue as StreamName) : undefined);
    if (name === undefined) return undefined;
    if (!known.has(name)) {
      authorize(principal, 'write', name);
      await authorizeOwner(components, principal, name);
      const queue = await findQueue(components, name);
      known.set(name, queue && { name, id: queue.streamId, rules: queueRulesOf(queue.definition) });
    }
    return known.get(name);
  };
}

interface StepRequest extends RedriveRequest {
  readonly cursor: RedriveCursor;
  readonly destinations: Destinations;
}

interface Step extends Required<Omit<RedriveResult, 'isFull'>> {
  /** The outbox has a plan to forward. */
  readonly hasPlan: boolean;
}

/** Removes messages from the queue and stores the plan for their copies in one write. Returns undefined on a conflict. */
async function openRedrive(
  components: Components,
  name: StreamName,
  request: StepRequest,
): Promise<Step | undefined> {
  const { cursor, selected, reason, destinations } = request;
  const snapshot = await withoutReservations(components, await loadQueue(components, name));
  if (snapshot === undefined) return undefined;
  const { view } = snapshot;
  const outbox = view.state.outbox ?? EMPTY_OUTBOX;
  if (outbox.plan) return { cursor, redriven: 0, skipped: 0, hasPlan: true };
  if (outbox.stalled) return { cursor, redriven: 0, skipped: 0, hasPlan: true };
  const until = Math.min(cursor.from + STEP_MESSAGES_MAX, cursor.end);
  const parked = await parkedRows(components, snapshot, { cursor, until });
  const window = { cursor, until, parked, selected };
  const { covered, copies, unrouted } = await planCopies(components, snapshot.loaded, {
    runs: redriveCandidates(view, window),
    async route(record) {
      const death = lastDeathOf(record);
      if (![undefined, death?.reason, death?.error].includes(reason)) return 'unselected';
      const found = await destinations(death);
      return found && accepts(found, record) ? [found] : 'skipped';
    },
  });
  const runs = runsOfRows(copies);
  const step = {
    cursor: cursorAfter(view, window, covered),
    redriven: countOf(runs),
    skipped: [...unrouted.values()].filter((why) => why === 'skipped').length,
  };
  if (runs.length === 0) return { ...step, hasPlan: false };
  const removal = await removalOf(components, snapshot, { runs, parked });
  const plan = { reason: 'redrive', atMs: view.nowMs, target: undefined, copies } as const;
  const structure = removal.structure && { ...removal.structure, outbox: { ...outbox, plan } };
  return structure && (await saveQueueChange(components, snapshot, { ...removal, structure }))
    ? { ...step, hasPlan: true }
    : undefined;
}

/** The parked rows with messages from the cursor on, up to the first that starts at or after `until`. */
async function parkedRows(
  { groups }: Components,
  { loaded, view }: QueueSnapshot,
  { cursor, until }: { readonly cursor: RedriveCursor; readonly until: number },
): Promise<readonly DeliveryRow[]> {
  const rows: DeliveryRow[] = [];
  if (view.state.totals.parked === 0) return rows;
  const query = { kind: 'parked', from: cursor.rowsFrom, limit: 100 } as const;
  for await (const page of rowPages(groups, loaded.entry, query)) {
    for (const row of page) {
      if (endOfRuns(row.runs) > cursor.from) rows.push(row);
      if (rowOffset(row) >= until) return rows;
    }
  }
  return rows;
}
