/** Keeps many object requests open, because a single message is an object of its own and a page can have hundreds. */
import { assert } from '../../../core/assert.ts';

/** Enough to keep one core busy. Each needs a connection, whose handshake costs as much CPU time as several requests. */
export const WINDOW_OBJECTS = 32;
/** A read gets this many even if other reads fill the window. */
export const SHARE_OBJECTS = 16;
/**
 * A read that nothing waits for has one request open, and more only while its process has fewer than this. Further
 * ones would only queue for the CPU ahead of urgent work.
 */
export const BACKGROUND_OBJECTS = 8;
/** Per read. A larger object is requested alone. */
export const WINDOW_BYTES = 16 * 1024 * 1024;

export interface WindowEntry {
  readonly bytes: number;
  /** It counts as this many requests, 1 by default. */
  readonly weight?: number;
}

export interface WindowOptions {
  readonly windowBytes?: number;
  readonly isBackground?: boolean | undefined;
}

interface Limits {
  readonly bytes: number;
  readonly share: number;
  readonly objects: number;
}

/** A result that asks the window to request these entries instead, before any later one. */
export class Replacement<Entry> {
  readonly entries: readonly Entry[];

  constructor(entries: readonly Entry[]) {
    this.entries = entries;
  }
}

type Request<Entry, Loaded> = (entry: Entry) => Promise<Loaded | Replacement<Entry>>;

/** Shared by all reads of a process. */
export class ReadWindow {
  readonly #memoryShare: number;
  readonly #process = { open: 0 };

  constructor(memoryShare = 1) {
    this.#memoryShare = memoryShare;
  }

  /**
   * Yields the results in order. Any response starts the next request, so a slow one holds up no other. Requests end
   * with the iteration.
   */
  load<Entry extends WindowEntry, Loaded>(
    entries: readonly Entry[],
    request: Request<Entry, Loaded>,
    { windowBytes = WINDOW_BYTES, isBackground }: WindowOptions = {},
  ): AsyncGenerator<readonly [Entry, Loaded]> {
    const limits = {
      bytes: windowBytes * this.#memoryShare,
      share: isBackground ? 1 : SHARE_OBJECTS,
      objects: isBackground ? BACKGROUND_OBJECTS : WINDOW_OBJECTS,
    };
    return new WindowedRead(request, this.#process, limits).run(entries);
  }
}

interface Slot<Entry, Loaded> {
  readonly entry: Entry;
  /** Set from the request until the result is yielded. */
  loading: Promise<Loaded | Replacement<Slot<Entry, Loaded>>> | undefined;
}

class WindowedRead<Entry extends WindowEntry, Loaded> {
  readonly #request: Request<Entry, Loaded>;
  readonly #process: { open: number };
  readonly #limits: Limits;
  #slots: readonly Slot<Entry, Loaded>[] = [];
  #startedSlots = 0;
  /** Their bytes were counted for the entry that they replace. */
  readonly #replacing = new Set<Slot<Entry, Loaded>>();
  #open = 0;
  /** Requested and not yet yielded. */
  #bytes = 0;
  #isEnded = false;

  constructor(request: Request<Entry, Loaded>, process: { open: number }, limits: Limits) {
    this.#request = request;
    this.#process = process;
    this.#limits = limits;
  }

  async *run(entries: readonly Entry[]): AsyncGenerator<readonly [Entry, Loaded]> {
    this.#slots = entries.map((entry) => ({ entry, loading: undefined }));
    const stack = this.#slots.toReversed();
    try {
      this.#fill();
      for (let slot = stack.pop(); slot; slot = stack.pop()) {
        // The replacements of later entries can have taken every place.
        if (this.#replacing.has(slot)) this.#start(slot);
        const { entry, loading } = slot;
        assert(loading !== undefined, 'the window has not reached the next object');
        // Otherwise a packer would hold all of its input.
        slot.loading = undefined;
        const result = await loading;
        if (result instanceof Replacement) {
          stack.push(...result.entries.toReversed());
          continue;
        }
        yield [entry, result];
        this.#bytes -= entry.bytes;
        this.#fill();
      }
    } finally {
      this.#isEnded = true;
    }
  }

  #fill(): void {
    const { share, objects } = this.#limits;
    while (!this.#isEnded && (this.#open < share || this.#process.open < objects)) {
      const slot = this.#replacing.values().next().value ?? this.#admitNext();
      if (slot === undefined) return;
      this.#start(slot);
    }
  }

  #admitNext(): Slot<Entry, Loaded> | undefined {
    const slot = this.#slots[this.#startedSlots];
    if (slot === undefined) return undefined;
    if (this.#bytes > 0 && this.#bytes + slot.entry.bytes > this.#limits.bytes) return undefined;
    this.#bytes += slot.entry.bytes;
    this.#startedSlots++;
    return slot;
  }

  #start(slot: Slot<Entry, Loaded>): void {
    this.#replacing.delete(slot);
    slot.loading = this.#send(slot.entry);
    // The iteration throws the error when it gets there.
    slot.loading.catch(() => {});
  }

  async #send(entry: Entry): Promise<Loaded | Replacement<Slot<Entry, Loaded>>> {
    const { weight = 1 } = entry;
    this.#open += weight;
    this.#process.open += weight;
    try {
      const result = await this.#request(entry);
      if (!(result instanceof Replacement)) return result;
      const slots = result.entries.map((one: Entry) => ({ entry: one, loading: undefined }));
      for (const slot of slots) this.#replacing.add(slot);
      return new Replacement(slots);
    } catch (error) {
      this.#isEnded = true;
      throw error;
    } finally {
      this.#open -= weight;
      this.#process.open -= weight;
      this.#fill();
    }
  }
}
