/**
 * The generations of a client's running readers. An ack sends the generation of its consumer's reader, so that it cannot
 * undo a rewind (SPEC C8).
 */
import type { ReportsGeneration } from './read.ts';

interface RunningReader {
  readonly stream: string;
  readonly consumer: string;
  generation?: number;
}

type Items<Item> = AsyncGenerator<Item, void, void>;

export class RunningReaders {
  readonly #readers = new Set<RunningReader>();

  /** Of the reader that started last. */
  generationOf(stream: string, consumer: string): number | undefined {
    return [...this.#readers].findLast(
      (reader) => reader.stream === stream && reader.consumer === consumer,
    )?.generation;
  }

  /** Starts a reader, and tracks its generation until it ends. */
  run<Item, Options extends { readonly stream: string; readonly consumer?: string }>(
    options: Options,
    start: (options: Options & ReportsGeneration) => Items<Item>,
  ): Items<Item> {
    const { stream, consumer } = options;
    if (consumer === undefined) return start(options);
    const reader: RunningReader = { stream, consumer };
    const onGeneration = (generation: number) => {
      reader.generation = generation;
    };
    return this.#tracked(reader, start({ ...options, onGeneration }));
  }

  async *#tracked<Item>(reader: RunningReader, items: Items<Item>): Items<Item> {
    this.#readers.add(reader);
    try {
      yield* items;
    } finally {
      this.#readers.delete(reader);
    }
  }
}
