/** Groups the refs of a read into as few requests as possible (PROTOCOL R8). */
import type { StreamId } from '../../../core/log/ids.ts';
import { likelyFlushMs } from '../express/bundle.ts';
import type { Bundle, PlacedRef } from '../streams/placed-refs.ts';
import type { WindowEntry } from './read-window.ts';

const BATCH_ITEMS_MAX = 64;
/** Two full batches fill the window, so a read has asked for little when the table begins to throttle it. */
const ITEMS_PER_WEIGHT = 4;
/** Two single items then fill it. More retries would take every unit before a publish's read could. */
const PACED_WEIGHT = 16;

/** Consecutive refs of a bundle that should be in S3, consecutive express items, or a single chunk object. */
export interface ChunkRequest extends WindowEntry {
  readonly bundle: Bundle | undefined;
  readonly refs: readonly PlacedRef[];
}

/** The bundle that most likely has the ref's chunks by now. */
export function expectedBundle(
  streamId: StreamId,
  ref: PlacedRef,
  nowMs: number,
): Bundle | undefined {
  const { bundle, derivedBundle, ulid } = ref;
  if (derivedBundle) return nowMs > derivedBundle.readyMs ? derivedBundle : undefined;
  return bundle && nowMs > likelyFlushMs(streamId, bundle, ulid) ? bundle : undefined;
}

/** `bundleOf` names the bundle to request for a ref, unless the ref before it already has. */
export function groupRequests(
  refs: readonly PlacedRef[],
  bundleOf: (ref: PlacedRef) => Bundle | undefined,
): readonly ChunkRequest[] {
  const groups: { readonly bundle: Bundle | undefined; readonly refs: PlacedRef[] }[] = [];
  for (const ref of refs) {
    const last = groups.at(-1);
    if (last?.bundle && last.bundle === (ref.bundle ?? ref.derivedBundle)) {
      last.refs.push(ref);
      continue;
    }
    const bundle = bundleOf(ref);
    if (last && !last.bundle && !bundle && joinsBatch(last.refs, ref)) last.refs.push(ref);
    else groups.push({ bundle, refs: [ref] });
  }
  return groups.map((group) => requestOf(group.refs, group.bundle));
}

export function pacedRequestOf(ref: PlacedRef): ChunkRequest {
  return { bundle: undefined, refs: [ref], bytes: ref.bytes, weight: PACED_WEIGHT };
}

function requestOf(refs: readonly PlacedRef[], bundle: Bundle | undefined): ChunkRequest {
  const bytes = refs.reduce((sum, ref) => sum + ref.bytes, 0);
  return { bundle, refs, bytes, weight: bundle ? 1 : Math.ceil(refs.length / ITEMS_PER_WEIGHT) };
}

function joinsBatch(batch: readonly PlacedRef[], { isExpress }: PlacedRef): boolean {
  return Boolean(isExpress && batch[0]?.isExpress) && batch.length < BATCH_ITEMS_MAX;
}
