/**
 * Chooses the thread for each write. A worker keeps syncs off the event loop, but costs about 20 MiB and two context
 * switches per call. It therefore runs only while writes are frequent or slow, and on a fast disk a lone small commit or
 * the changes of groups bypass it. A write runs inline only while the worker has none, so writes stay in order and never contend for the lock.
 */
import type { Append } from '../../../ports/log-store.ts';
import type { StoreWriter } from './store-writer.ts';

export const SMALL_BYTES_MAX = 128 * 1024;
/** How long a small commit may block the event loop on average. */
const SMALL_MS_MAX = 2;
/** The weight of the latest small commit in that average. */
const SMOOTHING = 1 / 16;
/** Caps each sample, so that one checkpoint or stall is not mistaken for a slow disk. */
const SAMPLE_MS_MAX = 4 * SMALL_MS_MAX;

/** The worker starts once other writes have blocked the event loop for this long, beyond the tolerated share. */
const BLOCKED_MS_MAX = 20;
const TOLERATED_SHARE = 0.02;
const IDLE_MS_MAX = 60_000;

export interface AdaptiveWriterDependencies {
  readonly inline: StoreWriter;
  startThread(): Promise<StoreWriter>;
  /** Receives a failure to start or stop the worker. Writes continue inline. */
  failed(error: unknown): void;
  elapsedMs(): number;
  /** The part of the latest inline write that waited for the disk. */
  latestSyncMs(): number;
}

export class AdaptiveWriter implements StoreWriter {
  readonly #dependencies: AdaptiveWriterDependencies;
  /** Set while the worker accepts calls. */
  #thread: StoreWriter | undefined;
  /** Set from the decision to start the worker until it is stopped. */
  #idleTimer: NodeJS.Timeout | undefined;
  /** The last start or stop. Never rejects. */
  #transition: Promise<void> = Promise.resolve();
  #turn: NodeJS.Immediate | undefined;
  #isClosed = false;
  #threadCalls = 0;
  readonly #averageMs = { commit: 0, groups: 0 };
  #blockedMs = 0;
  #blockedAtMs = 0;

  constructor(dependencies: AdaptiveWriterDependencies) {
    this.#dependencies = dependencies;
  }

  readonly call: StoreWriter['call'] = async (method, ...args) => {
    const { inline, elapsedMs } = this.#dependencies;
    if (method === 'rewrite') await this.#awaitThread();
    const kind = this.#threadCalls === 0 ? smallKindOf(method, args[0]) : undefined;
    const isQuick = kind !== undefined && this.#averageMs[kind] <= SMALL_MS_MAX;
    const thread = isQuick ? undefined : this.#thread;
    const startMs = elapsedMs();
    if (thread !== undefined) this.#threadCalls++;
    try {
      return await (thread ?? inline).call(method, ...args);
    } finally {
      const endMs = elapsedMs();
      if (kind) this.#sample(kind, endMs - startMs, thread === undefined);
      if (thread === undefined) {
        if (!isQuick) this.#noteBlocked(startMs, endMs);
        // Otherwise a caller that writes in a loop would never yield to other requests.
        if (this.#hasWrittenInTurn()) await new Promise((resolve) => setImmediate(resolve));
      } else {
        this.#threadCalls--;
        this.#idleTimer?.refresh();
      }
    }
  };

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopThread();
    await this.#transition;
    await this.#dependencies.inline.close();
  }

  /** Whether an earlier inline write ran since the event loop last turned. */
  #hasWrittenInTurn(): boolean {
    if (this.#turn !== undefined) return true;
    this.#turn = setImmediate(() => {
      this.#turn = undefined;
    });
    return false;
  }

  #sample(kind: SmallKind, callMs: number, isInline: boolean): void {
    const average = this.#averageMs[kind];
    // Copying the changes of groups to the worker costs as much as applying them, so only a slow disk justifies it.
    const ms = kind === 'groups' ? this.#dependencies.latestSyncMs() : callMs;
    // Under load, a call to the worker also waits for the event loop. The average decays until a call runs inline again.
    this.#averageMs[kind] =
      kind === 'groups' && !isInline
        ? average * (1 - SMOOTHING ** 2)
        : average + (Math.min(ms, SAMPLE_MS_MAX) - average) * SMOOTHING;
  }

  #noteBlocked(startMs: number, endMs: number): void {
    const tolerated = (startMs - this.#blockedAtMs) * TOLERATED_SHARE;
    this.#blockedMs = Math.max(this.#blockedMs - tolerated, 0) + (endMs - startMs);
    this.#blockedAtMs = endMs;
    if (this.#blockedMs > BLOCKED_MS_MAX && !this.#idleTimer && !this.#isClosed)
      this.#startThread();
  }

  /** For a write that is known to be long, so that reads go on meanwhile. */
  async #awaitThread(): Promise<void> {
    if (!this.#idleTimer && !this.#isClosed) this.#startThread();
    await this.#transition;
  }

  #startThread(): void {
    this.#idleTimer = setTimeout(() => {
      if (this.#threadCalls === 0) this.#stopThread();
    }, IDLE_MS_MAX).unref();
    this.#then(async () => {
      this.#thread = await this.#dependencies.startThread();
    });
  }

  #stopThread(): void {
    clearTimeout(this.#idleTimer);
    this.#idleTimer = undefined;
    this.#then(async () => {
      const thread = this.#thread;
      this.#thread = undefined;
      await thread?.close();
    });
  }

  #then(change: () => Promise<void>): void {
    this.#transition = this.#transition.then(change).catch(this.#dependencies.failed);
  }
}

type SmallKind = 'commit' | 'groups';

function smallKindOf(method: string, argument: unknown): SmallKind | undefined {
  if (method === 'changeGroups') return 'groups';
  const isCommit = method === 'commit' || method === 'commitWithChanges';
  const [only, other] = isCommit ? (argument as readonly Append[]) : [];
  return only && !other && only.batch.records.length <= SMALL_BYTES_MAX ? 'commit' : undefined;
}
