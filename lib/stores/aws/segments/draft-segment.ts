/**
 * Copies the small chunks of the active segment into drafts, which have the format and the names of pieces
 * (PROTOCOL R38). The index and the chunks stay authoritative.
 */
import { segmentObjectName } from '../../format/object-key.ts';
import type { AwsContext } from '../aws-context.ts';
import { loadFlushedEnd } from '../express/flush-express.ts';
import { scheduleRemoval } from '../maintenance/due-work.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { controlKey } from '../shared/table-key.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import { refsBefore } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { buildPiece, countObjects, PIECE_MESSAGES_MAX, planRefs, sizeOf } from './build-piece.ts';
import { LISTED_MAX } from './derived-list.ts';
import {
  type DraftRange,
  type DraftState,
  loadDrafts,
  saveDrafts,
  withRedo,
} from './draft-list.ts';
import { areSmall, DRAFT_OBJECTS_MIN, scheduleDraft, takesDrafts } from './draft-schedule.ts';
import { recordedPackedEnd } from './pack-segments.ts';
import type { PlacedPiece } from './segment-item.ts';

/** Limits the total size of the chunks that one step reads. */
const STEP_BYTES_MAX = 4 * 1024 * 1024;
/** Larger drafts are not merged, because every replaced one is billed as a noncurrent version. */
const MERGED_BYTES_MAX = 2 * 1024 * 1024;

/** Writes at most one draft. Returns true if there may be more to do now. */
export async function draftSegment(context: AwsContext, stream: CachedStream): Promise<boolean> {
  const { streamId, segment, first, base } = stream.tail;
  if (segment === undefined || !takesDrafts(stream)) return false;
  const list = await loadDrafts(context.table, streamId);
  const start = Math.max(segment.first, first);
  const packedEnd = recordedPackedEnd(await context.table.get(controlKey(streamId)));
  const state: DraftState = {
    // A trimmed draft stays listed. Once it is collected, the next reader has its rest drafted again.
    drafts: list.drafts.filter(({ end }) => end > Math.max(first, packedEnd)),
    end: list.end >= start ? list.end : await boundaryFrom(context, stream, start),
    redo: list.redo.filter((range) => range.end > start),
  };
  if (state.drafts.length >= LISTED_MAX) return false;
  const [oldest, ...laterRedo] = state.redo;
  const redo =
    oldest !== undefined && oldest.base < start
      ? { ...oldest, base: await boundaryFrom(context, stream, start) }
      : oldest;
  const refs = await readyRefs(context, stream, redo ?? { base: state.end, end: base });
  if (redo === undefined && areSmall(refs) && !areEnough(refs)) return false;

  const step = await draftRefs(context, stream, { state, refs });
  const reached = step.reached ?? redo?.base ?? state.end;
  const rest = redo && reached < redo.end && refs.length > 0 ? [{ ...redo, base: reached }] : [];
  const after: DraftState = {
    drafts: step.drafts,
    end: Math.max(state.end, reached),
    redo: [...rest, ...laterRedo, ...step.redo.slice(state.redo.length)],
  };
  await saveDrafts(context, list, after);
  return after.redo.length > 0 || after.end < base;
}

/** A few bundles of compressible messages can fill a step, and waiting would add none. */
function areEnough(refs: readonly PlacedRef[]): boolean {
  const bytes = refs.reduce((sum, ref) => sum + ref.bytes, 0);
  return countObjects(refs) >= DRAFT_OBJECTS_MIN || bytes >= STEP_BYTES_MAX;
}

/** The first boundary of refs from the offset on. A trim can end inside a ref. */
async function boundaryFrom(
  { table }: AwsContext,
  { tail }: CachedStream,
  offset: number,
): Promise<number> {
  const refs = await refsBefore(table, tail.streamId, offset);
  return refs.find(({ base, end }) => base < offset && offset < end)?.end ?? offset;
}

/** Ends before express chunks that are still in the table, where each would cost a read. */
async function readyRefs(
  context: AwsContext,
  { tail: { streamId } }: CachedStream,
  range: DraftRange,
): Promise<readonly PlacedRef[]> {
  const refs = await planRefs(context, streamId, { ...range, bytesMax: STEP_BYTES_MAX });
  if (!refs.some(({ isExpress }) => isExpress)) return refs;
  const flushedEnd = await loadFlushedEnd(context.table, streamId);
  const unflushed = refs.findIndex(({ isExpress, end }) => isExpress && end > flushedEnd);
  if (unflushed < 0) return refs;
  if (areEnough(refs)) await scheduleDraft(context, streamId, 'later');
  return refs.slice(0, unflushed);
}

interface Step extends DraftState {
  /** The end of the refs that are now drafted or skipped. Undefined if they must be tried again. */
  readonly reached?: number | undefined;
}

async function draftRefs(
  context: AwsContext,
  { tail: { streamId, horizon, segment, first } }: CachedStream,
  { state, refs }: { readonly state: DraftState; readonly refs: readonly PlacedRef[] },
): Promise<Step> {
  const base = refs[0]?.base;
  const end = refs.at(-1)?.end;
  if (base === undefined || end === undefined || !areSmall(refs)) return { ...state, reached: end };
  const own = state.drafts.filter(
    (draft) => draft.base >= (segment?.first ?? 0) && draft.base >= first,
  );
  const input = { drafts: absorbedBy({ base, end }, own), refs };
  const from = input.drafts[0]?.base ?? base;
  const built = await context.packingTurns.run(sizeOf(context, input), () =>
    // A draft that ended inside the absorbed ones would make no progress.
    buildPiece(context, streamId, { ...input, from, bytesMax: Number.POSITIVE_INFINITY }),
  );
  const broken = input.drafts.find((draft) => draft.base === built.failedAt);
  if (broken !== undefined) return withRedo(state, broken);
  // Readers report a chunk that is lost or damaged.
  const hole = refs.find((ref) => ref.base === built.failedAt);
  const { piece } = built;
  if (piece === undefined) return { ...state, reached: hole?.end };

  const ulid = mintUlid(context, horizon);
  // The collection removes the drafts that this one replaces, and this one if it is not listed or a trim overtakes it.
  await scheduleRemoval(context, streamId);
  const name = segmentObjectName({ streamId, first: from, end: piece.end, ulid });
  await context.objects.put(name, piece.bytes);
  const draft: PlacedPiece = {
    ulid,
    base: from,
    end: piece.end,
    count: piece.end - from,
    bytes: piece.bytes.length,
    indexStart: piece.indexStart,
  };
  const others = state.drafts.filter((other) => other.end <= from || other.base >= piece.end);
  const drafts = [...others, draft].sort((a, b) => a.base - b.base);
  return { ...state, drafts, reached: hole?.end ?? piece.end };
}

/** The preceding drafts that a new one takes in. Each remaining one is twice its successor or full, so there are few. */
function absorbedBy(added: DraftRange, drafts: readonly PlacedPiece[]): readonly PlacedPiece[] {
  const absorbed: PlacedPiece[] = [];
  let { base } = added;
  let bytes = 0;
  for (const draft of drafts.filter(({ end }) => end <= added.base).toReversed()) {
    bytes += draft.bytes;
    const isFull = bytes > MERGED_BYTES_MAX || added.end - draft.base > PIECE_MESSAGES_MAX;
    if (draft.end !== base || draft.count >= 2 * (added.end - base) || isFull) break;
    absorbed.unshift(draft);
    base = draft.base;
  }
  return absorbed;
}
