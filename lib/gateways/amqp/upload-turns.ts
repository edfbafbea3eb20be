/**
 * Bounds the memory of large messages: only a few connections of a server upload them at a time, and the others wait
 * with their sockets paused (SPEC AM19).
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

  get hasWaiting(): boolean {
    return this.#turns.size > TURNS_MAX;
  }

  /** Calls `onGranted` unless the turn is granted at once. */
  take(onGranted: () => void): Turn {
    const turn = {
      isGranted: this.#turns.size < TURNS_MAX,
      messages: 0,
      end: () => {
        this.#turns.delete(turn);
        for (const [next, notify] of this.#turns.entries().take(TURNS_MAX)) {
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
