/**
 * Estimates how many messages fit in a byte budget from refs and segment indexes only (PROTOCOL
 * R8). A partial chunk or block counts in full.
 */
import { type Offset, offset } from '../../core/log/ids.ts';
import type { ChunkRange } from '../../ports/log-store.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import type { Tail } from '../streams/tail-item.ts';
import { findSource } from './find-source.ts';
import { tailFor } from './read-chunks.ts';

interface Measured {
  readonly end: number;
  readonly bytes: number;
}

/** Returns the end offset, or undefined if the first chunk is missing or may not fit. */
export async function measureRange(
  context: AwsContext,
  range: ChunkRange,
): Promise<Offset | undefined> {
  const tail = await tailFor(context, range, 1);
  if (tail === undefined || range.from < tail.first) return undefined;
  const end = Math.min(range.end, tail.next);
  let [reached, bytes]: [number, number] = [range.from, 0];
  while (reached < end) {
    const parts = await partsFrom(context, tail, { ...range, from: reached, end }).catch(
      noneIfCorrupt,
    );
    const before = reached;
    for (const part of parts) {
      bytes += part.bytes;
      if (bytes > range.bytesMax) break;
      reached = part.end;
    }
    if (reached === before || bytes > range.bytesMax) break;
  }
  return reached === range.from ? undefined : offset(Math.min(reached, end));
}

async function partsFrom(
  context: AwsContext,
  tail: Tail,
  range: { readonly from: number; readonly end: number; readonly bytesMax: number },
): Promise<readonly Measured[]> {
  const source = await findSource(context, tail, range);
  if (source?.kind !== 'piece') return source?.refs ?? [];
  const index = await context.segments.index(tail.streamId, source.piece);
  return (index?.blocks ?? []).filter(({ end }) => end > range.from);
}
