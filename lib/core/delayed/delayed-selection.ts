/** Selects delayed messages by their target, due time and time of acceptance (SPEC L21). */
import { delayedIdAfter } from './delayed-id.ts';
import type { DelayTarget } from './delayed-message.ts';

/** Includes `fromMs` and excludes `untilMs`. */
export interface TimeRange {
  readonly fromMs?: number | undefined;
  readonly untilMs?: number | undefined;
}

/** Exclusive bounds, each an id or a prefix of one. */
export interface IdRange {
  readonly after?: string | undefined;
  readonly before?: string | undefined;
}

export interface DelayedSelection extends IdRange {
  /** Defaults to all targets. */
  readonly targets?: readonly DelayTarget[] | undefined;
  readonly accepted: TimeRange;
}

export function includesTime({ fromMs, untilMs }: TimeRange, ms: number): boolean {
  return (fromMs === undefined || ms >= fromMs) && (untilMs === undefined || ms < untilMs);
}

export function isUnbounded({ fromMs, untilMs }: TimeRange): boolean {
  return fromMs === undefined && untilMs === undefined;
}

/** Narrows a range of ids to those that are due in a range of time. */
export function dueWithin({ fromMs, untilMs }: TimeRange, { after, before }: IdRange): IdRange {
  const sorted = (bound: string | undefined, ms: number | undefined): readonly string[] =>
    [bound ?? [], ms === undefined ? [] : delayedIdAfter(Math.max(ms, 0) - 1)].flat().sort();
  return { after: sorted(after, fromMs).at(-1), before: sorted(before, untilMs)[0] };
}
