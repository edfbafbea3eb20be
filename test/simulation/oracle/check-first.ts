/** Checks that the first retained offset advances only through a trim or retention (SPEC T1 to T5, R6). */

import type { StreamId } from '../../../lib/core/log/ids.ts';
import { planRetention } from '../../../lib/core/log/retention.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { settingsInForce } from './check-due.ts';
import { retainedSegments } from './check-segments.ts';
import type { Incarnation } from './incarnation.ts';
import { demand } from './violation.ts';

export interface TrimCall {
  readonly streamId: StreamId;
  readonly before: number | 'next';
  /** It may still take effect. */
  readonly isOpen: boolean;
  /** The end of the stream when the call returned. A purge never removes a later message. */
  readonly nextAtEnd: number;
}

/** The upper bound of clock skew. */
const AHEAD_MS = 10_000;

interface FirstRules {
  readonly trims: readonly TrimCall[];
  readonly nowMs: number;
}

export function checkFirst(
  incarnation: Incarnation,
  { before, after }: { readonly before: Tail; readonly after: Tail },
  { trims, nowMs }: FirstRules,
): void {
  if (after.first === before.first) return;
  const isTrimmed = trims.some(
    (trim) =>
      trim.streamId === after.streamId &&
      trim.isOpen &&
      (trim.before === 'next' ? after.first <= trim.nextAtEnd : after.first === trim.before),
  );
  if (isTrimmed) return;
  // An earlier evaluation saw no more messages and no later time.
  const question = {
    settings: settingsInForce(incarnation, before),
    next: before.next,
    bytes: before.bytes,
    nowMs: nowMs + AHEAD_MS,
    holders: [],
  };
  const segments = retainedSegments(incarnation, before.first);
  const { dropBelow = before.first } = planRetention(segments, question);
  const isEnd = segments.some(({ end }) => end === after.first);
  const what = () => `from ${before.first} to ${after.first}, retention up to ${dropBelow}`;
  demand(isEnd && after.first <= dropBelow, 'DROPPED_FOR_NOTHING', what);
}
