/**
 * Wakes this process's waiting readers. Adding and removing a watch take constant time. Readers wake in batches, with
 * an event loop turn in between so that thousands of them do not starve other requests.
 */
import type { StreamId } from '../core/log/ids.ts';
import type { StreamWatch, Waker } from '../ports/waker.ts';

/** A few milliseconds of work. The unit is one reader that only sends a page. */
const BATCH_COST_MAX = 256;
/** A reader that also loads and encodes its page. */
const READ_COST = 8;

export function createLocalWaker(): Waker {
  const watches = new Map<StreamId, Set<LocalWatch>>();
  /** The wake queue. It is drained from `position`, and empty while no drain is scheduled. */
  let due: LocalWatch[] = [];
  let position = 0;

  function wakeBatch(): void {
    let previous: object | undefined;
    for (let cost = 0; cost < BATCH_COST_MAX; position++) {
      const watch = due[position];
      if (watch === undefined) break;
      cost += watch.sharesReads && watch.latest === previous ? 1 : READ_COST;
      previous = watch.latest;
      watch.wake();
    }
    if (2 * position >= due.length) [due, position] = [due.slice(position), 0];
    if (due.length > 0) setImmediate(wakeBatch);
  }

  return {
    wake(streamId) {
      const isDraining = due.length > 0;
      const wake = {};
      for (const watch of watches.get(streamId) ?? []) {
        watch.latest = wake;
        if (!watch.isQueued) due.push(watch);
        watch.isQueued = true;
      }
      if (!isDraining && due.length > 0) wakeBatch();
    },
    watch(streamId, options) {
      const ofStream = watches.getOrInsertComputed(streamId, () => new Set());
      const watch = new LocalWatch(options?.sharesReads ?? false, () => {
        ofStream.delete(watch);
        if (ofStream.size === 0 && watches.get(streamId) === ofStream) watches.delete(streamId);
      });
      ofStream.add(watch);
      return watch;
    },
  };
}

class LocalWatch implements StreamWatch {
  readonly sharesReads: boolean;
  latest: object | undefined;
  isQueued = false;
  #isClosed = false;
  readonly #unregister: () => void;
  /** Set by `wake` and cleared when `changed` resolves. */
  #isChanged = false;
  #wait: PromiseWithResolvers<void> | undefined;
  /** Its abort listener stays between waits, because a follower waits once per event. */
  #signal: AbortSignal | undefined;

  constructor(sharesReads: boolean, unregister: () => void) {
    this.sharesReads = sharesReads;
    this.#unregister = unregister;
  }

  wake(): void {
    this.isQueued = false;
    if (this.#isClosed) return;
    this.#isChanged = true;
    this.#resume();
  }

  lastWake(): object | undefined {
    return this.latest;
  }

  /** Concurrent callers share one promise. */
  changed(signal: AbortSignal): Promise<void> {
    this.#wait ??= Promise.withResolvers();
    const { promise } = this.#wait;
    if (this.#isChanged || signal.aborted) this.#resume();
    else if (signal !== this.#signal) this.#listenTo(signal);
    return promise;
  }

  /** Releases a pending waiter, which would otherwise hang. */
  close(): void {
    this.#isClosed = true;
    this.#resume();
    this.#listenTo(undefined);
    this.#unregister();
  }

  readonly #resume = (): void => {
    if (this.#wait === undefined) return;
    this.#wait.resolve();
    this.#wait = undefined;
    this.#isChanged = false;
  };

  #listenTo(signal: AbortSignal | undefined): void {
    this.#signal?.removeEventListener('abort', this.#resume);
    this.#signal = signal;
    signal?.addEventListener('abort', this.#resume);
  }
}
