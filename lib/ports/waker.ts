/**
 * Wakes readers waiting at the end of a stream (SPEC LR2). A wake-up is only a hint to read again, and data may
 * arrive without one.
 */
import type { StreamId } from '../core/log/ids.ts';

export interface Waker {
  /** Call after a commit, trim or deletion. */
  wake(streamId: StreamId): void;

  /** Set if changes by other processes are detected by polling. */
  readonly polls?: true;

  /** Call before reading, so that a change during the read is not missed. */
  watch(streamId: StreamId, options?: WatchOptions): StreamWatch;
}

export interface WatchOptions {
  /** Such readers are cheap to wake together, because they use one read per wake-up. */
  readonly sharesReads?: boolean;
}

export interface Watch {
  /** Resolves when the stream was woken since the last call (or since `watch`), or `signal` aborts. */
  changed(signal: AbortSignal): Promise<void>;

  /** Must be called exactly once. */
  close(): void;
}

export interface StreamWatch extends Watch {
  /** Identifies the latest wake-up, and is the same for all watches that it reached. Undefined before the first. */
  lastWake(): object | undefined;
}
