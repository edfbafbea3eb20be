/**
 * Detects commits by other processes. All readers waiting on a stream share one poller, which backs
 * off while the stream is idle. Local commits wake readers immediately.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { StreamWatch, Waker } from '../../../ports/waker.ts';

/** A poll costs one read unit. The minimum sets the latency, the maximum the idle cost. */
export const POLL_MS_MIN = 200;
export const POLL_MS_MAX = 2_000;
const BACKOFF_FACTOR = 1.5;

export interface PollingWakerOptions {
  /** Wakes the readers of this process. */
  readonly local: Waker;
  readonly clock: Clock;
  /** Opaque strings that change with the stream; undefined if unknown or deleted. */
  readonly versions: StreamVersions;
}

export interface StreamVersions {
  /** The cached version, without a request. */
  cached(streamId: StreamId): string | undefined;
  current(streamId: StreamId): Promise<string | undefined>;
}

interface Poller {
  watches: number;
  readonly end: AbortController;
}

export function createPollingWaker({ local, clock, versions }: PollingWakerOptions): Waker {
  const pollers = new Map<StreamId, Poller>();

  async function poll(streamId: StreamId, { signal }: AbortController): Promise<void> {
    // Taken before the reader's first read, so no later change is missed.
    let version = versions.cached(streamId);
    let delayMs = POLL_MS_MIN;
    for (;;) {
      await clock.wait(delayMs, signal);
      if (signal.aborted) return;
      const now = await readVersion(streamId, version);
      const hasChanged = now !== version;
      version = now;
      delayMs = hasChanged ? POLL_MS_MIN : Math.min(delayMs * BACKOFF_FACTOR, POLL_MS_MAX);
      if (hasChanged) local.wake(streamId);
    }
  }

  /** A failed poll counts as no change. Readers see errors in their own reads. */
  async function readVersion(streamId: StreamId, before: string | undefined) {
    try {
      return await versions.current(streamId);
    } catch {
      return before;
    }
  }

  function begin(streamId: StreamId): Poller {
    const poller = { watches: 0, end: new AbortController() };
    pollers.set(streamId, poller);
    void poll(streamId, poller.end);
    return poller;
  }

  return {
    polls: true,
    wake: (streamId) => local.wake(streamId),
    watch(streamId, options) {
      const watch = local.watch(streamId, options);
      const poller = pollers.get(streamId) ?? begin(streamId);
      poller.watches++;
      return sharing(watch, () => {
        if (--poller.watches > 0) return;
        poller.end.abort();
        pollers.delete(streamId);
      });
    },
  };
}

function sharing(watch: StreamWatch, end: () => void): StreamWatch {
  let isOpen = true;
  return {
    changed: (signal) => watch.changed(signal),
    lastWake: () => watch.lastWake(),
    close() {
      watch.close();
      if (isOpen) end();
      isOpen = false;
    },
  };
}
