/**
 * Moves refs from the tail to the index (PROTOCOL R2): writes the immutable index item, then
 * removes the refs if the base is unchanged. After a crash, the next spill adopts the existing
 * item.
 */
import type { TailRef } from '../../format/tail-ref.ts';
import type { AwsContext } from '../aws-context.ts';
import { scheduleDraftAfterSpill } from '../segments/draft-schedule.ts';
import { hexValue, numberValue } from '../shared/attribute.ts';
import type { UpdateRequest } from '../shared/table.ts';
import { tailKey } from '../shared/table-key.ts';
import { decodeIndexItem, encodeIndexItem } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL, type Tail } from '../streams/tail-item.ts';
import { isStarved } from './overload.ts';

/** At about 22 bytes each, this many refs and eight publishers fit in one write unit. */
export const REFS_PER_INDEX_ITEM = 16;
/** Fits in one write unit with one publisher, and halves the number of bundles (PROTOCOL R26). */
const EXPRESS_REFS_PER_INDEX_ITEM = 32;
const ATTEMPTS_MAX = 8;

/** The number of refs at which the tail spills. */
export function refsPerIndexItem({ refs, publishers, valuesRecorded, journal }: Tail): number {
  const hasRoom = publishers.size <= 1 && valuesRecorded === 0 && !journal?.hashes.length;
  return hasRoom && refs[0]?.isExpress ? EXPRESS_REFS_PER_INDEX_ITEM : REFS_PER_INDEX_ITEM;
}

/** The ref with which the tail got a further index item ahead of its spills. */
export function excessRef(tail: Tail): TailRef | undefined {
  return tail.refs[refsPerIndexItem(tail) + REFS_PER_INDEX_ITEM - 1];
}

export function isSpillStarved(context: AwsContext, tail: Tail): boolean {
  const excess = excessRef(tail);
  return excess !== undefined && isStarved(context, excess.timeMs);
}

export function spillFullItems(
  context: AwsContext,
  stream: CachedStream,
): Promise<CachedStream | undefined> {
  return spillWhile(context, stream, ({ refs }) => refs.length >= REFS_PER_INDEX_ITEM);
}

/** Returns the updated stream, or undefined if it is gone. */
export async function spillWhile(
  context: AwsContext,
  from: CachedStream,
  mustSpill: (tail: Tail) => boolean,
): Promise<CachedStream | undefined> {
  let stream: CachedStream | undefined = from;
  for (let attempts = 0; attempts < ATTEMPTS_MAX && stream !== undefined; attempts++) {
    if (stream.tail.streamId !== from.tail.streamId || !mustSpill(stream.tail)) break;
    stream = await spillOnce(context, stream);
  }
  return stream;
}

async function spillOnce(
  context: AwsContext,
  stream: CachedStream,
): Promise<CachedStream | undefined> {
  const { table, streams } = context;
  const { name, tail } = stream;
  const count = spilledCount(tail);
  const put = await table.put(
    {
      item: encodeIndexItem(tail.streamId, { ...tail, refs: tail.refs.slice(0, count) }),
      condition: 'attribute_not_exists(#k)',
    },
    'orphan',
  );
  // An existing item wins, because readers may have seen it.
  const spilled =
    put.item === undefined ? tail.refs.slice(0, count) : decodeIndexItem(put.item).refs;
  // Defensive: the existing index item has exactly those refs, and the update checks the base.
  if (spilled.length > tail.refs.length) return await streams.load(name);

  const cut = await table.update(removal(stream, spilled), 'versioned');
  if (cut.kind === 'done') await scheduleDraftAfterSpill(context, stream, spilled);
  return cut.item === undefined && cut.kind === 'conflict'
    ? await streams.adopt(name, undefined)
    : await streams.adopt(name, cut.item);
}

/** Each segment starts a new index item, so sealing never splits one. */
function spilledCount(tail: Tail): number {
  const { refs } = tail;
  const opening = refs.findIndex(({ opensSegment }, index) => index > 0 && opensSegment);
  return Math.min(opening < 0 ? refs.length : opening, refsPerIndexItem(tail));
}

function removal({ name, tail }: CachedStream, spilled: readonly TailRef[]): UpdateRequest {
  const end = spilled.reduce((sum, { count }) => sum + count, tail.base as number);
  const timeMs = spilled.reduce((time, ref) => Math.max(time, ref.timeMs), tail.timeBelowMs);
  // Descending order also works on emulators that remove list elements one at a time.
  const paths = spilled.map((_, index) => `${TAIL.refs}[${index}]`).reverse();
  return {
    key: tailKey(name),
    update: `SET ${TAIL.base} = :end, ${TAIL.timeBelowMs} = :time REMOVE ${paths.join(', ')}`,
    condition: `${TAIL.streamId} = :id AND ${TAIL.base} = :base`,
    values: {
      ':id': hexValue(tail.streamId),
      ':base': numberValue(tail.base),
      ':end': numberValue(end),
      ':time': numberValue(timeMs),
    },
  };
}
