/** The deduplication side of one commit attempt: what it read, what it writes, and the work afterwards. */
import { NO_VALUES, type ValueCache } from '../../../core/log/deduplication.ts';
import { type KeyRecords, NO_KEYS } from '../../../core/log/idempotency.ts';
import type { Append } from '../../../ports/log-store.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import type { StreamCommitPlan } from '../publish/commit-plan.ts';
import type { TransactionStep } from '../shared/table.ts';
import type { Clauses } from '../shared/update-clauses.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';

/** Whether the commit can be sent, must be planned again from a new read, or should wait for other writers. */
export type Room = 'ready' | 'changed' | 'busy';

export interface ValueStore {
  /** The appends whose values were read: a prefix with at least one. */
  readonly appends: readonly Append[];
  readonly cache: ValueCache;
  readonly keys: KeyRecords;
  /** Whether one write can record the plan's values. A single append always fits. */
  fits(plan: StreamCommitPlan): boolean;
  /** Whether the commit must be planned from a tail that was read after its upload. */
  needsRecentTail(plan: StreamCommitPlan): boolean;
  /** `overloads` counts the commit's earlier waits. */
  makeRoom(context: AwsContext, plan: StreamCommitPlan, overloads: number): Promise<Room>;
  /** Its part of the tail's update. */
  tailClauses(plan: StreamCommitPlan): Clauses;
  /** The other items that the commit must write. */
  steps(plan: StreamCommitPlan, ulid: Ulid): readonly TransactionStep[];
  /** `stream` is undefined if the commit returned no tail. Never rejects, because the commit is durable. */
  afterCommit(
    context: AwsContext,
    plan: StreamCommitPlan,
    stream: CachedStream | undefined,
  ): Promise<void>;
}

/** The store of a commit without values or keys. It only removes a ring that earlier settings have left in the tail. */
export function noValues({ tail }: CachedStream, appends: readonly Append[]): ValueStore {
  return {
    appends,
    cache: NO_VALUES,
    keys: NO_KEYS,
    fits: () => true,
    needsRecentTail: () => false,
    makeRoom: () => Promise.resolve('ready'),
    tailClauses: () => (tail.ring.bytes.length > 0 ? { remove: [TAIL.ring] } : {}),
    steps: () => [],
    afterCommit: () => Promise.resolve(),
  };
}
