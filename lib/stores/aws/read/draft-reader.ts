/** Reads unpacked messages from drafts, and has a draft rebuilt if it cannot be read (PROTOCOL R38). */
import type { StreamId } from '../../../core/log/ids.ts';
import type { ChunkPage } from '../../../ports/chunk-page.ts';
import { ignoreCorrupt } from '../../../ports/store-error.ts';
import type { BlockFilter } from '../../format/segments/block-filter.ts';
import { isSameUlid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { loadDrafts, saveDrafts, withRedo } from '../segments/draft-list.ts';
import {
  areSmall,
  DRAFT_OBJECTS_MIN,
  ignoreStoreError,
  scheduleDraft,
  takesDrafts,
} from '../segments/draft-schedule.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import type { Tail } from '../streams/tail-item.ts';

/** Each costs one request for its index. */
const DRAFTS_AHEAD_MAX = 32;
/** More than maintenance leaves undrafted. */
const LOOSE_REFS_MAX = 200;
/** Chunks of this age should have a draft. A process asks for a stream's at most this often. */
const OVERDUE_MS = 5 * 60_000;

/** The drafts that end above the offset. A reader near the tail does not look for any. */
export async function draftsFrom(
  { draftLists }: AwsContext,
  { streamId, base }: Tail,
  from: number,
): Promise<readonly PlacedPiece[]> {
  if (base - from < DRAFT_OBJECTS_MIN) return [];
  return await draftLists.from(streamId, from);
}

/** Adds from the first of the drafts. Returns false if that is missing or damaged. */
export async function addDraft(
  context: AwsContext,
  page: ChunkPage<BlockFilter>,
  [draft, ...later]: readonly [PlacedPiece, ...PlacedPiece[]],
): Promise<boolean> {
  const { segments } = context;
  const { streamId, expectedBytes } = page.range;
  const range = { ...page.rest(), filter: page.filter };
  const reading = segments.read(streamId, draft, range).catch(ignoreCorrupt);
  if (page.filter !== undefined && expectedBytes !== undefined && page.skips === 0) {
    // A long scan needs each index, and probably the first matching block.
    for (const next of later.slice(0, DRAFTS_AHEAD_MAX).filter(({ base }) => base < range.end))
      segments.prefetch(streamId, next, { ...range, bytesMax: 0 }).catch(() => {});
  }
  const read = await reading;
  if (read === undefined) {
    await requestRedo(context, streamId, draft).catch(ignoreStoreError);
    return false;
  }
  for (const chunk of read.chunks) page.add(chunk);
  page.skipTo(read.end);
  return true;
}

/** Call with the chunks that a page reads. A stream that is no longer written gets no task from a publish. */
export async function requestMissingDraft(
  context: AwsContext,
  { streamId, segment }: Tail,
  refs: readonly PlacedRef[],
): Promise<void> {
  const { clock, streams, draftRequests } = context;
  const late = refs[LOOSE_REFS_MAX];
  if (late === undefined || late.base < (segment?.first ?? 0) || !areSmall(refs)) return;
  const requestedMs = draftRequests.get(streamId) ?? 0;
  if (clock.nowMs() - Math.max(late.timeMs, requestedMs) < OVERDUE_MS) return;
  draftRequests.set(streamId, clock.nowMs());
  const stream = await streams.cachedById(streamId);
  if (stream !== undefined && takesDrafts(stream))
    await scheduleDraft(context, streamId).catch(ignoreStoreError);
}

/** Does nothing if the draft was only replaced. */
async function requestRedo(
  context: AwsContext,
  streamId: StreamId,
  draft: PlacedPiece,
): Promise<void> {
  context.draftLists.evict(streamId);
  const list = await loadDrafts(context.table, streamId);
  if (!list.drafts.some(({ ulid }) => isSameUlid(ulid, draft.ulid))) return;
  await saveDrafts(context, list, withRedo(list, draft));
  await scheduleDraft(context, streamId);
}
