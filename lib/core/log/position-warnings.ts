/** Warnings about a position that a reader or group could not take as it was written (SPEC IN6, O19). */
import { isAhead } from '../clock-skew.ts';
import { plural } from '../plural.ts';
import { EARLIEST_INTEGER_MS } from '../values/instant.ts';
import type { Misreading, Warning } from '../warnings/warning.ts';
import type { Offset } from './ids.ts';
import type { Gap, Position, Start, TimeOutside } from './position.ts';
import type { StreamState } from './stream-state.ts';

/** Where a seek or a creation put a group in one stream or partition. */
export interface Placement extends Start {
  /** A redeclaration moves nothing, and has a placement only if its start is past the end. */
  readonly cause: 'seek' | 'creation' | 'redeclaration';
  readonly stream: string;
  readonly position: Position;
  /** A seek to this offset delivers all that the group skipped. For a new group, the first retained offset. */
  readonly previous: Offset;
  /** The failed and waiting messages that a seek finished because they would block the group (SPEC S26). */
  readonly blockers?: number;
}

const YEAR_10000_MS = 253_402_300_800_000;
const TIME_FORMS = 'ts: with milliseconds or RFC 3339';

export function farFuture(field: string, ms: number): Misreading | undefined {
  if (ms < YEAR_10000_MS) return undefined;
  const message = `${field} ${ms} is after the year 9999; times are milliseconds since 1970, not microseconds`;
  return { field, message };
}

/** No reader is this far ahead of its stream, but a time in seconds or any smaller unit is. */
const PAST_END_MAX = 1_000_000_000;

/** `next` is the end of the stream or queue (SPEC O26). */
export function isTimeAsOffset(offset: number, next: number): boolean {
  return offset - next >= PAST_END_MAX;
}

/** Such a position would skip every message (SPEC O26). `next` is the end of the stream. */
export function misreadPosition(
  field: string,
  position: Position,
  next: number,
): Misreading | undefined {
  if (position.kind === 'time') return farFuture(field, position.ms);
  if (position.kind !== 'offset' || !isTimeAsOffset(position.offset, next)) return undefined;
  const { offset } = position;
  const isMs = offset >= EARLIEST_INTEGER_MS && offset < YEAR_10000_MS;
  return {
    field,
    message: `${field} ${offset} is an offset far past the end of the stream; for a time, use ${isMs ? `ts:${offset}` : TIME_FORMS}, and for the end, use next`,
  };
}

/** `found` is the offset of the time. The times of deleted messages are unknown, except that none is after the newest. */
export function classifyTime(
  { first, timeMs: newestMs }: StreamState,
  { timeMs, found }: { readonly timeMs: number; readonly found: Offset },
  nowMs: number,
): TimeOutside | undefined {
  if (timeMs > newestMs) return isAhead(timeMs, nowMs) ? 'future' : undefined;
  return first > 0 && found <= first ? 'trimmed' : undefined;
}

/** For an offset past the end, or a time outside the stream. */
export function outsideWarning(
  field: string,
  position: Position,
  { clamped, timeOutside }: Pick<Start, 'clamped' | 'timeOutside'>,
): Warning | undefined {
  if (position.kind === 'offset' && clamped) return pastTailWarning(field, position.offset);
  if (timeOutside === 'trimmed') {
    const message = `${field} is a time before the retained history, so messages since then may have been deleted; if the retained ones are enough, use first`;
    return { code: 'time_trimmed', field, message };
  }
  if (position.kind !== 'time' || timeOutside !== 'future') return undefined;
  const message = `${field} is a time in the future, so the end of the stream was used; check its date and time zone`;
  return { code: 'time_in_future', field, message };
}

function pastTailWarning(field: string, requested: number): Warning {
  return {
    code: 'offset_past_tail',
    field,
    message: `${field} ${requested} was read as an offset past the end of the stream, so the end was used; for a time, use ${TIME_FORMS}`,
  };
}

/** `gaps` has one entry for each stream or partition that lacks the offset. */
export function trimmedWarning(field: string, gaps: readonly Gap[]): Warning | undefined {
  const [gap] = gaps;
  if (gap === undefined) return undefined;
  const missing = gaps.reduce((sum, one) => sum + one.missing, 0);
  const used =
    gaps.length > 1
      ? `the oldest offset of ${gaps.length} partitions`
      : `offset ${gap.firstAvailable}`;
  return {
    code: 'offset_trimmed',
    field,
    message: `${field} ${gap.requested} is no longer retained, so ${used} was used, which leaves out ${plural(missing, 'message')}; if the retained ones are enough, use first`,
  };
}

/** `placements` has the group's stream, or its partitions. */
export function placementWarnings(field: string, placements: readonly Placement[]): Warning[] {
  const gaps = placements.flatMap(({ gap }) => gap ?? []);
  const advice = undoText(placements) + retryText(placements);
  return [
    placements.map((one) => outsideWarning(field, one.position, one)).find(Boolean),
    trimmedWarning(field, gaps),
    blockersWarning(field, placements),
  ]
    .filter((warning) => warning !== undefined)
    .map((warning) => ({ ...warning, message: warning.message + advice }));
}

function blockersWarning(field: string, placements: readonly Placement[]): Warning | undefined {
  const count = placements.reduce((sum, { blockers = 0 }) => sum + blockers, 0);
  if (count === 0) return undefined;
  const message = `the seek discarded ${plural(count, 'message')} that had failed or waited before the new position, so later ones now run without them`;
  return { code: 'failed_messages_skipped', field, message };
}

export function isPastEnd({
  clamped,
  timeOutside,
}: Pick<Start, 'clamped' | 'timeOutside'>): boolean {
  return clamped === true || timeOutside === 'future';
}

/** After a lost response, the retry sees only where the first attempt left the group. */
function retryText(placements: readonly Placement[]): string {
  const cause = placements.find(isPastEnd)?.cause;
  if (cause === 'seek')
    return ". If this seek was a retry, group_moved in the server's log has the earlier offset; without it, seek to first or to a time";
  return cause === 'redeclaration'
    ? '. The group already existed and did not move; if it was created with this start, seek to first for the messages that it skipped'
    : '';
}

function undoText(placements: readonly Placement[]): string {
  const moved = placements.filter(({ offset, previous }) => offset !== previous);
  if (moved.length === 0) return '';
  const isPartitioned = placements.length > 1;
  const scope = isPartitioned ? '. The position applies to each partition' : '';
  const targets = moved
    .map(({ stream, previous }) =>
      isPartitioned ? `to ${previous} on stream ${JSON.stringify(stream)}` : `to ${previous}`,
    )
    .join(', ');
  const skipped = moved.reduce(
    (sum, { offset, previous }) => sum + Math.max(offset - previous, 0),
    0,
  );
  return skipped === 0
    ? `${scope}. To undo the move, seek ${targets}`
    : `${scope}. The group skips ${plural(skipped, 'message')}, which retention can now delete; to undo that, seek ${targets}`;
}
