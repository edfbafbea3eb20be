/**
 * Keeps time in which nobody could use the service from deleting data (SPEC CL8-CL10). Each store has one record of its
 * downtime: stops, restores and forward steps of the clock. They all look alike: more time has passed since the record
 * was written than any process has been running.
 */
import { CLOCK_SKEW_MS, isAhead, isWaiting } from './clock-skew.ts';

export type Downtime = readonly [endMs: number, lengthMs: number];

/** Stored as JSON under these field names. Its times are by the table's clock, if a process's own differs from that. */
export interface UptimeRecord {
  /** When the service was last known to run. */
  readonly seenMs: number;
  /** Oldest first, without overlap. */
  readonly downtimes: readonly Downtime[];
  /** When a running process saw the clock step forward, while `max_age` waits for that. */
  readonly steppedMs?: number | undefined;
}

/** The record as one process sees it now. */
export interface Uptime extends UptimeRecord {
  /** How far the table's clock is ahead of this process's. 0 within a minute, and in a folder. */
  readonly skewMs: number;
  /** Maintenance has not run for a while. */
  readonly isStopped: boolean;
  /** The length of the downtime that the stored record lacks. */
  readonly foundMs: number;
}

export interface ClockReading {
  readonly nowMs: number;
  readonly elapsedMs: number;
}

export interface Observation {
  /** When this process last advanced the record, or started. */
  readonly last: ClockReading;
  readonly now: ClockReading;
  /** The time by the table's clock. 0 if there is none. */
  readonly tableMs: number;
  /** A longer time since `last` is a stop, even for a process that outlived it. 0 for a function. */
  readonly pauseMsMax: number;
  /** Shorter stops go unnoticed. */
  readonly stopMsMin: number;
}

/** How often a server advances the record. */
export const RECORD_EVERY_MS = 30_000;
/** A server that has missed two of these was suspended, or cut off from its table. */
export const SERVER_PAUSE_MS_MAX = 3 * RECORD_EVERY_MS;

const AGE_WAIT_MS = 15 * 60_000;
const STOPPED_RECHECK_MS = 60_000;
/** Keeps the record within one write unit. */
const DOWNTIMES_MAX = 32;

/** Without a stored record, nothing is known of the past, so all of it is downtime. */
export function observeUptime(stored: UptimeRecord | undefined, observation: Observation): Uptime {
  const { now, pauseMsMax, stopMsMin } = observation;
  const { ranMs, stepMs, skewMs } = measure(observation);
  const seenMs = now.nowMs + skewMs;

  let downtimes = before(stored?.downtimes ?? [], seenMs);
  const missedMs = seenMs - ranMs - (stored?.seenMs ?? 0);
  const wasDown = missedMs > stopMsMin;
  // The time of a step is unknown. The latest possible one protects every use.
  const sinceStepMs = stepMs > stopMsMin ? 0 : ranMs;
  if (wasDown) downtimes = withDowntime(downtimes, seenMs - sinceStepMs, missedMs);
  // A process that is behind dates every use too early, as if its clock had been corrected just now.
  if (skewMs > 0) {
    const steadyMs = Math.abs(stepMs) > stopMsMin ? 0 : ranMs;
    downtimes = withDowntime(before(downtimes, now.nowMs - steadyMs), seenMs, skewMs);
  }
  return {
    seenMs,
    downtimes,
    steppedMs: latestStepMs(stored?.steppedMs, stepMs, seenMs),
    skewMs,
    isStopped: wasDown && pauseMsMax === 0,
    foundMs: wasDown && stored ? missedMs : 0,
  };
}

function measure({
  last,
  now,
  tableMs,
  pauseMsMax,
}: Observation): Record<'ranMs' | 'stepMs' | 'skewMs', number> {
  const passedMs = Math.round(now.elapsedMs - last.elapsedMs);
  const differs = tableMs > 0 && Math.abs(tableMs - now.nowMs) > CLOCK_SKEW_MS;
  return {
    ranMs: passedMs <= pauseMsMax ? passedMs : 0,
    // The elapsed clock of a function may stand still while it is frozen.
    stepMs: pauseMsMax === 0 ? 0 : now.nowMs - last.nowMs - passedMs,
    skewMs: differs ? tableMs - now.nowMs : 0,
  };
}

/** When a period of disuse is over, by this process's clock. It is never before `sinceMs + periodMs`. */
export function endOfDisuse(uptime: Uptime, sinceMs: number, periodMs: number): number {
  const { downtimes, seenMs, skewMs, isStopped } = uptime;
  let downMs = 0;
  for (const [endMs, lengthMs] of downtimes)
    downMs += Math.min(Math.max(endMs - sinceMs, 0), lengthMs);
  const endMs = sinceMs + periodMs + Math.max(downMs - skewMs, 0);
  return isStopped ? Math.max(endMs, seenMs - skewMs + STOPPED_RECHECK_MS) : endMs;
}

/** Whether `max_age` must wait, because this process's clock may be wrongly ahead. */
export function isAgeInDoubt({ skewMs, steppedMs }: Uptime, nowMs: number): boolean {
  return skewMs < 0 || isAfterStep(steppedMs, nowMs + skewMs);
}

/** The wait goes on after a step back, which may have undone only the last of several steps. */
function latestStepMs(
  storedMs: number | undefined,
  stepMs: number,
  seenMs: number,
): number | undefined {
  if (stepMs > CLOCK_SKEW_MS) return seenMs;
  if (storedMs === undefined) return undefined;
  const steppedMs = isAhead(storedMs, seenMs) ? Math.min(storedMs + stepMs, seenMs) : storedMs;
  return isAfterStep(steppedMs, seenMs) ? steppedMs : undefined;
}

function isAfterStep(steppedMs: number | undefined, timeMs: number): boolean {
  return steppedMs !== undefined && isWaiting(steppedMs + AGE_WAIT_MS, timeMs, AGE_WAIT_MS);
}

/** A clock that was set back passes the later times again, and that pass decides what they count as. */
function before(downtimes: readonly Downtime[], timeMs: number): readonly Downtime[] {
  if (downtimes.every(([endMs]) => endMs <= timeMs)) return downtimes;
  return downtimes
    .map(([endMs, lengthMs]): Downtime => {
      const cutMs = Math.max(endMs - timeMs, 0);
      return [endMs - cutMs, lengthMs - cutMs];
    })
    .filter(([, lengthMs]) => lengthMs > 0);
}

function withDowntime(
  downtimes: readonly Downtime[],
  endMs: number,
  lengthMs: number,
): readonly Downtime[] {
  const all: Downtime[] = [...before(downtimes, endMs - lengthMs), [endMs, lengthMs]];
  return all.length > DOWNTIMES_MAX ? withOneMerged(all) : all;
}

/**
 * Moves one downtime forward until it joins the next. That keeps their sum, and can only prolong a period that began
 * between them. It picks the one for which that prolongation is the smallest share of such a period.
 */
function withOneMerged(downtimes: readonly Downtime[]): readonly Downtime[] {
  let downMs = 0;
  const uptimeAtEnds = downtimes.map(([endMs, lengthMs]) => {
    downMs += lengthMs;
    return endMs - downMs;
  });
  const uptimeAt = (index: number): number => uptimeAtEnds[index] ?? 0;
  const totalMs = uptimeAt(downtimes.length - 1);
  const shares = downtimes.slice(1).map((_, index) => {
    const joinedMs = uptimeAt(index + 1) - uptimeAt(index - 1);
    return joinedMs / (totalMs - uptimeAt(index - 1) + 1);
  });
  const moved = shares.indexOf(Math.min(...shares));
  const movedMs = downtimes[moved]?.[1] ?? 0;
  return downtimes.flatMap(([endMs, lengthMs], index): Downtime[] =>
    index === moved ? [] : [[endMs, index === moved + 1 ? lengthMs + movedMs : lengthMs]],
  );
}
