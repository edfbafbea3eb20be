/** A store's background work, run periodically in small steps. */
import type { StreamId } from '../core/log/ids.ts';
import type { Assistants, TaskShare } from './assistants.ts';

export interface WorkReport {
  readonly done: number;
  /** Failed work stays due. */
  readonly failed: number;
  /** How long the oldest remaining work has been due. */
  readonly overdueMs: number;
  /** Streams whose first retained offset advanced, or that were deleted. */
  readonly trimmed: readonly StreamId[];
  /** The number of streams that `delete_after` deleted, if any. */
  readonly expired?: number;
}

/** Only functions share their runs. */
export interface Sharing {
  /** They take over the work that the run cannot finish alone. */
  readonly assistants?: Assistants;
  /** Limits the run to an assistant's share. */
  readonly share?: TaskShare;
}

export interface Maintenance {
  /** Runs until no work is due or `signal` aborts. Failed work is counted, not thrown. */
  run(signal: AbortSignal, sharing?: Sharing): Promise<WorkReport>;

  /**
   * Calls `wake` once, possibly immediately, when work should not wait for the next run. Returns a function that
   * unsubscribes. Absent if the store has no urgent work.
   */
  onRequest?(wake: () => void): () => void;
}
