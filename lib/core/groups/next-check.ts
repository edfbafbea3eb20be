/** When a group or queue next needs the schedule (PROTOCOL R14). Infinity means never. */

import type { GroupSettings } from './group.ts';
import type { Claim } from './group-state.ts';
import type { GroupView } from './group-view.ts';

/** The delay before the schedule takes over unfinished dead letters, and between attempts to reclaim storage. */
export const FOLLOW_UP_MS = 5_000;

/**
 * The longest time until a claim is checked. It bounds how long a long lease postpones the follow-up of its
 * settlements.
 */
const CLAIM_CHECK_MS = 30_000;

/**
 * How far ahead a check can be scheduled, since schedule keys have 48 bits. A later deadline is scheduled again after a
 * year.
 */
const AHEAD_MS_MAX = 365 * 86_400_000;

type Scheduled = Pick<GroupView, 'settings' | 'state' | 'nowMs'>;

/** Whether dead rows are forwarded. Such a group has a check scheduled while it has a claim. */
export function hasOutbox({ queue, deadLetter }: GroupSettings): boolean {
  return queue !== undefined || deadLetter !== undefined;
}

export function claimCheckMs(
  { settings, nowMs }: Scheduled,
  { isSingle, deadlineMs }: Claim,
): number {
  // A group's expired batch stays open until a member takes it over, and can still be settled.
  if (!settings.queue && !isSingle && deadlineMs <= nowMs)
    return settings.deadLetter ? nowMs + CLAIM_CHECK_MS : Number.POSITIVE_INFINITY;
  if (hasOutbox(settings)) return Math.min(deadlineMs, nowMs + CLAIM_CHECK_MS);
  return isSingle ? deadlineMs : Number.POSITIVE_INFINITY;
}

export function nextCheckMs(view: Scheduled): number {
  const claims = [...view.state.claims.values()].map((claim) => claimCheckMs(view, claim));
  return Math.min(...claims, nextTimerMs(view.state));
}

/** The next check that does not depend on a claim. */
export function nextTimerMs({ lanes = [], queue }: Scheduled['state']): number {
  return Math.min(
    ...lanes.map(({ reviewMs }) => reviewMs),
    ...(queue?.expiries ?? []).map(({ dueMs }) => dueMs),
  );
}

/** The time to store for a check that is due at `dueMs`, or null for no check. */
export function scheduleTime(dueMs: number, nowMs: number): number | null {
  return Number.isFinite(dueMs) ? Math.min(dueMs, nowMs + AHEAD_MS_MAX) : null;
}

/**
 * The longest wait before a failed check is repeated. It is under a minute, so that each period of an alarm has a
 * report.
 */
const RETRY_MS_MAX = 30_000;

/**
 * When to repeat a failed check that was first due at `sinceMs`: 1, 2, 4, 8, 16 and 30 s later, and then every 30 s.
 * The times are fixed, so that several schedule items of one group become one.
 */
export function retryTime(sinceMs: number, nowMs: number): number {
  const lateMs = nowMs - sinceMs;
  const earlyMs = [1_000, 2_000, 4_000, 8_000, 16_000].find((ms) => ms > lateMs);
  return earlyMs ? sinceMs + earlyMs : nextRepeatMs(sinceMs, RETRY_MS_MAX, nowMs);
}

/** The first time after now that is a whole number of intervals from `sinceMs`. */
export function nextRepeatMs(sinceMs: number, everyMs: number, nowMs: number): number {
  return sinceMs + (Math.floor((nowMs - sinceMs) / everyMs) + 1) * everyMs;
}
