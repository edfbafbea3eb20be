/** Lists a stream's objects a page at a time, and deletes the unneeded ones. */
import {
  chunkObjectName,
  chunkPrefix,
  keyIndexPrefix,
  parseChunkObjectName,
  parseKeyIndexName,
  parseSegmentObjectName,
  segmentPosition,
  segmentPrefix,
} from '../../format/object-key.ts';
import { compareBytes, isSameUlid, type Ulid } from '../../format/ulid.ts';
import { loadKeyIndexes, retainedIndexes } from '../segments/key-index-list.ts';
import type { ObjectPage } from '../shared/objects.ts';
import { horizonAt } from '../streams/horizon.ts';
import type { Listing, Settled } from './collection-state.ts';
import type { CollectionStep } from './collection-step.ts';
import { unneededChunks } from './unneeded-chunks.ts';
import { unneededPieces } from './unneeded-pieces.ts';

/** The listing position stays this far behind, so that it rarely passes an upload that is still in flight. */
export const POSITION_LAG_MS = 6 * 3_600_000;
/** On a stream with long passes, six hours can hold millions of delete markers. */
const LONG_PASS_LAG_MS = 10 * 60_000;
/** A full listing can take days. It gets a few minutes of each pass, so that it does not block the regular ones. */
const FULL_PAGES_PER_PASS = 1_000;

interface CheckedPage {
  readonly unneeded: readonly { readonly name: string }[];
  /** Undefined at the end of the listing. */
  readonly next: string | undefined;
}

const CHECK_PAGE = { chunks: checkChunks, pieces: checkPieces, keys: checkKeyIndexes } as const;

/** Advances the first listing of the pass. */
export async function collectPage(step: CollectionStep): Promise<void> {
  const { context, pass, state } = step;
  const [listing, ...later] = pass.listings;
  if (listing === undefined) return;
  const { unneeded, next } = await CHECK_PAGE[listing.kind](step, listing);
  if (unneeded.length > 0) await context.objects.deleteMany(unneeded.map(({ name }) => name));
  pass.hasDeletedChunks ||= listing.kind === 'chunks' && unneeded.length > 0;
  listing.page = next;
  listing.pages++;
  if (next === undefined) {
    // A full listing within one pass has also done the work of the regular one.
    pass.listings = later.filter(({ kind }) => listing.isDeferred || kind !== listing.kind);
  } else if (listing.isFull && listing.pages >= FULL_PAGES_PER_PASS) {
    state.deferred.push({ ...listing, isDeferred: true, pages: 0 });
    pass.listings = later;
  }
}

async function checkChunks(step: CollectionStep, { page, isFull }: Listing): Promise<CheckedPage> {
  const start = isFull ? undefined : chunksStart(step);
  const { names, next } = await list(step, chunkPrefix(step.tail.streamId), page ?? start);
  const { passed, hasNewer } = idsUpTo(names, step.chunksUpTo, parseChunkObjectName);
  return { unneeded: await unneededChunks(step, passed), next: hasNewer ? undefined : next };
}

function chunksStart(step: CollectionStep): string | undefined {
  if (step.position === undefined) return undefined;
  const lagMs = step.state.longPassMs === undefined ? POSITION_LAG_MS : LONG_PASS_LAG_MS;
  // The position itself stays before the chunks of a segment that cannot be packed.
  const settledMs = (skippedHistory(step)?.oldestMs ?? 0) - lagMs;
  const ulid = horizonAt(Math.max(step.position.positionMs, settledMs));
  return chunkObjectName({ streamId: step.tail.streamId, ulid });
}

/** Undefined if one of its unpacked segments has since been packed or dropped. */
function skippedHistory({ state, pass }: CollectionStep): Settled | undefined {
  return state.settled?.refs === pass.settledRefs ? state.settled : undefined;
}

/** The regular listing takes the dropped pieces, and then skips to the end of the settled history. */
async function checkPieces(step: CollectionStep, { page, isFull }: Listing): Promise<CheckedPage> {
  const { streamId, first } = step.tail;
  const { names, next } = await list(step, segmentPrefix(streamId), page);
  const { passed } = idsUpTo(names, step.horizon, parseSegmentObjectName);
  const unneeded = await unneededPieces(step, passed);
  const settledEnd = isFull ? 0 : (step.state.settled?.end ?? 0);
  const reached = parseSegmentObjectName(names.at(-1) ?? '')?.first ?? -1;
  const skips = next !== undefined && reached >= first && reached < settledEnd;
  return { unneeded, next: skips ? segmentPosition(streamId, settledEnd) : next };
}

async function checkKeyIndexes(step: CollectionStep, { page }: Listing): Promise<CheckedPage> {
  const { streamId, first } = step.tail;
  const { names, next } = await list(step, keyIndexPrefix(streamId), page);
  const { passed, hasNewer } = idsUpTo(names, step.horizon, parseKeyIndexName);
  const indexes =
    passed.length > 0
      ? retainedIndexes(await loadKeyIndexes(step.context.table, streamId), first)
      : [];
  const unneeded = passed.filter(({ ulid }) => !indexes.some((one) => isSameUlid(one.ulid, ulid)));
  return { unneeded, next: hasNewer ? undefined : next };
}

function list(
  { context }: CollectionStep,
  prefix: string,
  page: string | undefined,
): Promise<ObjectPage> {
  return context.objects.list({ prefix, ...(page !== undefined && { page }) });
}

function idsUpTo<Key extends { readonly ulid: Ulid }>(
  names: readonly string[],
  upTo: Ulid,
  parse: (name: string) => Key | undefined,
): { readonly passed: readonly (Key & { readonly name: string })[]; readonly hasNewer: boolean } {
  const keys = names.flatMap((name) => {
    const key = parse(name);
    return key === undefined ? [] : [{ ...key, name }];
  });
  const passed = keys.filter(({ ulid }) => compareBytes(ulid, upTo) <= 0);
  return { passed, hasNewer: passed.length < keys.length };
}
