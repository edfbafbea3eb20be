/**
 * Plans one release of due messages: how many it covers and which go to each stream, in due order. A plan fits in one
 * batch per stream and in one table item (SPEC L4, L7).
 */
import { assert } from '../assert.ts';
import type { StreamDestination } from '../exchanges/route.ts';
import type { CommitOutcome } from '../log/commit-batch.ts';
import type { StreamId } from '../log/ids.ts';

/** Why a delayed message is discarded (SPEC L7, L12). */
export type DropReason = 'unroutable' | 'target_deleted';

export type DueRouting =
  | {
      readonly kind: 'to';
      readonly destinations: readonly StreamDestination[];
      /** The message was published to the stream itself, which already recorded its deduplication value (SPEC L3). */
      readonly isDirect: boolean;
    }
  | { readonly kind: 'dropped'; readonly reason: DropReason };

export interface Sending {
  readonly destination: StreamDestination;
  /** Ascending indexes into the due messages. */
  readonly indexes: readonly number[];
  /** Positions in `indexes` of the messages whose deduplication values are already recorded. */
  readonly recordedBefore: readonly number[];
}

export interface ReleasePlan {
  /** The number of leading due messages covered, at least one. */
  readonly count: number;
  readonly sendings: readonly Sending[];
  readonly dropped: { readonly [Reason in DropReason]: number };
}

export interface PlannedMessage {
  readonly bytes: number;
  readonly routing: DueRouting;
}

/** The most ids that fit in a release item (PROTOCOL R12). */
export const RELEASED_MAX = 1_000;
/** Per stream; equals the publish limit. */
const STREAM_BYTES_MAX = 4 * 1024 * 1024;
/** Message copies across all streams. */
const COPIES_MAX = 10_000;
/** Keeps the release item, which includes stream names, below 400 KB. */
const STREAMS_MAX = 500;

/** Consumes `messages`, which must not be empty, until the plan is full. */
export function planRelease(messages: Iterable<PlannedMessage>): ReleasePlan {
  const streams = new Map<StreamId, Draft>();
  const dropped = { unroutable: 0, target_deleted: 0 };
  let [count, copies] = [0, 0];
  for (const { bytes, routing } of messages) {
    const destinations = routing.kind === 'to' ? routing.destinations : [];
    copies += destinations.length;
    const isFull =
      count >= RELEASED_MAX || copies > COPIES_MAX || !hasCapacity(streams, destinations, bytes);
    if (isFull && count > 0) break;
    if (routing.kind === 'dropped') dropped[routing.reason]++;
    else
      for (const one of destinations)
        add(streams, one, { index: count, bytes, isDirect: routing.isDirect });
    count++;
  }
  assert(count > 0, 'a release must contain at least one message');
  const sendings = [...streams.values()].map(({ destination, indexes, recordedBefore }) => {
    return { destination, indexes, recordedBefore };
  });
  return { count, sendings, dropped };
}

/** The copies that the destinations of a release discarded for their deduplication values, if any. */
export function deduplicatedIn(outcomes: readonly (CommitOutcome | undefined)[]): {
  readonly deduplicated?: number;
} {
  const copies = outcomes.flatMap((one) => (one && one.kind !== 'reject' && one.byValue) || []);
  return copies.length === 0 ? {} : { deduplicated: copies.length };
}

interface Draft extends Sending {
  readonly indexes: number[];
  readonly recordedBefore: number[];
  bytes: number;
}

function hasCapacity(
  streams: ReadonlyMap<StreamId, Draft>,
  destinations: readonly StreamDestination[],
  bytes: number,
): boolean {
  const isBelow = ({ id }: StreamDestination) =>
    (streams.get(id)?.bytes ?? 0) + bytes <= STREAM_BYTES_MAX;
  const added = destinations.filter(({ id }) => !streams.has(id)).length;
  return streams.size + added <= STREAMS_MAX && destinations.every(isBelow);
}

function add(
  streams: Map<StreamId, Draft>,
  destination: StreamDestination,
  {
    index,
    bytes,
    isDirect,
  }: { readonly index: number; readonly bytes: number; readonly isDirect: boolean },
): void {
  const draft = streams.get(destination.id) ?? {
    destination,
    indexes: [],
    recordedBefore: [],
    bytes: 0,
  };
  if (isDirect) draft.recordedBefore.push(draft.indexes.length);
  draft.indexes.push(index);
  draft.bytes += bytes;
  streams.set(destination.id, draft);
}
