/**
 * Writes a busy stream's derived bundles (PROTOCOL R46), with which a reader needs one GET for sixteen commits.
 * Publishers do this, because only their number grows with the load.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { StoreError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { bundleName, encodeBundle } from '../express/bundle.ts';
import {
  type Bundle,
  DERIVED_REFS,
  derivedBundleOf,
  type PlacedRef,
  placeRefs,
} from '../streams/placed-refs.ts';
import type { Tail } from '../streams/tail-item.ts';

/** The commit is durable, so its response does not wait for a slow bucket. */
export const DERIVING_MS_MAX = 400;
/**
 * Per process. The streams of a fanout exchange complete their bundles in the same request, and no timer can interrupt
 * the CPU time of all their GETs.
 */
export const DERIVING_SLOTS = 4;
/** A bundle that starts later would most likely be aborted. */
const QUEUED_MS_MAX = DERIVING_MS_MAX / 2;

interface BundleInput {
  readonly streamId: StreamId;
  readonly bundle: Bundle;
  readonly refs: readonly PlacedRef[];
}

/** Writes the bundle that the commit at `base` completes, if any. Never rejects. */
export async function deriveBundle(context: AwsContext, tail: Tail, base: number): Promise<void> {
  const refs = refsCompletedAt(tail, base);
  const bundle = derivedBundleOf(refs);
  if (bundle === undefined) return;
  const writing = writeInTime(context, { streamId: tail.streamId, bundle, refs });
  // A function is frozen after its response, whereas a server would hold up the stream's next commit.
  if (context.isFunction) await writing;
}

/** The refs that will share an index item with the one at `base`, if that is their last. Each segment starts an item. */
function refsCompletedAt(tail: Tail, base: number): readonly PlacedRef[] {
  if (tail.refs.length < DERIVED_REFS) return [];
  const refs = placeRefs(tail, tail.refs).filter((ref) => ref.base <= base);
  const opening = refs.findLastIndex(({ opensSegment }) => opensSegment);
  const count = refs.length - Math.max(opening, 0);
  return count % DERIVED_REFS === 0 ? refs.slice(-DERIVED_REFS) : [];
}

/** Leaves no request open. The bundles that it queues behind have earlier deadlines. */
async function writeInTime(context: AwsContext, input: BundleInput): Promise<void> {
  const { clock, metrics, telemetry, derivingSlots } = context;
  const ended = new AbortController();
  const startMs = clock.elapsedMs();
  const deadline = clock.wait(DERIVING_MS_MAX, ended.signal);
  const isWritten = await derivingSlots.run(async () => {
    if (clock.elapsedMs() - startMs > QUEUED_MS_MAX) return false;
    const writing = write(context, input, ended.signal).catch((error: unknown) => {
      if (!(error instanceof StoreError))
        telemetry.error('tail_upkeep_failed', { stream_id: input.streamId, error });
      return false;
    });
    return await Promise.race([writing, deadline]);
  });
  ended.abort();
  metrics.derivedBundles[isWritten ? 'written' : 'abandoned'].add(1);
}

async function write(
  context: AwsContext,
  { streamId, bundle, refs }: BundleInput,
  signal: AbortSignal,
): Promise<boolean> {
  const loaded = await Promise.all(
    refs.map((ref) => context.chunks.loadParts(streamId, ref, signal)),
  );
  if (signal.aborted || !loaded.every((parts) => parts !== undefined)) return false;
  await context.objects.put(bundleName(streamId, bundle), encodeBundle(loaded.flat()), signal);
  return true;
}
