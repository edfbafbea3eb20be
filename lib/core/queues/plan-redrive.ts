/** Chooses the waiting messages that one step of a redrive examines (SPEC DL11). */

import { type DeliveryRow, rowOffset } from '../groups/delivery-row.ts';
import { type GroupView, unscannedRuns } from '../groups/group-view.ts';
import {
  belowOffset,
  common,
  endOfRuns,
  firstOf,
  fromOffset,
  type OffsetRuns,
  runOf,
  unionOf,
} from '../groups/offset-runs.ts';
import { leadingRuns, waitingByOffset } from './queue-order.ts';

/** Why a redrive leaves a selected message in its queue. */
export const SKIP_REASONS = {
  not_dead_letter: 'the message has no x-death header',
  died_here: 'the message died in this queue',
  died_in_session: 'the message died in an MQTT session',
  died_in_group: 'the message died in a group, and groups were not included',
  origin_unverified:
    'x-death names a queue that the publisher of the message could neither read nor write',
  destination_gone: 'the queue or group no longer exists',
  destination_full: 'the queue is full',
  exceeds_limits: 'the message alone exceeds the limits of the queue',
  original_unknown:
    'x-death has no offset, because the message was republished or died before 0.3.0',
  original_gone: 'the stream no longer has the original',
  original_differs: 'the stream has a different message at that offset',
  already_in_group: 'the original is already waiting, in flight or dead in the group',
} as const;
export type SkipReason = keyof typeof SKIP_REASONS;

/** The progress of a redrive. The caller holds it, so an abandoned redrive leaves no state. */
export interface RedriveCursor {
  /** No row that starts below this offset has a message from `from` on. */
  readonly rowsFrom: number;
  readonly from: number;
  /** The tail when the redrive began, so that a message that dies again is not redriven twice. */
  readonly end: number;
}

export function formatCursor({ rowsFrom, from, end }: RedriveCursor): string {
  return `${rowsFrom}-${from}-${end}`;
}

export const CURSOR_PATTERN = /^[0-9]{1,15}-[0-9]{1,15}-[0-9]{1,15}$/;

/** `text` matches {@link CURSOR_PATTERN}. */
export function parseCursor(text: string): RedriveCursor {
  const [rowsFrom = 0, from = 0, end = 0] = text.split('-').map(Number);
  return { rowsFrom, from, end };
}

export interface RedriveWindow {
  readonly cursor: RedriveCursor;
  /** `parked` has every parked row with a message from the cursor up to this offset, and the next row after them. */
  readonly until: number;
  readonly parked: readonly DeliveryRow[];
  /** The requested offsets. Undefined for all. */
  readonly selected: OffsetRuns | undefined;
}

/** The window's first waiting messages by offset, as many as one write can remove. */
export function redriveCandidates(
  view: GroupView,
  { cursor, until, parked, selected }: RedriveWindow,
): OffsetRuns {
  const range = runOf(cursor.from, until);
  const wanted = selected ? common(selected, range) : range;
  return unionOf(leadingRuns(waitingByOffset(view, parked, wanted), until - cursor.from));
}

/** The cursor after `examined`, which is a prefix of the window's candidates. Skips offsets that hold nothing to examine. */
export function cursorAfter(
  view: GroupView,
  { cursor: { end }, until, parked, selected }: RedriveWindow,
  examined: OffsetRuns,
): RedriveCursor {
  const passed = examined.length > 0 ? endOfRuns(examined) : until;
  const next = (runs: OffsetRuns, at: number) =>
    firstOf(belowOffset(fromOffset(runs, at), end)) ?? end;
  const rows = [...view.rows, ...parked].filter(({ runs }) => endOfRuns(runs) > passed);
  const fresh = unscannedRuns(view);
  const stored = Math.min(next(fresh, passed), ...rows.map(({ runs }) => next(runs, passed)));
  const from = selected ? next(selected, stored) : stored;
  // Skipped fresh messages can later join a row, which then starts below the cursor.
  const rowsFrom = Math.min(stored, firstOf(fresh) ?? stored, ...rows.map(rowOffset));
  return { rowsFrom, from, end };
}
