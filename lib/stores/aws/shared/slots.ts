/** Bounds concurrent requests. A task starts as soon as there is room, so a slow one holds up no other. */

export class Slots {
  #free: number;
  #failure: { readonly error: unknown } | undefined;
  readonly #waiting: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  /** Tasks start in order, and the last may overdraw the slots. After a failure, the rest fail without starting. */
  async run<Result>(task: () => Promise<Result>, weight = 1): Promise<Result> {
    await new Promise<void>((resolve) => {
      this.#waiting.push(() => {
        this.#free -= weight;
        resolve();
      });
      this.#admit();
    });
    try {
      if (this.#failure) throw this.#failure.error;
      return await task();
    } catch (error) {
      this.#failure = { error };
      throw error;
    } finally {
      this.#free += weight;
      this.#admit();
    }
  }

  #admit(): void {
    while (this.#free > 0 && this.#waiting.length > 0) this.#waiting.shift()?.();
  }
}

/** Waits for every task before it throws, so that none overlaps with a retry. */
export async function allEnded<Result>(tasks: readonly Promise<Result>[]): Promise<Result[]> {
  await Promise.allSettled(tasks);
  return await Promise.all(tasks);
}
