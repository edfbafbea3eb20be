/**
 * Packs a stream's sealed segments, oldest first and a few pieces per run. A lease avoids duplicate
 * work.
 */

import { CLOCK_SKEW_MS } from '../../../core/clock-skew.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import type { RunContext } from '../maintenance/run-context.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { bytesValue, numberOf, numberValue } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { controlKey } from '../shared/table-key.ts';
import { loadAnchor } from '../shared/transaction-visibility.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import { firstRefs } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { packPiece } from './pack-segment.ts';
import { decodeSegment, type SealedSegment, segmentKey } from './segment-item.ts';
import { sealedSegments } from './stream-segments.ts';

/** Each takes a few seconds, and other streams are waiting. */
const PIECES_PER_RUN = 4;
/** After this many packed segments, a scan looks up where the index continues. */
const SEGMENTS_PER_SKIP = 60;

interface Packed {
  /** When to continue, if work remains. */
  readonly againMs?: number;
  /** When the segment that it continues with was sealed. */
  readonly sinceMs?: number | undefined;
  /** The end of the highest packed segment. */
  readonly packedTo: number;
}

export interface Packing extends Packed {
  /** The sealed end before packing started. */
  readonly sealedEnd: number;
}

export async function packSegments(context: AwsContext, stream: CachedStream): Promise<Packing> {
  const scanned = await scanSegments(context, stream);
  const { sealedEnd } = scanned;
  return { ...(await packScanned(context, stream, scanned)), sealedEnd };
}

async function packScanned(
  context: AwsContext,
  stream: CachedStream,
  { from, packedTo }: Scanned,
): Promise<Packed> {
  const { streamId } = stream.tail;
  if (from === undefined) return { packedTo };
  const lease = await awaitLease(context, streamId);
  if (lease.kind === 'gone') return { packedTo };
  if (lease.kind === 'taken') return { packedTo, againMs: lease.untilMs };
  try {
    return await packFrom(context, stream, { from, packedTo });
  } finally {
    await endLease(context, streamId, lease.holder);
  }
}

interface Scanned {
  /**
   * The first unpacked segment, if any needs packing. Includes expiring ones, since settings can
   * change.
   */
  readonly from: number | undefined;
  readonly packedTo: number;
  readonly sealedEnd: number;
}

/** Scans from the recorded packed end, which a crashed packer may have left behind. */
async function scanSegments(context: AwsContext, stream: CachedStream): Promise<Scanned> {
  const { streamId, first } = stream.tail;
  const control = await loadAnchor(context, controlKey(streamId));
  const recordedEnd = recordedPackedEnd(control);
  let [packedTo, unpacked, isWanted]: [number, number | undefined, boolean] = [
    recordedEnd,
    undefined,
    false,
  ];
  for await (const segment of segmentsToTry(context, stream, Math.max(first, recordedEnd))) {
    if (segment.packedMs === undefined) unpacked ??= segment.first;
    else packedTo = segment.end;
    isWanted = isToBePacked(context, stream, segment);
    if (isWanted || (unpacked !== undefined && expiresWithinGrace(stream))) break;
  }
  if (unpacked === undefined && packedTo > recordedEnd) {
    await advancePackedEnd(context, streamId, packedTo);
  }
  const sealedEnd = control === undefined ? 0 : numberOf(control, 'se');
  return { from: isWanted ? unpacked : undefined, packedTo, sealedEnd };
}

/**
 * Skips long runs of segments that have no index left to pack. A segment with a lost chunk holds back the packed end, so
 * every later one would otherwise be read again at each seal.
 */
async function* segmentsToTry(
  { table }: AwsContext,
  { tail: { streamId, base } }: CachedStream,
  from: number,
): AsyncGenerator<SealedSegment> {
  let segments = sealedSegments(table, streamId, from);
  let packed = 0;
  for (let next = await segments.next(); !next.done; next = await segments.next()) {
    const { packedMs, end } = next.value;
    yield next.value;
    if (packedMs === undefined || ++packed % SEGMENTS_PER_SKIP !== 0) continue;
    const [indexed] = await firstRefs(table, streamId, end);
    segments = sealedSegments(table, streamId, Math.max(end, (indexed?.base ?? base) - 1));
  }
}

function expiresWithinGrace({ settings }: CachedStream): boolean {
  const { max_age } = effectiveSettings(settings);
  return max_age !== null && max_age <= GRACE_MS;
}

export function recordedPackedEnd(control: Item | undefined): number {
  return control?.['pe'] === undefined ? 0 : numberOf(control, 'pe');
}

/** Packing is pointless if the segment expires before its chunks could be deleted. */
function isToBePacked(
  { clock }: AwsContext,
  { settings }: CachedStream,
  { packedMs, lastTimeMs }: SealedSegment,
): boolean {
  const { max_age } = effectiveSettings(settings);
  const isForEver = max_age === null || lastTimeMs === undefined;
  const staysMs = isForEver ? Number.POSITIVE_INFINITY : lastTimeMs + max_age - clock.nowMs();
  return packedMs === undefined && staysMs > GRACE_MS;
}

async function packFrom(
  context: AwsContext,
  stream: CachedStream,
  { from, packedTo: before }: { readonly from: number; readonly packedTo: number },
): Promise<Packed> {
  const { streamId } = stream.tail;
  let [left, isComplete, packedTo] = [PIECES_PER_RUN, true, before];
  for await (const found of segmentsToTry(context, stream, from)) {
    const { segment, pieces, isBudgetSpent } = await packOne(context, stream, { found, left });
    left -= pieces;
    if (isBudgetSpent) {
      const sinceMs = await sealedMs(context, stream, found);
      return { packedTo, sinceMs, againMs: context.clock.nowMs() };
    }
    const isPacked = segment === undefined || segment.packedMs !== undefined;
    if (isPacked) packedTo = found.end;
    isComplete &&= isPacked;
    if (isComplete) await advancePackedEnd(context, streamId, found.end);
  }
  if (isComplete) return { packedTo };
  return { packedTo, againMs: context.clock.nowMs() + GRACE_MS };
}

/** The publish that opens a segment seals the previous one, whose own messages can be much older. */
async function sealedMs(
  context: AwsContext,
  { tail }: CachedStream,
  { end }: SealedSegment,
): Promise<number | undefined> {
  const isNewest = tail.segment?.first === end;
  const next = isNewest ? tail.segment : await loadSegment(context, tail.streamId, end);
  return next?.firstTimeMs;
}

interface PackedOne {
  /** Undefined if the segment was removed concurrently. */
  readonly segment: SealedSegment | undefined;
  readonly pieces: number;
  /** The run's budget of pieces is used up. */
  readonly isBudgetSpent: boolean;
}

async function packOne(
  context: AwsContext,
  stream: CachedStream,
  { found, left }: { readonly found: SealedSegment; readonly left: number },
): Promise<PackedOne> {
  let segment: SealedSegment | undefined = found;
  let pieces = 0;
  while (segment !== undefined && isToBePacked(context, stream, segment)) {
    if (pieces === left) return { segment, pieces, isBudgetSpent: true };
    const outcome = await packPiece(context, stream, segment);
    // Does not count against the budget, or every run would stall on the same segments.
    if (outcome.kind === 'incomplete') break;
    pieces++;
    segment = await loadSegment(context, stream.tail.streamId, segment.first);
  }
  return { segment, pieces, isBudgetSpent: false };
}

async function loadSegment(
  { table }: AwsContext,
  streamId: StreamId,
  first: number,
): Promise<SealedSegment | undefined> {
  const item = await table.get(segmentKey(streamId, first));
  return item && decodeSegment(item);
}

/** Every segment that ends at or below attribute `pe` is packed or dropped. */
async function advancePackedEnd(
  { table }: AwsContext,
  streamId: StreamId,
  end: number,
): Promise<void> {
  await table.update(
    {
      key: controlKey(streamId),
      update: 'SET #pe = :end',
      // A packed end that moved back would only cause packed segments to be read again.
      condition: 'attribute_exists(#k) AND (attribute_not_exists(#pe) OR #pe < :end)',
      values: { ':end': numberValue(end) },
    },
    'monotonic',
  );
}

/** Longer than packing one piece, and short enough to wait out after a crash. */
const LEASE_MS = 60_000;
/** Together they exceed the several seconds by which EventBridge can start a run late. */
const LEASE_WAITS_MAX = 8;
const LEASE_WAIT_MS = 1_000;

export type Lease =
  | { readonly kind: 'held'; readonly holder: Ulid }
  | { readonly kind: 'taken'; readonly untilMs: number }
  | { readonly kind: 'gone' };

/**
 * A function waits for a taken lease, whose holder is usually the previous run and about to end. The task would otherwise
 * move to the lease's expiry, and the stream would stay unpacked for most of a minute (SPEC AS8).
 */
async function awaitLease(context: AwsContext, streamId: StreamId): Promise<Lease> {
  const { clock, isFunction, signal = new AbortController().signal } = context;
  for (let waits = 0; ; waits++) {
    const lease = await takeLease(context, streamId);
    if (lease.kind !== 'taken' || !isFunction || waits === LEASE_WAITS_MAX) return lease;
    await clock.wait(LEASE_WAIT_MS, signal);
  }
}

/**
 * A lease that avoids duplicate packing. It is only an optimization (PROTOCOL, invariant 4), so overrunning it is
 * safe. Stored on the control item: lo holder, lu expiry.
 */
async function takeLease(context: AwsContext, streamId: StreamId): Promise<Lease> {
  const nowMs = context.clock.nowMs();
  const holder = mintUlid(context);
  const result = await context.table.update(
    {
      key: controlKey(streamId),
      update: 'SET #lo = :holder, #lu = :until',
      // The lease only avoids duplicate work. Safety comes from the check of the piece count.
      condition:
        'attribute_exists(#k) AND (attribute_not_exists(#lo) OR #lu < :now OR #lu > :latest OR #lo = :holder)',
      values: {
        ':holder': bytesValue(holder),
        ':until': numberValue(nowMs + LEASE_MS),
        ':now': numberValue(nowMs),
        ':latest': numberValue(nowMs + LEASE_MS + CLOCK_SKEW_MS),
      },
    },
    'hint',
  );
  if (result.kind === 'done') return { kind: 'held', holder };
  if (result.item === undefined) return { kind: 'gone' };
  // Cap the wait in case the holder's clock runs far ahead.
  return { kind: 'taken', untilMs: Math.min(numberOf(result.item, 'lu'), nowMs + LEASE_MS) };
}

/** Also after an interruption, or the next packer would have to wait for the lease to expire. */
async function endLease(
  { table, lastingTable = table }: RunContext,
  streamId: StreamId,
  holder: Ulid,
): Promise<void> {
  await lastingTable.update(
    {
      key: controlKey(streamId),
      update: 'REMOVE #lo, #lu',
      condition: '#lo = :holder',
      values: { ':holder': bytesValue(holder) },
    },
    'hint',
  );
}
