/** Wakes this process's waiting receives when a group changes. A wake-up is only a hint to read again. */

import type { MemberName } from '../../core/groups/group.ts';
import type { Watch } from '../../ports/waker.ts';
import type { GroupReference } from './load-group.ts';

/**
 * Receives that found the group empty wait in line. Only the first watches for messages, so that the cost of a message
 * does not depend on the number of idle workers.
 */
export interface QueuedWatch extends Watch {
  /** Keeps an existing place. Returns whether this receive is first. */
  enter(): boolean;
  /** Wakes the new first receive. After a delivery it wakes two, so that a burst reaches all in a few rounds. */
  leave(hasDelivered: boolean): void;
}

export class GroupWatches {
  readonly #watches = new Map<string, Set<GroupWatch>>();
  readonly #lines = new Map<string, Map<GroupWatch, MemberName>>();

  wake(reference: GroupReference): void {
    for (const watch of this.#watches.get(keyOf(reference)) ?? []) watch.wake();
  }

  /** Also wakes the receives in line, or those of one member. */
  wakeAll(reference: GroupReference, member?: MemberName): void {
    this.wake(reference);
    for (const [watch, name] of this.#lines.get(keyOf(reference)) ?? [])
      if (member === undefined || member === name) watch.wake();
  }

  /** Call before reading the group, so that a change during the read is not missed. */
  watch(reference: GroupReference): Watch {
    const key = keyOf(reference);
    const all = this.#watches.get(key) ?? new Set();
    const watch = new GroupWatch(() => {
      all.delete(watch);
      if (all.size === 0 && this.#watches.get(key) === all) this.#watches.delete(key);
    });
    this.#watches.set(key, all.add(watch));
    return watch;
  }

  enqueue(reference: GroupReference, member: MemberName): QueuedWatch {
    const key = keyOf(reference);
    const watch = new GroupWatch(() => leave(false));
    const enter = () => {
      const line = this.#lines.getOrInsert(key, new Map()).set(watch, member);
      return line.keys().next().value === watch;
    };
    const leave = (hasDelivered: boolean): void => {
      const line = this.#lines.get(key);
      const wasFirst = line?.keys().next().value === watch;
      if (!line?.delete(watch)) return;
      if (line.size === 0) this.#lines.delete(key);
      if (wasFirst) line.keys().next().value?.wake();
      if (hasDelivered)
        for (const next of line
          .keys()
          .filter(({ isAsleep }) => isAsleep)
          .take(wasFirst ? 1 : 2))
          next.wake();
    };
    return Object.assign(watch, { enter, leave });
  }
}

/** Names cannot contain a newline. */
function keyOf({ stream, group }: GroupReference): string {
  return `${stream}\n${group}`;
}

class GroupWatch implements Watch {
  readonly close: () => void;
  #isChanged = false;
  #resume: (() => void) | undefined;

  constructor(close: () => void) {
    this.close = close;
  }

  get isAsleep(): boolean {
    return this.#resume !== undefined && !this.#isChanged;
  }

  wake(): void {
    this.#isChanged = true;
    this.#resume?.();
  }

  async changed(signal: AbortSignal): Promise<void> {
    if (!this.#isChanged && !signal.aborted) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#resume = resolve;
      signal.addEventListener('abort', () => resolve(), { once: true });
      await promise;
    }
    this.#resume = undefined;
    this.#isChanged = false;
  }
}
