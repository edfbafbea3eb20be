/**
 * Deletes unreferenced objects (PROTOCOL R7): abandoned uploads, dropped messages and packed
 * chunks. Order matters. Advance the horizon, so that no old object can become visible; read the
 * tail, the index and the segments, the direction in which refs move; then delete.
 */
import { LAYOUT_OF } from '../../core/layout-features.ts';
import type { StreamId } from '../../core/log/ids.ts';
import {
  chunkObjectName,
  chunkPrefix,
  keyIndexPrefix,
  parseChunkObjectName,
  parseKeyIndexName,
  parseSegmentObjectName,
  segmentPrefix,
} from '../../format/object-key.ts';
import { compareBytes, formatUlid, type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import { corruptError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { advanceHorizon } from '../publish/fence-ulid.ts';
import { bytesValue, numberOf, numberValue } from '../shared/attribute.ts';
import type { Objects } from '../shared/objects.ts';
import type { Item, Table } from '../shared/table.ts';
import { controlKey } from '../shared/table-key.ts';
import { loadAnchor } from '../shared/transaction-visibility.ts';
import { horizonAt } from '../streams/horizon.ts';
import { type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { indexRefs } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import { isNeeded, loadDrafts } from './draft-list.ts';
import { loadKeyIndexes, retainedIndexes } from './key-index-list.ts';
import { sealedFrom } from './stream-segments.ts';

/** A shorter stream has at most a page of chunks, and needs no listing position. */
const POSITION_MESSAGES_MIN = 1_000;
/** The listing position stays this far behind, so that it rarely passes an upload that is still in flight. */
const POSITION_LAG_MS = 6 * 3_600_000;
/** A listing from the start finds the uploads that arrived even later. */
const FULL_PASS_EVERY_MS = 7 * 86_400_000;

export interface Collection {
  /** Ids up to this can no longer commit, and are deleted unless referenced. */
  readonly horizon: Ulid;
  /** An additional bound on the chunk listing. */
  readonly chunksUpTo: Ulid;
}

/** Returns the number of deleted objects. */
export async function collectObjects(
  context: AwsContext,
  stream: CachedStream,
  { horizon, chunksUpTo }: Collection,
): Promise<number> {
  const { table, objects, streams } = context;
  const { name, tail: before } = stream;
  const { streamId } = before;
  await advanceHorizon(table, stream, horizon);
  await advanceFence(table, streamId, horizon);
  // A piece that passed the fence may not be visible in its segment item yet.
  const control = await loadAnchor(context, controlKey(streamId));
  const now = await streams.load(name);
  if (now?.tail.streamId !== streamId || compareBytes(now.tail.horizon, horizon) < 0) {
    return 0;
  }
  const liveChunks = await referencedChunks(table, now.tail);
  const livePieces = await referencedPieces(table, streamId);
  if (!(await coversRetained(context, now.tail, [...liveChunks.values(), ...livePieces.values()])))
    return 0;
  const chunks = await collectChunks(
    { table, objects, tail: now.tail, horizon, control },
    {
      prefix: chunkPrefix(streamId),
      // An object above the horizon can still be committed after the tail was read.
      upTo: compareBytes(chunksUpTo, horizon) < 0 ? chunksUpTo : horizon,
      referred: liveChunks,
      ulidOf: (object) => parseChunkObjectName(object)?.ulid,
      isSorted: true,
    },
  );
  const pieces = await deleteOthers(objects, {
    prefix: segmentPrefix(streamId),
    upTo: horizon,
    // Drafts are added only here, because they do not count as covering retained offsets.
    referred: new Map([...livePieces, ...(await referencedDrafts(context, now.tail, livePieces))]),
    ulidOf: (object) => parseSegmentObjectName(object)?.ulid,
    isSorted: false,
  });
  const wasSealed = control !== undefined && numberOf(control, 'se') > 0;
  const indexes = wasSealed ? await collectKeyIndexes(context, now.tail, horizon) : 0;
  return chunks + pieces.deleted + indexes;
}

async function collectKeyIndexes(
  { table, objects, layout }: AwsContext,
  { streamId, first }: Tail,
  horizon: Ulid,
): Promise<number> {
  if (!(await layout.writable(LAYOUT_OF.drafts))) return 0;
  const indexes = retainedIndexes(await loadKeyIndexes(table, streamId), first);
  const { deleted } = await deleteOthers(objects, {
    prefix: keyIndexPrefix(streamId),
    upTo: horizon,
    referred: new Map(indexes.map((index) => [formatUlid(index.ulid), index])),
    ulidOf: (object) => parseKeyIndexName(object)?.ulid,
    isSorted: true,
  });
  return deleted;
}

/** An object is provably unneeded only if the referenced ones hold every retained message. */
async function coversRetained(
  { streams, telemetry }: AwsContext,
  { streamId, first, next }: Tail,
  spans: readonly OffsetSpan[],
): Promise<boolean> {
  let covered: number = first;
  for (const { base, end } of spans.toSorted((a, b) => a.base - b.base)) {
    if (base <= covered) covered = Math.max(covered, end);
  }
  if (covered >= next) return true;
  // A concurrent trim explains the gap, and has scheduled another collection.
  const current = await streams.loadById(streamId);
  if (current !== undefined && current.tail.first <= covered) {
    const error = corruptError(`no index or segment item covers retained offset ${covered}`);
    telemetry.error('collection_skipped', { stream_id: streamId, error });
  }
  return false;
}

interface ChunkCollection extends Pick<AwsContext, 'table' | 'objects'> {
  readonly tail: Tail;
  readonly control: Item | undefined;
  readonly horizon: Ulid;
}

/**
 * In a versioned bucket every deleted chunk leaves a delete marker that a listing has to skip. The control item
 * therefore records `cp`, a time before which no chunk is left, and `cf`, when the last full pass began.
 */
async function collectChunks(
  { table, objects, tail: { streamId, next }, horizon, control }: ChunkCollection,
  candidates: Candidates,
): Promise<number> {
  if (next < POSITION_MESSAGES_MIN) return (await deleteOthers(objects, candidates)).deleted;
  const key = controlKey(streamId);
  const save = (positionMs: number, fullPassMs: number) =>
    table.update(
      {
        key,
        update: 'SET #cp = :position, #cf = :full',
        condition: 'attribute_exists(#k)',
        values: { ':position': numberValue(positionMs), ':full': numberValue(fullPassMs) },
      },
      'hint',
    );

  let fullPassMs = ulidTimeMs(horizon);
  let startAfter: string | undefined;
  if (control?.['cp'] !== undefined) {
    const positionMs = numberOf(control, 'cp');
    if (fullPassMs - numberOf(control, 'cf') < FULL_PASS_EVERY_MS) {
      fullPassMs = numberOf(control, 'cf');
      startAfter = chunkObjectName({ streamId, ulid: horizonAt(positionMs) });
    } else {
      // Recorded first: a full pass that runs out of time must not block the regular ones.
      await save(positionMs, fullPassMs);
    }
  }
  const { deleted, firstKept } = await deleteOthers(objects, candidates, startAfter);
  if (deleted > 0)
    await save(ulidTimeMs(firstKept ?? candidates.upTo) - POSITION_LAG_MS, fullPassMs);
  return deleted;
}

/** Blocks the registration of pieces with ids at or below the horizon. */
async function advanceFence(table: Table, streamId: StreamId, horizon: Ulid): Promise<void> {
  await table.update(
    {
      key: controlKey(streamId),
      update: 'SET #fn = :horizon',
      condition: '#fn < :horizon',
      values: { ':horizon': bytesValue(horizon) },
    },
    'monotonic',
  );
}

type OffsetSpan = Pick<PlacedRef, 'base' | 'end'>;
/** The offsets that each object holds, by its ULID. */
type References = ReadonlyMap<string, OffsetSpan>;

export async function referencedChunks(table: Table, tail: Tail): Promise<References> {
  const referred = new Map<string, OffsetSpan>();
  const add = ({ ulid, base, end }: PlacedRef) => referred.set(formatUlid(ulid), { base, end });
  for (const ref of placeRefs(tail, tail.refs)) add(ref);
  for await (const ref of indexRefs(table, tail.streamId, { from: 0, end: tail.next })) add(ref);
  return referred;
}

export async function referencedPieces(table: Table, streamId: StreamId): Promise<References> {
  const referred = new Map<string, OffsetSpan>();
  for await (const { pieces } of sealedFrom(table, streamId, 0)) {
    for (const piece of pieces) referred.set(formatUlid(piece.ulid), piece);
  }
  return referred;
}

async function referencedDrafts(
  { table, layout }: AwsContext,
  { streamId, first }: Tail,
  pieces: References,
): Promise<References> {
  if (!(await layout.writable(LAYOUT_OF.drafts))) return new Map();
  const packedEnd = pieces.values().reduce((highest, { end }) => Math.max(highest, end), 0);
  const { drafts } = await loadDrafts(table, streamId);
  const needed = drafts.filter((draft) => isNeeded(draft, { first, packedEnd }));
  return new Map(needed.map((draft) => [formatUlid(draft.ulid), draft]));
}

interface Candidates {
  readonly prefix: string;
  readonly upTo: Ulid;
  readonly referred: References;
  ulidOf(name: string): Ulid | undefined;
  /** Names sort by id, so the listing can stop at `upTo`. */
  readonly isSorted: boolean;
}

async function deleteOthers(
  objects: Objects,
  { prefix, upTo, referred, ulidOf, isSorted }: Candidates,
  startAfter?: string,
): Promise<{ readonly deleted: number; readonly firstKept: Ulid | undefined }> {
  let deleted = 0;
  let firstKept: Ulid | undefined;
  let page = startAfter;
  do {
    const found = await objects.list({ prefix, ...(page !== undefined && { page }) });
    const passed = found.names.flatMap((name) => {
      const ulid = ulidOf(name);
      return ulid !== undefined && compareBytes(ulid, upTo) <= 0 ? [{ name, ulid }] : [];
    });
    const others = passed.filter(({ ulid }) => !referred.has(formatUlid(ulid)));
    if (others.length > 0) await objects.deleteMany(others.map(({ name }) => name));
    deleted += others.length;
    firstKept ??= passed.find(({ ulid }) => referred.has(formatUlid(ulid)))?.ulid;
    page = isSorted && passed.length < found.names.length ? undefined : found.next;
  } while (page !== undefined);
  return { deleted, firstKept };
}
