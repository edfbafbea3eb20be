/**
 * Decides when `delete_after` deletes a stream (SPEC T21-T23). A publisher's clock can be behind, so the time does not
 * count from a message's timestamp, but from when maintenance first saw the stream in its present state.
 */
import { isAhead } from '../clock-skew.ts';
import type { GroupSettings } from '../groups/group.ts';
import { endOfDisuse, type Uptime } from '../uptime.ts';
import { isHiddenStream } from './ids.ts';
import type { RetentionHolder } from './retention.ts';
import { effectiveSettings, type StreamSettings } from './settings.ts';
import type { StreamState } from './stream-state.ts';

export const EXPIRY_OBSTACLES = ['group', 'binding', 'delayed_messages', 'kept_messages'] as const;

export interface ExpiryObstacle {
  readonly kind: (typeof EXPIRY_OBSTACLES)[number];
  readonly group?: string;
}

/** The result of the last check. Stored as JSON under these field names. */
export interface Countdown extends Pick<StreamState, 'next' | 'revision'> {
  /** The time of the last restore, which may have been made to get this stream back. */
  readonly restoredMs: number | undefined;
  /** The stream has had these three values since then. */
  readonly sinceMs: number;
  /** The time of the next check. */
  readonly checkMs: number;
  /** It has started again after a late check, which happens only once. */
  readonly isRepeated?: true;
  readonly obstacle?: ExpiryObstacle;
}

export interface ExpiryCheck {
  readonly state: StreamState;
  readonly afterMs: number;
  readonly nowMs: number;
  readonly uptime: Uptime;
  /** On a table, a check is also late if downtime delayed it. */
  readonly isOnTable: boolean;
}

const STEPS_MS = [3_600_000, 600_000, 60_000, 10_000, 1_000];
const STEP_MS_MIN = 50;
/** The start and the end are each rounded up to a step, which adds at most a tenth. */
const STEPS_MIN = 20;
/** A check that is later than this suggests a stop or a step of the clock, and not a backlog of maintenance. */
const LATE_MS_MIN = 600_000;

/** Undefined if the stream never expires. Queues and partitions cannot get the setting. */
export function deleteAfterMs(name: string, settings: StreamSettings): number | undefined {
  const afterMs = effectiveSettings(settings).delete_after;
  return afterMs === null || isHiddenStream(name) ? undefined : afterMs;
}

/** The end of the step that contains the time. Publishes of one step share a check, and streams are checked together. */
export function nextCheckMs(timeMs: number, afterMs: number): number {
  const stepMs = STEPS_MS.find((ms) => ms * STEPS_MIN <= afterMs) ?? STEP_MS_MIN;
  return (Math.floor(timeMs / stepMs) + 1) * stepMs;
}

export function isCurrent({ next, revision, restoredMs }: Countdown, state: StreamState): boolean {
  return next === state.next && revision === state.revision && restoredMs === restoredMsOf(state);
}

function restoredMsOf({ restores }: StreamState): number | undefined {
  return restores?.at(-1)?.at;
}

/** If `isOver`, the stream is deleted unless it has an obstacle. `nowMs` must be read after `state`. */
export function advanceCountdown(
  stored: Countdown | undefined,
  { state, afterMs, nowMs, uptime, isOnTable }: ExpiryCheck,
): { readonly countdown: Countdown; readonly isOver: boolean } {
  const waitFrom = (sinceMs: number, more?: Partial<Countdown>) => {
    const checkMs = nextCheckMs(sinceMs + afterMs, afterMs);
    const seen = { next: state.next, revision: state.revision, restoredMs: restoredMsOf(state) };
    const countdown = { ...seen, ...more, sinceMs, checkMs };
    return { countdown, isOver: false };
  };
  const startMs = Math.max(nowMs, state.timeMs, nowMs + uptime.skewMs);
  if (stored === undefined) return waitFrom(startMs);
  if (!isCurrent(stored, state)) {
    // This clock is behind too. The outdated countdown stays, so that a later check starts the new one.
    if (isAhead(stored.sinceMs, nowMs))
      return { countdown: { ...stored, checkMs: stored.sinceMs }, isOver: false };
    return waitFrom(startMs);
  }
  if (nowMs < stored.sinceMs + afterMs) return waitFrom(stored.sinceMs, stored);
  const endMs = endOfDisuse(uptime, stored.sinceMs, afterMs);
  const lateMs = nowMs + Math.min(uptime.skewMs, 0) - (isOnTable ? stored.checkMs : endMs);
  const isLate = lateMs > LATE_MS_MIN + afterMs / STEPS_MIN;
  if (isLate && !stored.isRepeated && !stored.obstacle)
    return waitFrom(startMs, { isRepeated: true });
  if (nowMs < endMs)
    return { countdown: { ...stored, checkMs: nextCheckMs(endMs, afterMs) }, isOver: false };
  return { countdown: stored, isOver: true };
}

/** Nothing signals the end of an obstacle. Checks become rarer as it lasts, down to one an hour. */
export function postponed(
  countdown: Countdown,
  obstacle: ExpiryObstacle,
  nowMs: number,
): Countdown {
  return { ...countdown, obstacle, checkMs: nextCheckMs(nowMs, nowMs - countdown.sinceMs) };
}

/** Settings under which a group also holds all its dead messages. */
export function holdingEverything(settings: GroupSettings): GroupSettings {
  return { ...settings, onFailure: 'hold' };
}

/** Takes holders that were found with {@link holdingEverything}. Inactive groups count too. */
export function groupObstacle(
  holders: readonly RetentionHolder[],
  { next }: StreamState,
): ExpiryObstacle | undefined {
  const holder = holders.find(({ committed }) => committed < next);
  return holder && { kind: 'group', group: holder.group };
}

/** Takes the stream's keeping queues. A queue frees its messages shortly after they are finished. */
export function keptObstacle(queues: readonly StreamState[]): ExpiryObstacle | undefined {
  return queues.some(({ first, next }) => first < next) ? { kind: 'kept_messages' } : undefined;
}
