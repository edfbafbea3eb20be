/**
 * Verifies one random packed block during maintenance, at two small reads, to find damage before a
 * reader does.
 */

import type { Random } from '../../../ports/random.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { isSkipped } from '../../format/segments/segment-damage.ts';
import type { AwsContext } from '../aws-context.ts';
import { loadSkipped } from '../read/skipped-ranges.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { segmentHolding } from '../segments/stream-segments.ts';
import type { CachedStream } from '../streams/stream-loader.ts';

/** The fraction of passes that take a sample. */
const SHARE = 1 / 4;

export async function auditSample(context: AwsContext, { tail }: CachedStream): Promise<void> {
  const { first, segment } = tail;
  const sealedEnd = segment?.first ?? 0;
  if (sealedEnd <= first || fraction(context.random) >= SHARE) return;
  const at = first + Math.floor(fraction(context.random) * (sealedEnd - first));
  const found = await segmentHolding(context.table, tail.streamId, at);
  const piece = found?.pieces.find(({ base, end }) => base <= at && at < end);
  if (piece === undefined) return;
  const problem = await verifySample(context, { tail, piece, at });
  if (problem === undefined) return;
  if (isSkipped({ first: at, end: at + 1 }, await loadSkipped(context.objects, tail.streamId)))
    return;
  context.metrics.auditErrors.add(1);
  context.telemetry.error('audit_fault', { stream_id: tail.streamId, error: problem });
}

interface Sample {
  readonly tail: CachedStream['tail'];
  readonly piece: PlacedPiece;
  readonly at: number;
}

async function verifySample(
  { segments, streams }: AwsContext,
  { tail: { streamId }, piece, at }: Sample,
): Promise<Error | undefined> {
  try {
    const range = { from: at, end: at + 1, bytesMax: 0 };
    if ((await segments.read(streamId, piece, range)) !== undefined) return undefined;
    // A concurrent run may have dropped it.
    const now = await streams.loadById(streamId);
    if (now === undefined || now.tail.first > at) return undefined;
    return new Error(`the packed object for offsets [${piece.base}, ${piece.end}) is missing`);
  } catch (error) {
    if (error instanceof StoreError && error.kind === 'corrupt') return error;
    throw error;
  }
}

/** In [0, 1). */
function fraction(random: Random): number {
  return Number.parseInt(random.hex128().slice(0, 8), 16) / 2 ** 32;
}
