/** Reads and routes the messages for one plan of an outbox (PROTOCOL R24). */

import {
  type Copy,
  type CopyPlan,
  type DeathReason,
  fullDestinations,
  runsOfPlan,
} from '../../core/dead-letters/outbox.ts';
import {
  type PlannedMessage,
  planRelease,
  planStep,
  type ReleasePlan,
  STREAMS_MAX,
} from '../../core/delayed/release-plan.ts';
import type { StreamDestination } from '../../core/exchanges/route.ts';
import {
  belowOffset,
  endOfRuns,
  type OffsetRuns,
  runsOf,
  without,
} from '../../core/groups/offset-runs.ts';
import { REQUEST_BYTES_MAX } from '../../core/log/limits.ts';
import { recordBytes } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import type { LoadedGroup } from '../groups/load-group.ts';
import { readStored, type StoredMessage, stepTimer } from '../queues/queued-messages.ts';
import { DeadLetterRouter } from './dead-letter.ts';
import type { Sent, Source } from './send-copies.ts';

export interface PlannedCopies<Why> extends Pick<CopyPlan, 'copies' | 'fanOut'> {
  /** The leading messages that fit in one plan. */
  readonly covered: OffsetRuns;
  /** Covered messages that are no longer stored. */
  readonly unread: OffsetRuns;
  /** Why a covered message has no destination, by offset. */
  readonly unrouted: ReadonlyMap<number, Why>;
}

interface Candidates<Why> {
  readonly runs: OffsetRuns;
  route(message: StoredMessage): Promise<readonly StreamDestination[] | Why>;
  /** Called once the messages are routed. Holds some of them back, and ends the plan before `end`. */
  review?(): Promise<{ readonly refused: ReadonlyMap<number, Why>; readonly end: number }>;
}

interface Routed<Why> extends PlannedMessage {
  readonly offset: number;
  readonly why?: Why;
}

/** Bounds the time and memory of routing for one plan. */
const ROUTED_COPIES_MAX = 400_000;

export async function planCopies<Why extends string>(
  components: Components,
  source: LoadedGroup,
  { runs, route, review }: Candidates<Why>,
): Promise<PlannedCopies<Why>> {
  const routed: Routed<Why>[] = [];
  let [bytes, copies, end] = [0, 0, endOfRuns(runs)];
  const isOver = stepTimer(components);
  const diskBytesMax = components.disk?.deadLetterStepBytes() ?? Number.POSITIVE_INFINITY;
  reading: for await (const messages of readStored(components.log, source, runs)) {
    const isFull = bytes >= REQUEST_BYTES_MAX || isOver(routed.length);
    for (const message of messages) {
      if (isFull || bytes >= diskBytesMax || copies >= ROUTED_COPIES_MAX) {
        end = message.offset;
        break reading;
      }
      const found = await route(message);
      routed.push(routedTo(message, found));
      bytes += recordBytes(message.record);
      copies += typeof found === 'string' ? 0 : found.length;
    }
  }
  const { refused, end: stop = end } = (await review?.()) ?? {};
  const reviewed = routed
    .filter(({ offset }) => offset < stop)
    .map((one) => {
      const why = refused?.get(one.offset);
      return why ? { ...one, why, routing: { ...one.routing, destinations: [] } } : one;
    });
  return planRouted(belowOffset(runs, Math.min(end, stop)), reviewed);
}

function planRouted<Why>(runs: OffsetRuns, routed: readonly Routed<Why>[]): PlannedCopies<Why> {
  if (routed.length === 0) return { covered: runs, unread: runs, copies: [], unrouted: new Map() };
  const plan = planRelease(routed);
  const { count, sentThrough } = plan;
  const covered = belowOffset(runs, routed[count]?.offset ?? endOfRuns(runs));
  const read = runsOf(routed.slice(0, count).map(({ offset }) => offset));
  return {
    covered,
    unread: without(covered, read),
    copies: copiesOf(plan, routed),
    ...(sentThrough && { fanOut: { runs: read, missed: read, sentThrough } }),
    unrouted: new Map(
      routed.slice(0, count).flatMap(({ offset, why }) => (why ? [[offset, why] as const] : [])),
    ),
  };
}

/**
 * The step of a fan-out after the one that was sent. It keeps the full destinations, so they hold up no others.
 * Undefined if the plan is complete, or has only full destinations.
 */
export async function planNextStep(
  components: Components,
  source: Source,
  { full, missed }: Sent,
): Promise<CopyPlan | undefined> {
  const { plan } = source;
  const { fanOut, reason } = plan;
  if (fanOut === undefined || reason === 'redrive' || full.length >= STREAMS_MAX) return undefined;
  const { runs, sentThrough: after } = fanOut;
  const kept = plan.copies.filter(({ id }) => full.includes(id));
  if (after === undefined)
    return kept.length > 0 && kept.length < plan.copies.length
      ? { ...plan, copies: kept, fanOut: { runs, missed } }
      : undefined;
  const routed = await routeAgain(components, source, reason);
  const step = planStep(routed, after, STREAMS_MAX - kept.length);
  const { sentThrough } = step;
  return {
    ...plan,
    copies: [...kept, ...copiesOfStep(source, step, routed)],
    fanOut: { runs, missed, ...(sentThrough && { sentThrough }) },
  };
}

/**
 * A fan-out with a whole step of full destinations cannot store further progress. Its steps can be repeated safely, so
 * each retry sends a random later one, which reaches all in the end.
 */
export async function planStepAhead(
  components: Components,
  source: Source,
): Promise<CopyPlan | undefined> {
  const { fanOut, reason } = source.plan;
  const after = fanOut?.sentThrough;
  if (after === undefined || reason === 'redrive') return undefined;
  const routed = await routeAgain(components, source, reason);
  const all = routed.flatMap(({ routing }) => (routing.kind === 'to' ? routing.destinations : []));
  const later = [...new Set(all.map(({ id }) => id))].filter((id) => id > after).sort();
  const share = Number.parseInt(components.random.hex128().slice(0, 4), 16) / 0x1_0000;
  const skipped = Math.floor(share * Math.ceil(later.length / STREAMS_MAX)) * STREAMS_MAX;
  const step = planStep(routed, later[skipped - 1] ?? after);
  return { ...source.plan, copies: copiesOfStep(source, step, routed) };
}

async function routeAgain(components: Components, source: Source, reason: DeathReason) {
  const { plan } = source;
  const router = new DeadLetterRouter(components, source, true);
  const routed: Routed<string>[] = [];
  for await (const messages of readStored(components.log, source, runsOfPlan(plan)))
    for (const one of messages)
      routed.push(
        routedTo(one, await router.route(one.record, { ...plan, reason, offset: one.offset })),
      );
  return routed;
}

function copiesOfStep({ state }: Source, step: ReleasePlan, routed: readonly Routed<unknown>[]) {
  // These were bound after the first step, and a higher id would overtake their stalled copies.
  const stalled = fullDestinations(state.outbox);
  return copiesOf(step, routed).filter(({ id }) => !stalled.has(id));
}

function routedTo<Why extends string>(
  { offset, record }: StoredMessage,
  found: readonly StreamDestination[] | Why,
): Routed<Why> {
  return {
    offset,
    bytes: recordBytes(record),
    routing: { kind: 'to', destinations: typeof found === 'string' ? [] : found, isDirect: false },
    ...(typeof found === 'string' && { why: found }),
  };
}

function copiesOf({ sendings }: ReleasePlan, routed: readonly Routed<unknown>[]): readonly Copy[] {
  return sendings.map(({ destination, indexes }) => {
    const { name, id, group }: Omit<Copy, 'runs'> = destination;
    const runs = runsOf(indexes.flatMap((index) => routed[index]?.offset ?? []));
    return { name, id, runs, ...(group && { group }) };
  });
}
