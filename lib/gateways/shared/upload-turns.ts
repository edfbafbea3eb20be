/**
 * Bounds the memory of large messages: only a few connections of a server upload them at a time, and the others wait
 * with their sockets paused (SPEC AM19, MT17).
 */

/** Storing a message takes about five copies of it. */
const TURNS_MAX = 4;

export interface Turn {
  readonly isGranted: boolean;
  /** The messages that share the turn. It ends with the last. */
  messages: number;
  end(): void;
}

export class UploadTurns {
  /** In order of arrival. The first ones are granted. */
  readonly #turns = new Map<{ isGranted: boolean }, () => void>();
  readonly #max: number;

  constructor(max = TURNS_MAX) {
    this.#max = max;
  }

  get hasWaiting(): boolean {
    return this.#turns.size > this.#max;
  }

  /** Calls `onGranted` unless the turn is granted at once. */
  take(onGranted: () => void): Turn {
    const turn = {
      isGranted: this.#turns.size < this.#max,
      messages: 0,
      end: () => {
        this.#turns.delete(turn);
        for (const [next, notify] of this.#turns.entries().take(this.#max)) {
          if (next.isGranted) continue;
          next.isGranted = true;
          notify();
        }
      },
    };
    this.#turns.set(turn, onGranted);
    return turn;
  }
}
