/** Begins and ends a pass of the collector (PROTOCOL R44). */
import { compareBytes, type Ulid, ulidOf, ulidTimeMs } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { putDue, scheduleRemoval } from '../maintenance/due-work.ts';
import { numberOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import { placeRefs } from '../streams/placed-refs.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import {
  decodePosition,
  decodeState,
  type Listing,
  type Pass,
  saveState,
} from './collection-state.ts';
import type { CollectionStep } from './collection-step.ts';
import { POSITION_LAG_MS } from './list-objects.ts';
import { addSpan } from './scan-index.ts';
import { SegmentWindow } from './segment-window.ts';

/** A shorter stream has at most a page of chunks, and needs no listing position. */
const POSITION_MESSAGES_MIN = 1_000;
/** A listing from the start finds the uploads that arrived behind the position. */
const FULL_PASS_EVERY_MS = 7 * 86_400_000;

/** The bounds of a new pass. A saved pass keeps its own. */
export interface Collection {
  /** Ids up to this can no longer commit, and are deleted unless referenced. */
  readonly horizon: Ulid;
  /** An additional bound on the chunk listing. */
  readonly chunksUpTo: Ulid;
  /** The end of the last packed segment whose index items were removed. */
  readonly packedEnd?: number;
}

/** Continues the saved pass, or begins one. Returns undefined if it has scheduled that for later. */
export async function openStep(
  context: AwsContext,
  { stream, control }: { readonly stream: CachedStream; readonly control: Item },
  collection: Collection,
): Promise<CollectionStep | undefined> {
  const { tail } = stream;
  const state = decodeState(control, stream);
  const sealedEnd = numberOf(control, 'se');
  const stored = { context, tail, state, sealedEnd, position: decodePosition(control) };
  const isResumed = state.pass !== undefined;
  if (!isResumed && (await postponePass(stored, collection.horizon))) return undefined;
  state.pass ??= await newPass(stored, collection);
  const step: CollectionStep = {
    ...stored,
    pass: state.pass,
    isResumed,
    horizon: ulidOf(Buffer.from(state.pass.horizon, 'hex')),
    chunksUpTo: ulidOf(Buffer.from(state.pass.chunksUpTo, 'hex')),
    segments: new SegmentWindow(context.table, tail.streamId),
    spanIds: new WeakMap(),
  };
  if (!isResumed) addSpan(step, placeRefs(tail, tail.refs));
  return step;
}

type Stored = Pick<CollectionStep, 'context' | 'tail' | 'state' | 'sealedEnd' | 'position'>;

/**
 * Each step can leave a spare task behind, and each of those would scan the index again. So soon after a long pass, they
 * all become one task, an hour after that pass began.
 */
async function postponePass({ context, tail, state }: Stored, horizon: Ulid): Promise<boolean> {
  const { longPassMs = Number.NEGATIVE_INFINITY } = state;
  if (Math.abs(ulidTimeMs(horizon) - longPassMs) >= GRACE_MS / 2) return false;
  const dueMs = longPassMs + 2 * GRACE_MS;
  await putDue(context, { kind: 'removal', streamId: tail.streamId, dueMs });
  return true;
}

async function newPass(
  { tail, state, sealedEnd, position }: Stored,
  { horizon, chunksUpTo, packedEnd = 0 }: Collection,
): Promise<Pass> {
  // An object above the horizon can still be committed after the tail was read.
  const upTo = compareBytes(chunksUpTo, horizon) < 0 ? chunksUpTo : horizon;
  const horizonMs = ulidTimeMs(horizon);
  const lastFullMs = position?.fullPassMs ?? horizonMs;
  const listings = state.deferred.splice(0);
  const isFull = listings.length === 0 && horizonMs - lastFullMs >= FULL_PASS_EVERY_MS;
  if (isFull) listings.push(newListing('chunks', { isFull }), newListing('pieces', { isFull }));
  listings.push(newListing('chunks'), newListing('pieces'));
  if (sealedEnd > 0) listings.push(newListing('keys'));
  return {
    horizon: Buffer.from(horizon).toString('hex'),
    chunksUpTo: Buffer.from(upTo).toString('hex'),
    scanFrom: 0,
    scanEnd: tail.base,
    indexedEnd: 0,
    gaps: [],
    spans: [],
    settledRefs: 0,
    settled: { end: packedEnd, refs: 0, unpacked: [], oldestMs: ulidTimeMs(upTo) },
    fullPassMs: isFull ? horizonMs : lastFullMs,
    listings,
    hasDeletedChunks: false,
  };
}

function newListing(kind: Listing['kind'], { isFull } = { isFull: false }): Listing {
  return { kind, isFull, pages: 0 };
}

/** Records where the next pass starts, unless this one was short and has changed nothing about that. */
export async function endPass(
  step: CollectionStep,
  stream: CachedStream,
  { isSaved, packedEnd }: { readonly isSaved: boolean; readonly packedEnd: number },
): Promise<void> {
  const { context, tail, state, pass, position } = step;
  const isOutdated = step.isResumed && noteOffsets(step, packedEnd) > ulidTimeMs(step.horizon);
  // A task for later changes may have been used up on continuing this pass.
  if (isOutdated || state.deferred.length > 0) await scheduleRemoval(context, tail.streamId);
  state.pass = undefined;
  if (step.isResumed) state.longPassMs = ulidTimeMs(step.horizon);
  if (tail.next < POSITION_MESSAGES_MIN && position === undefined) {
    if (isSaved) await saveState(context.table, stream, { state });
    return;
  }
  const { fullPassMs, settled, spans } = pass;
  const wasFull = position !== undefined && fullPassMs !== position.fullPassMs;
  if (!(isSaved || wasFull || pass.hasDeletedChunks)) return;
  const oldestMs = Math.min(settled.oldestMs, ...spans.map((span) => span.oldestMs));
  await saveState(context.table, stream, {
    state: { ...state, settled },
    position: { positionMs: oldestMs - POSITION_LAG_MS, fullPassMs },
  });
}

/** Returns the time since which the stream is known to be unchanged. */
function noteOffsets(
  { context, tail, sealedEnd, state }: CollectionStep,
  packedEnd: number,
): number {
  const offsets = [tail.first, packedEnd, sealedEnd, tail.next].join();
  if (state.seen?.offsets !== offsets) state.seen = { offsets, sinceMs: context.clock.nowMs() };
  return state.seen.sinceMs;
}
