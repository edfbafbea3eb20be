/** A first-in, first-out semaphore that limits a worker's running handlers across all its claims. */
import { invalid } from '../shared/client-error.ts';

export function requireConcurrency(concurrency: number): void {
  if (!(concurrency >= 1)) throw invalid('concurrency', 'concurrency must be at least 1');
}

export class Slots {
  readonly #waiting: (() => void)[] = [];
  #free: number;
  #onFree: (() => void) | undefined;

  constructor(concurrency = 1) {
    requireConcurrency(concurrency);
    this.#free = Math.ceil(concurrency);
  }

  get free(): number {
    return this.#free;
  }

  async acquire(): Promise<void> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  release(): void {
    const next = this.#waiting.shift();
    if (next === undefined) this.#free++;
    (next ?? this.#onFree)?.();
  }

  /** Waits for a free slot without taking it. Supports one caller at a time. */
  async whenFree(): Promise<void> {
    if (this.#free > 0) return;
    await new Promise<void>((resolve) => {
      this.#onFree = resolve;
    });
  }
}
