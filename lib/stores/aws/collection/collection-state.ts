/**
 * What the collector saves on the control item (PROTOCOL R44). Attribute `cs` is written whole, and all that it says
 * stays true, so an older value only repeats work.
 */
import { decodeProgress, encodeProgress } from '../segments/saved-progress.ts';
import { numberOf, numberValue } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import { controlKey } from '../shared/table-key.ts';
import { unlessDamaged } from '../shared/unless-damaged.ts';
import type { CachedStream } from '../streams/stream-loader.ts';

/** Summarizes the refs of offsets [base, end). The base is that of an index item, or of the tail. */
export interface IndexSpan {
  readonly base: number;
  readonly end: number;
  readonly refs: number;
  /** The times of those ids that the pass could delete. */
  readonly oldestMs: number;
  readonly newestMs: number;
}

/** The history below `end`, which a regular pass skips once another has collected it. */
export interface Settled {
  readonly end: number;
  /** The number of refs that are left below `end`, in segments that could not be packed. */
  refs: number;
  /** Ascending ranges that include the offsets of those refs. */
  readonly unpacked: { readonly base: number; end: number }[];
  /** No other ref has an older id. */
  oldestMs: number;
}

export interface Listing {
  readonly kind: 'chunks' | 'pieces' | 'keys';
  /** A full listing skips nothing. */
  readonly isFull: boolean;
  /** An earlier pass began it. */
  readonly isDeferred?: boolean;
  page?: string | undefined;
  /** The pages that this pass has listed. */
  pages: number;
}

/** One collection: a scan of the index, then the listings. Its bounds are fixed, so it ends on a busy stream too. */
export interface Pass {
  /** The highest id to delete, in hex. */
  readonly horizon: string;
  readonly chunksUpTo: string;
  /** The scan has yet to read the index items that start in [scanFrom, scanEnd). */
  scanFrom: number;
  readonly scanEnd: number;
  /** The highest end of a scanned ref. */
  indexedEnd: number;
  /** Offsets without refs, which pieces have yet to be found for. */
  readonly gaps: { from: number; readonly end: number }[];
  readonly spans: IndexSpan[];
  /** The refs that are now left in the previous pass's settled history. */
  settledRefs: number;
  readonly settled: Settled;
  readonly fullPassMs: number;
  /** The unfinished ones, in order. */
  listings: Listing[];
  hasDeletedChunks: boolean;
}

export interface CollectionState {
  pass?: Pass | undefined;
  settled?: Settled;
  /** Full listings that the next pass continues. */
  deferred: Listing[];
  /** The time of the horizon of the last pass that took several steps. */
  longPassMs?: number;
  /** The stream's offsets at the end of a resumed pass, and when a pass first ended with them. */
  seen?: { readonly offsets: string; readonly sinceMs: number };
}

/** In a versioned bucket every deleted chunk leaves a delete marker that a listing has to skip. */
export interface ChunkPosition {
  /** `cp`: no chunk is left from before this time. */
  readonly positionMs: number;
  /** `cf`: when the last full pass began. */
  readonly fullPassMs: number;
}

export function decodePosition(control: Item): ChunkPosition | undefined {
  if (control['cp'] === undefined) return undefined;
  return unlessDamaged(() => ({
    positionMs: numberOf(control, 'cp'),
    fullPassMs: numberOf(control, 'cf'),
  }));
}

export function decodeState(control: Item, stream: CachedStream): CollectionState {
  return decodeProgress<CollectionState>(control['cs'], stream) ?? { deferred: [] };
}

export async function saveState(
  table: Table,
  stream: CachedStream,
  { state, position }: { readonly state: CollectionState; readonly position?: ChunkPosition },
): Promise<void> {
  await table.update(
    {
      key: controlKey(stream.tail.streamId),
      update: `SET #cs = :state${position ? ', #cp = :position, #cf = :full' : ''}`,
      condition: 'attribute_exists(#k)',
      values: {
        ':state': encodeProgress(state, stream),
        ...(position && {
          ':position': numberValue(position.positionMs),
          ':full': numberValue(position.fullPassMs),
        }),
      },
    },
    'hint',
  );
}
