/**
 * Bounds the input that the AMQP and stream connections of a server hold together (SPEC RS16, RS17). It counts only
 * complete commands that wait for the store, so no client can make another wait by stalling.
 */

const KIB = 1024;
const MIB = 1024 * KIB;
/** More than one connection's own limit and its largest frame, so that a single producer is never slowed. */
const BACKLOG_BYTES_MAX = 16 * MIB;
/** Beyond that, the connections divide this much, so that the total falls. */
const SHARED_BYTES = 8 * MIB;
const SHARE_BYTES_MIN = 16 * KIB;
/** A batch takes several times its size while it is decoded and stored. */
const STORING_BYTES_MAX = 16 * MIB;
/** An occasional publish does not queue behind a backfill. The backlog's limit bounds such batches. */
const SMALL_BATCH_BYTES_MAX = 4 * KIB;

interface WaitingBatch {
  readonly bytes: number;
  start(): void;
}

export class InputBudget {
  #backlogBytes = 0;
  /** Those with a backlog. */
  #connections = 0;
  #storingBytes = 0;
  /** In order of arrival. Empty unless the limit is reached. */
  readonly #waiting = new Set<WaitingBatch>();

  get backlogBytes(): number {
    return this.#backlogBytes;
  }

  /** The backlog at which a connection pauses. It is never zero, so the connection's own progress always resumes it. */
  get shareBytes(): number {
    if (this.#backlogBytes < BACKLOG_BYTES_MAX) return Number.POSITIVE_INFINITY;
    return Math.max(SHARED_BYTES / this.#connections, SHARE_BYTES_MIN);
  }

  /** Records the change of one connection's backlog. */
  changeBacklog(before: number, after: number): void {
    this.#backlogBytes += after - before;
    this.#connections += Math.sign(after) - Math.sign(before);
  }

  /** Calls `store` once there is room for its batch. It must not wait for a client or for another batch. */
  async admit(bytes: number, store: () => Promise<void>): Promise<void> {
    if (bytes <= SMALL_BATCH_BYTES_MAX) return await store();
    await new Promise<void>((start) => {
      this.#waiting.add({ bytes, start });
      this.#startWaiting();
    });
    try {
      await store();
    } finally {
      this.#storingBytes -= bytes;
      this.#startWaiting();
    }
  }

  #startWaiting(): void {
    for (const batch of this.#waiting) {
      if (this.#storingBytes >= STORING_BYTES_MAX) return;
      this.#waiting.delete(batch);
      this.#storingBytes += batch.bytes;
      batch.start();
    }
  }
}
