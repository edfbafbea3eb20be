/**
 * Turns due occurrences into delayed messages. One write stores the message and advances its schedule, and a delayed
 * message is released once, so each occurrence is published exactly once (SPEC SC3).
 */
import { asOccurrence } from '../../core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../core/delayed/delayed-message.ts';
import type { DestinationName } from '../../core/exchanges/binding.ts';
import { isSessionQueue } from '../../core/queues/queue-settings.ts';
import {
  afterOccurrence,
  destinationWaitMs,
  dueOccurrence,
  isDamaged,
  type PastOccurrence,
  RETRY_MS,
  type Schedule,
  wakeMsOf,
} from '../../core/schedules/schedule.ts';
import type { ScheduleWake, ScheduleWrite, StoredSchedule } from '../../ports/schedules.ts';
import { corruptError, isCorrupt, StoreError } from '../../ports/store-error.ts';
import type { DueMessage } from '../../ports/timers.ts';
import { decodeRecord, encodeRecords, recordBytes } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { Components } from '../components.ts';
import { reachOf } from '../delayed/route-due.ts';
import { openExchange } from '../exchanges/exchanges.ts';
import { internalExchange } from '../exchanges/open-router.ts';
import { LogError, sessionOnly } from '../shared/log-error.ts';
import { withHeaders } from '../shared/record-headers.ts';
import { loadQueueStream, loadStream } from '../streams/load-stream.ts';

/** A pass takes a random part of those that it lists, so that few writes of concurrent runs conflict. */
const [LISTED_MAX, PASS_MAX] = [1_000, 100];

interface SchedulePass {
  readonly done: number;
  readonly failed?: number;
  readonly isBlocked?: boolean;
  readonly overdueMs: number;
  readonly nextDueMs?: number;
  /** The pass took only a part of the due schedules. */
  readonly isBehind?: true;
}

export async function runSchedules(components: Components, untilMs: number): Promise<SchedulePass> {
  const { schedules, clock, metrics, random } = components;
  const [first] = await schedules.wakes(untilMs, 1);
  if (first === undefined || first.wakeMs > clock.nowMs())
    return { done: 0, overdueMs: 0, ...(first && { nextDueMs: first.wakeMs }) };
  const beganMs = clock.nowMs();
  const due = await schedules.wakes(beganMs, LISTED_MAX);
  const start = Number.parseInt(random.hex128().slice(0, 4), 16) % due.length;
  const taken = due.length <= PASS_MAX ? due : [...due, ...due].slice(start, start + PASS_MAX);
  let failed = 0;
  await Promise.all(
    taken.map((wake) =>
      runOne(components, wake).catch((error: unknown) => {
        metrics.reportFailedSchedule({ schedule: wake.name, error });
        failed++;
      }),
    ),
  );
  const done = taken.length - failed;
  const nextDueMs = beganMs + Math.ceil(taken.length * schedules.gapMs);
  return {
    done,
    failed,
    isBlocked: failed > done,
    overdueMs: clock.nowMs() - first.wakeMs,
    nextDueMs,
    ...(taken.length < due.length && { isBehind: true }),
  };
}

async function runOne(components: Components, wake: ScheduleWake): Promise<void> {
  const stored = await components.schedules.load(wake.name);
  if (isDamaged(stored))
    components.metrics.reportFailedSchedule({ schedule: wake.name, error: damagedSchedule() });
  if (isDamaged(stored) || stored?.schedule.tag !== wake.tag)
    return await components.schedules.dropWake(wake);
  const { schedule: before } = stored;
  const plan =
    before.dueMs === undefined
      ? { after: undefined }
      : await planRun(components, stored, components.clock.nowMs());
  await saveSchedule(components, { name: wake.name, before, ...plan });
}

interface RunPlan {
  readonly after: Schedule | undefined;
  readonly ran?: PastOccurrence;
  readonly occurrence?: DueMessage | undefined;
}

const WAIT_REASONS = {
  destination_missing: 'the destination does not exist; create it, or set or delete the schedule',
  unroutable: 'the message matches no binding; add one, or set or delete the schedule',
} as const;

/** Damage postpones the occurrence, so that it does not stay ahead of other schedules. */
export async function planRun(
  components: Components,
  { schedule, message }: StoredSchedule,
  nowMs: number,
): Promise<RunPlan> {
  const due = dueOccurrence(schedule, nowMs);
  if (due === undefined) return { after: schedule };
  const ending = (outcome: PastOccurrence['outcome'], occurrence?: DueMessage): RunPlan => {
    const ran = { ...due, outcome, ranMs: nowMs };
    return { after: afterOccurrence(schedule, ran), ran, occurrence };
  };
  const undeliverable = (outcome: keyof typeof WAIT_REASONS, kept?: DueMessage): RunPlan => {
    if (!('at' in schedule.timing)) return ending(outcome, kept);
    const retryMs = nowMs + destinationWaitMs(due.dueMs, nowMs);
    return { after: { ...schedule, failure: { reason: WAIT_REASONS[outcome], retryMs } } };
  };
  try {
    if (message === undefined) throw lostMessage();
    const target = await findTarget(components, schedule.destination);
    if (target === undefined) return undeliverable('destination_missing');
    const record = withHeaders(decodeRecord(new VarintReader(message.record)), {
      'x-schedule': schedule.name,
      'x-scheduled-at': due.dueMs,
      'x-schedule-missed': due.missed,
    });
    const occurrence = {
      id: asOccurrence(components.delayedIds.mint(due.dueMs, nowMs)),
      target,
      heldMs: nowMs,
      bytes: recordBytes(record),
      record: encodeRecords([record]),
      jsonChecked: message.jsonChecked,
    };
    const reach = await reachOf(components, occurrence);
    if (reach === 'routed') return ending('published', occurrence);
    // The release puts a message without a route into the exchange's keeping queue (SPEC SC7).
    return undeliverable('unroutable', reach === 'unheard' ? undefined : occurrence);
  } catch (error) {
    if (error instanceof StoreError && !isCorrupt(error)) throw error;
    components.metrics.reportFailedSchedule({ schedule: schedule.name, error });
    const reason = isCorrupt(error)
      ? error.message.slice(0, 500)
      : 'see schedule_failed in the log';
    return { after: { ...schedule, failure: { reason, retryMs: nowMs + RETRY_MS } } };
  }
}

export function damagedSchedule(): StoreError {
  return corruptError('the stored schedule is damaged; set it again or delete it');
}

function lostMessage(): StoreError {
  return corruptError(
    'the message of the schedule is missing from the store or damaged; set the schedule again',
  );
}

/** Returns false after a concurrent change. */
export async function saveSchedule(
  { schedules, random, metrics, dueAlarm, scheduleAlarm }: Components,
  { after, ran, ...write }: RunPlan & Omit<ScheduleWrite, 'after'>,
): Promise<boolean> {
  const tag = random.hex128().slice(0, 16);
  if (!(await schedules.save({ ...write, after: after && { ...after, tag } }))) return false;
  scheduleAlarm.notice((after && wakeMsOf(after)) ?? Number.POSITIVE_INFINITY);
  if (ran === undefined) return true;
  metrics.occurrences.get(ran.outcome)?.add(1);
  metrics.occurrences.get('missed')?.add(ran.missed);
  if (write.occurrence) {
    metrics.heldMessages.add(1);
    dueAlarm.notice(ran.dueMs);
  } else {
    const reason = ran.outcome === 'unroutable' ? ran.outcome : 'target_deleted';
    metrics.reportDrop({ reason, count: 1, schedule: write.name });
  }
  return true;
}

/** Throws as a publish to the destination would. */
export async function loadTarget(
  components: Components,
  { kind, name }: DestinationName,
): Promise<DelayTarget> {
  if (kind === 'exchange') {
    const { exchangeId: id, settings } = await openExchange(components, name);
    if (settings.internal) throw internalExchange(name);
    return { kind, name, id };
  }
  const state = await (kind === 'queue' ? loadQueueStream : loadStream)(components, name);
  if (isSessionQueue(state.settings.queue)) throw sessionOnly('publish to');
  return { kind: 'stream', name, id: state.streamId };
}

export function findTarget(
  components: Components,
  destination: DestinationName,
): Promise<DelayTarget | undefined> {
  return loadTarget(components, destination).catch((error: unknown) => {
    if (error instanceof LogError && error.code !== 'unavailable') return undefined;
    throw error;
  });
}
