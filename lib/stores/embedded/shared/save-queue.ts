/** Batches small writes that arrive in one turn of the event loop or during another write, so that they share one fsync. A batch fails as a whole. */
import { assert } from '../../../core/assert.ts';

/** A batch blocks commits, so it is limited to about 10 ms. */
const SAVES_MAX = 512;

interface Waiting<Save, Outcome> {
  readonly save: Save;
  resolve(outcome: Outcome): void;
  reject(error: unknown): void;
}

export class SaveQueue<Save, Outcome> {
  readonly #write: (saves: readonly Save[]) => Promise<readonly Outcome[]>;
  #waiting: Waiting<Save, Outcome>[] = [];
  #isWriting = false;
  /** Makes the next batch wait for one more turn, in which another write may take it along. */
  expectsCompany = false;

  constructor(write: (saves: readonly Save[]) => Promise<readonly Outcome[]>) {
    this.#write = write;
  }

  submit(save: Save): Promise<Outcome> {
    const { promise, resolve, reject } = Promise.withResolvers<Outcome>();
    this.#waiting.push({ save, resolve, reject });
    if (!this.#isWriting) void this.#writeAll();
    return promise;
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      await new Promise((resolve) => setImmediate(resolve));
      if (this.expectsCompany) await new Promise((resolve) => setImmediate(resolve));
      this.expectsCompany = false;
      await this.writeWith(this.#write);
    }
    this.#isWriting = false;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Writes the next batch now. Never rejects. */
  async writeWith(write: (saves: readonly Save[]) => Promise<readonly Outcome[]>): Promise<void> {
    const some = this.#waiting.splice(0, SAVES_MAX);
    if (some.length === 0) return;
    try {
      const outcomes = await write(some.map(({ save }) => save));
      assert(outcomes.length === some.length, 'a save without an outcome');
      for (const [index, outcome] of outcomes.entries()) some[index]?.resolve(outcome);
    } catch (error) {
      for (const { reject } of some) reject(error);
    }
  }
}
