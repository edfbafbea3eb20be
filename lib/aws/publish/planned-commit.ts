/** What the steps of one commit attempt share. */
import type { Ulid } from '../../format/ulid.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { ValueStore } from '../values/value-store.ts';
import type { CommitPlan } from './commit-plan.ts';
import type { Side } from './publisher-side.ts';

/** A plan with the reads that it rests on, and the id of its commit. */
export interface PlannedCommit {
  readonly stream: CachedStream;
  readonly side: Side;
  readonly values: ValueStore;
  readonly plan: CommitPlan;
  readonly ulid: Ulid;
  readonly isExpress?: boolean;
  readonly keyTag?: number | undefined;
}
