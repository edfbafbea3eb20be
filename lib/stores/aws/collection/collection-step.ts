/** What the parts of the collector share during one step. All of it was read after the pass advanced the horizon. */
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import type { Tail } from '../streams/tail-item.ts';
import type { ChunkPosition, CollectionState, IndexSpan, Pass } from './collection-state.ts';
import type { IdSet } from './id-set.ts';
import type { SegmentWindow } from './segment-window.ts';

export interface CollectionStep {
  readonly context: AwsContext;
  readonly tail: Tail;
  readonly sealedEnd: number;
  readonly position: ChunkPosition | undefined;
  readonly state: CollectionState;
  readonly pass: Pass;
  /** An earlier step began the pass. */
  readonly isResumed: boolean;
  /** The bounds of the pass, decoded. */
  readonly horizon: Ulid;
  readonly chunksUpTo: Ulid;
  readonly segments: SegmentWindow;
  /** The spans that this step has read. The ids are undefined if some are no longer in the index. */
  readonly spanIds: WeakMap<IndexSpan, IdSet | undefined>;
}
