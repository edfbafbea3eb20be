/** The state of a schedule, and how a declaration or an occurrence changes it (SPEC SC2, SC3). */

import { CLOCK_SKEW_MS, isAhead } from '../clock-skew.ts';
import type { DestinationName } from '../exchanges/binding.ts';
import { compareFields } from '../values/field-table.ts';
import { cronDays, DAY_MS } from './cron.ts';

export type Timing =
  | { readonly at: number }
  | { readonly every: number }
  | { readonly cron: string; readonly timezone: string };

export interface ScheduleSettings {
  readonly destination: DestinationName;
  readonly timing: Timing;
  readonly paused: boolean;
}

export interface ScheduledMessage {
  readonly record: Uint8Array;
  readonly jsonChecked: boolean;
}

export interface TimingWarning {
  readonly code: 'timing_ambiguous' | 'duration_in_milliseconds';
  readonly field: 'cron' | 'every';
  /** Follows the path of the field. */
  readonly reason: string;
}

export interface ScheduleDeclaration extends Omit<ScheduleSettings, 'paused'> {
  readonly paused: boolean | undefined;
  readonly warning?: TimingWarning | undefined;
  readonly message: ScheduledMessage;
}

/** A deployment or a restart must not resume what an operator has paused. */
export function withStoredPause(
  declaration: ScheduleDeclaration,
  stored: ScheduleSettings | undefined,
): ScheduleDeclaration & ScheduleSettings {
  return { ...declaration, paused: declaration.paused ?? stored?.paused ?? false };
}

export const OUTCOMES = ['published', 'unroutable', 'destination_missing', 'expired'] as const;

export interface Occurrence {
  readonly dueMs: number;
  /** The earlier occurrences that this one stands for. */
  readonly missed: number;
}

export interface PastOccurrence extends Occurrence {
  readonly outcome: (typeof OUTCOMES)[number];
  readonly ranMs: number;
}

/** Stored as JSON. */
export interface Schedule extends ScheduleSettings {
  readonly name: string;
  /** The first occurrence that has not run. A pause keeps it, for the phase of an interval. */
  readonly dueMs?: number | undefined;
  readonly last?: PastOccurrence | undefined;
  /** The total of all occurrences. */
  readonly missed: number;
  readonly failure?: { readonly reason: string; readonly retryMs: number } | undefined;
}

/** The identity of a schedule whose stored state cannot be decoded (SPEC FD6). */
export interface DamagedSchedule {
  readonly name: string;
  readonly tag: string | undefined;
  readonly isDamaged: true;
}

export function isDamaged(schedule: object | undefined): schedule is DamagedSchedule {
  return schedule !== undefined && 'isDamaged' in schedule;
}

/** The wait after a failed occurrence. */
export const RETRY_MS = 60_000;

const WAIT_MS_MIN = 1_000;

/** A schedule that runs once and has no destination is tried again after as long as it is late. */
export function destinationWaitMs(dueMs: number, nowMs: number): number {
  return Math.min(Math.max(nowMs - dueMs, WAIT_MS_MIN), DAY_MS);
}

/** Also the age at which a time no longer counts, so a repeated declaration cannot publish again after the removal. */
const KEEP_MS = DAY_MS;

export function isExpired(timing: Timing, nowMs: number): boolean {
  return 'at' in timing && nowMs - timing.at > KEEP_MS;
}

/** When the schedule next needs work: an occurrence, a retry or its removal. */
export function wakeMsOf({ dueMs, last, paused, failure }: Schedule): number | undefined {
  // The margin covers the difference between two instances' clocks.
  if (dueMs === undefined) return last && Math.max(last.ranMs, last.dueMs + 60_000) + KEEP_MS;
  return paused ? undefined : (failure?.retryMs ?? dueMs);
}

/** `phaseMs` is any occurrence of an interval. */
function* timesAfter(
  timing: Timing,
  afterMs: number,
  phaseMs = afterMs,
): Generator<number, undefined> {
  if ('every' in timing)
    for (let count = Math.floor((afterMs - phaseMs) / timing.every) + 1; ; count++)
      yield phaseMs + count * timing.every;
  if (!('cron' in timing)) return;
  let previousMs = afterMs;
  for (const { baseMs, times } of cronDays(timing.cron, timing.timezone, afterMs))
    for (const time of times) {
      if (baseMs + time <= previousMs) continue;
      previousMs = baseMs + time;
      yield previousMs;
    }
}

export function comingTimes({ timing, dueMs, paused }: Schedule, count: number): number[] {
  return dueMs === undefined || paused ? [] : [dueMs, ...timesAfter(timing, dueMs).take(count - 1)];
}

/** The latest occurrence that is due. */
export function dueOccurrence(
  { timing, dueMs, paused }: Schedule,
  nowMs: number,
): Occurrence | undefined {
  if (dueMs === undefined || dueMs > nowMs || paused) return undefined;
  if ('at' in timing) return { dueMs, missed: 0 };
  if ('every' in timing) {
    const missed = Math.floor((nowMs - dueMs) / timing.every);
    return { dueMs: dueMs + missed * timing.every, missed };
  }
  let latest = { dueMs, missed: 0 };
  for (const { baseMs, times } of cronDays(timing.cron, timing.timezone, dueMs)) {
    const first = times.findIndex((time) => baseMs + time > latest.dueMs);
    const last = times.findLastIndex((time) => baseMs + time <= nowMs);
    if (first >= 0 && last >= first)
      latest = { dueMs: baseMs + (times[last] ?? 0), missed: latest.missed + last - first + 1 };
    if (last < times.length - 1) break;
  }
  return latest;
}

export function afterOccurrence(schedule: Schedule, last: PastOccurrence): Schedule {
  const dueMs = timesAfter(schedule.timing, last.dueMs).next().value;
  return { ...schedule, dueMs, last, missed: schedule.missed + last.missed, failure: undefined };
}

/** The first occurrence of a recurring schedule that starts or resumes. */
function restartedMs({ timing, last, dueMs }: Schedule, nowMs: number): number | undefined {
  const lastMs = last?.dueMs ?? 0;
  // The instance that ran the last occurrence may have a slightly later clock.
  const times = isAhead(lastMs, nowMs)
    ? timesAfter(timing, nowMs)
    : timesAfter(timing, Math.max(nowMs, lastMs), dueMs);
  return times.next().value;
}

/** Covers a clock that was wrong by an hour of daylight saving time. */
const CRON_WAIT_MS_MAX = 90 * 60_000;

/** Whether a cron schedule has already run the coming times, before a step back of the clock (SPEC CL2). */
export function awaitsClock({ timing, last, dueMs = 0, paused }: Schedule, nowMs: number): boolean {
  if (!('cron' in timing) || paused || last === undefined || dueMs <= last.dueMs) return false;
  return isAhead(last.dueMs, nowMs) && last.dueMs <= nowMs + CRON_WAIT_MS_MAX;
}

/** Undefined unless the schedule's next work is later than a correct clock could have set it (SPEC CL2). */
export function correctedSchedule(schedule: Schedule, nowMs: number): Schedule | undefined {
  const { timing, dueMs, paused, failure } = schedule;
  if (dueMs === undefined || paused) return undefined;
  if (isAhead(dueMs, nowMs) && !awaitsClock(schedule, nowMs)) {
    const [latestMs = dueMs] = timesAfter(timing, nowMs + CLOCK_SKEW_MS);
    if (dueMs > latestMs)
      return {
        ...schedule,
        dueMs: restartedMs({ ...schedule, dueMs: undefined }, nowMs),
        failure: undefined,
      };
  }
  const waitMs = Math.max(RETRY_MS, 'at' in timing ? destinationWaitMs(dueMs, nowMs) : 0);
  return failure && isAhead(failure.retryMs, nowMs, waitMs)
    ? { ...schedule, failure: undefined }
    : undefined;
}

/** Unchanged timing keeps its place, so a new message or destination neither repeats nor shifts an occurrence. */
export function declared(
  before: Schedule | undefined,
  { name, destination, timing, paused }: ScheduleSettings & { readonly name: string },
  nowMs: number,
): Schedule {
  const { last, missed = 0 } = before ?? {};
  const schedule = { name, destination, timing, paused, last, missed };
  const same = before && compareFields(timing, before.timing) === undefined ? before : undefined;
  if (same && (!same.paused || paused)) return { ...schedule, dueMs: same.dueMs };
  if (!('at' in timing)) {
    return { ...schedule, dueMs: restartedMs({ ...schedule, dueMs: same?.dueMs }, nowMs) };
  }
  if (timing.at === last?.dueMs) return schedule;
  if (!isExpired(timing, nowMs)) return { ...schedule, dueMs: timing.at };
  return { ...schedule, last: { dueMs: timing.at, missed: 0, outcome: 'expired', ranMs: nowMs } };
}
