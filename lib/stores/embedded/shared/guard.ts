/** Wraps each port call: rejects it if the store is closed, paces reads, converts their errors and invalidates caches. */
import type { Clock } from '../../../ports/clock.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import { toStoreError } from '../sqlite/sqlite-error.ts';
import type { LogReader } from '../streams/log-reader.ts';
import { ReadSlices } from './read-slices.ts';

interface GuardDependencies {
  readonly reader: LogReader;
  readonly closing: AbortSignal;
  readonly clock: Pick<Clock, 'elapsedMs'>;
}

export class Guard {
  readonly #dependencies: GuardDependencies;
  readonly #slices: ReadSlices;

  constructor(dependencies: GuardDependencies) {
    this.#dependencies = dependencies;
    this.#slices = new ReadSlices(dependencies.clock);
  }

  async read<Result>(work: () => Result): Promise<Result> {
    const pause = this.#slices.pause();
    if (pause !== undefined) await pause;
    this.#checkOpen();
    try {
      return work();
    } catch (error) {
      throw toStoreError(error, 'reading');
    }
  }

  async write<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#checkOpen();
    return await work();
  }

  /** Invalidates the read caches even if the write fails, because it may have taken effect. */
  async change<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await this.write(work);
    } finally {
      this.#dependencies.reader.clearCaches();
    }
  }

  #checkOpen(): void {
    if (!this.#dependencies.closing.aborted) return;
    throw unavailableError('the store is closed');
  }
}
