/** Finds the keys with the most failed messages, by reading those messages for a bounded time (SPEC S36). */
import type { OffsetRuns } from '../../core/groups/offset-runs.ts';
import { isCorrupt } from '../../ports/store-error.ts';
import type { WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { readStored } from '../queues/queued-messages.ts';
import { Pacer } from '../shared/paced.ts';
import type { LoadedGroup } from './load-group.ts';

export interface KeyCounts {
  /** The most frequent first. The key is null for the messages without one. */
  readonly items: readonly { readonly key: string | null; readonly count: number }[];
  /** The different keys that were seen. */
  readonly total: number;
  /** Not every failed message was read, so the counts may be too low and a key may be missing. */
  readonly isIncomplete: boolean;
}

const KEYS_MAX = 10;
const READ_MS_MAX = 5_000;
/** Bounds the memory for different keys. */
const KEY_BYTES_MAX = 16_000_000;
const ENTRY_BYTES = 100;

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export class KeyCounter {
  readonly #components: Components;
  readonly #counts = new Map<string | null, number>();
  #bytes = 0;
  #endMs: number | undefined;
  #isIncomplete = false;

  constructor(components: Components) {
    this.#components = components;
  }

  add(record: WireRecord): void {
    const key = record.key === undefined ? null : decoder.decode(record.key);
    const known = this.#counts.get(key);
    if (known === undefined) this.#bytes += ENTRY_BYTES + (record.key?.length ?? 0);
    if (known === undefined && this.#bytes > KEY_BYTES_MAX) this.#isIncomplete = true;
    else this.#counts.set(key, (known ?? 0) + 1);
  }

  /** The calls share one time limit. Damaged messages leave the count incomplete, because their errors are still worth showing. */
  async read(loaded: LoadedGroup, runs: OffsetRuns): Promise<void> {
    const { log, clock } = this.#components;
    this.#endMs ??= clock.elapsedMs() + READ_MS_MAX;
    const pacer = new Pacer(clock);
    if (runs.length === 0 || this.#isOutOfTime(this.#endMs)) return;
    try {
      for await (const messages of readStored(log, loaded, runs)) {
        if (this.#isOutOfTime(this.#endMs)) return;
        for (const { record } of messages) this.add(record);
        await pacer.yieldIfDue();
      }
    } catch (error) {
      if (!isCorrupt(error)) throw error;
      this.#isIncomplete = true;
    }
  }

  #isOutOfTime(endMs: number): boolean {
    const isOver = this.#components.clock.elapsedMs() >= endMs;
    this.#isIncomplete ||= isOver;
    return isOver;
  }

  /** `isCut` if the caller has left out failed messages. */
  result(isCut: boolean): KeyCounts {
    const all = Array.from(this.#counts, ([key, count]) => ({ key, count }));
    return {
      items: all.sort((a, b) => b.count - a.count).slice(0, KEYS_MAX),
      total: all.length,
      isIncomplete: isCut || this.#isIncomplete,
    };
  }
}
