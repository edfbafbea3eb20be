/** The values that the steps of one commit attempt pass to each other. */
import type { Ulid } from '../../format/ulid.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { ValueStore } from '../values/value-store.ts';
import type { StreamCommitPlan } from './commit-plan.ts';
import type { Overload } from './overload.ts';
import type { Side } from './publisher-side.ts';

/** A plan, with the reads that it rests on. */
export interface PlannedCommit {
  readonly plan: StreamCommitPlan;
  readonly stream: CachedStream;
  /** The publishers that were evicted from the tail, if the plan needs them. */
  readonly side: Side;
  /** The deduplication values and idempotency keys that the stream has recorded. */
  readonly values: ValueStore;
}

/** A planned commit whose object is stored. */
export interface UploadedCommit extends PlannedCommit {
  /** The id of the commit, and of its object. */
  readonly ulid: Ulid;
  /** Whether the object is in the table instead of the bucket. */
  readonly isExpress: boolean;
  /** The tag of the key that all its messages have, if any. */
  readonly keyTag: number | undefined;
  /** The overload that it could add to. If set, a throttled update is not sent again. */
  readonly overload: Overload | undefined;
}
