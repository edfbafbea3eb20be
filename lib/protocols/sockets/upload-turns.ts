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
  /** `next` is the waiting turn that takes its place. The default is the oldest. */
  end(next?: Turn): void;
}

export class UploadTurns {
  readonly #granted = new Set<{ isGranted: boolean }>();
  /** In order of arrival. */
  readonly #waiting = new Map<{ isGranted: boolean }, () => void>();
  readonly #max: number;

  constructor(max = TURNS_MAX) {
    this.#max = max;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Calls `onGranted` unless the turn is granted at once. */
  take(onGranted: () => void): Turn {
    const turn = {
      isGranted: this.#granted.size < this.#max,
      messages: 0,
      end: (next?: Turn) => {
        this.#waiting.delete(turn);
        if (this.#granted.delete(turn)) this.#grant(next);
      },
    };
    if (turn.isGranted) this.#granted.add(turn);
    else this.#waiting.set(turn, onGranted);
    return turn;
  }

  #grant(turn = this.#waiting.keys().next().value): void {
    const onGranted = turn && this.#waiting.get(turn);
    if (!turn || !onGranted) return;
    this.#waiting.delete(turn);
    this.#granted.add(turn);
    turn.isGranted = true;
    onGranted();
  }
}
