/**
 * Makes the large pieces of a process take turns. Eight at once would share the read window and the CPU, so that a run
 * could end before any of them is stored, and they would need most of a function's memory.
 */
import { Slots } from '../shared/slots.ts';

const SLOTS = 8;
/** From half of the object limit on, no further piece starts. Each request costs milliseconds of CPU time. */
const SLOTS_FOR_OBJECTS = 2 * SLOTS;
/** Three pieces at their byte limit are in memory at once. */
const SLOTS_FOR_BYTES = 3;

/** A piece's input, as fractions of its limits. */
export interface PieceSize {
  readonly objects: number;
  readonly bytes: number;
}

export class PackingTurns {
  #slots = new Slots(SLOTS);
  #signal: AbortSignal | undefined;
  readonly #memoryShare: number;

  /** Less memory also means less CPU time, so pieces weigh more by both measures. */
  constructor(memoryShare = 1) {
    this.#memoryShare = memoryShare;
  }

  /** The same turns, for work that stops waiting when the signal aborts. */
  until(signal: AbortSignal): PackingTurns {
    const turns = new PackingTurns(this.#memoryShare);
    turns.#slots = this.#slots;
    turns.#signal = signal;
    return turns;
  }

  /** A small piece never waits. */
  async run<Result>({ objects, bytes }: PieceSize, pack: () => Promise<Result>): Promise<Result> {
    // A smaller function needs as much for the runtime and its other tasks, so the room for pieces shrinks faster.
    const byBytes = (SLOTS_FOR_BYTES * Math.min(bytes, 1)) / this.#memoryShare;
    const slots = Math.max(SLOTS_FOR_OBJECTS * objects, byBytes);
    const weight = Math.ceil(slots / this.#memoryShare);
    if (weight <= 1) return await pack();
    const signal = this.#signal;
    signal?.throwIfAborted();
    return await new Promise((resolve, reject) => {
      const giveUp = (): void => reject(signal?.reason);
      signal?.addEventListener('abort', giveUp);
      // A rejection inside the slots would fail every later piece.
      void this.#slots.run(async () => {
        signal?.removeEventListener('abort', giveUp);
        if (!signal?.aborted) await pack().then(resolve, reject);
      }, weight);
    });
  }
}
