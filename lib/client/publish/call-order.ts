/** Keeps publishes in the order of their calls while asynchronous validators run (SPEC LR12). */

export class CallOrder {
  /** For each destination, ends when its latest waiting call has had its turn. */
  readonly #lastCalls = new Map<string, Promise<void>>();

  /** Undefined if no call waits. Never rejects. */
  waiting(destination: string): Promise<void> | undefined {
    return this.#lastCalls.get(destination);
  }

  /** Undefined if the call can go on at once. Otherwise await it directly, which resumes before any later call. */
  turn(destination: string, checked: Promise<unknown> | undefined): Promise<unknown> | undefined {
    const before = this.waiting(destination);
    if (checked === undefined && before === undefined) return undefined;
    const turn = Promise.all([checked, before]);
    const last: Promise<void> = Promise.allSettled([before, turn]).then(() => {
      if (this.waiting(destination) === last) this.#lastCalls.delete(destination);
    });
    this.#lastCalls.set(destination, last);
    return turn;
  }
}
