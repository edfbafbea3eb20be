/**
 * The cursors of a client's readers. An ack takes the parts of its consumer's reader, so that it can neither undo a
 * rewind nor pass a restore point, and stores that reader's selection (SPEC C8, C12, C15).
 */
import { type Cursor, parseCursor, writeCursor } from '../../wire/cursor.ts';
import type { ReportsGeneration, StartOptions } from './read.ts';

export interface Reader {
  readonly key: string;
  readonly stream: string;
  generation?: number | undefined;
  selection?: number | undefined;
  /** Its time applies only up to its offset. */
  reached?: Cursor | undefined;
}

type ReaderOptions = Pick<StartOptions, 'stream' | 'consumer' | 'commit' | 'generation'>;

type Items<Item> = AsyncGenerator<Item, void, void>;

const ENDED_MAX = 1_000;

const keyOf = (stream: string, consumer: string) => JSON.stringify([stream, consumer]);

/** The cursor of a message has no generation or selection, so its commit takes those of the reader, as an ack does. */
function completedCommit(options: ReaderOptions, reader: Reader | undefined): Cursor | undefined {
  const cursor = parseCursor(options.commit);
  if (cursor === undefined) return undefined;
  return {
    ...cursor,
    generation: cursor.generation ?? options.generation ?? reader?.generation,
    selection: cursor.selection ?? reader?.selection,
  };
}

export class RunningReaders {
  readonly #readers = new Set<Reader>();
  /** The last one of each consumer, oldest first. A program often sends a final ack after its loop. */
  readonly #ended = new Map<string, Reader>();

  /** The running reader that started last, or else the one that ended last. */
  latest(stream: string, consumer: string): Reader | undefined {
    const key = keyOf(stream, consumer);
    return [...this.#readers].findLast((reader) => reader.key === key) ?? this.#ended.get(key);
  }

  /** For a program that has learned the stored offset in another way, and continues from there. */
  forgetEnded(stream: string, consumer: string): void {
    this.#ended.delete(keyOf(stream, consumer));
  }

  /** Such a program also knows of the consumer's last rewind, which its acks must state. */
  noteRewind(stream: string, consumer: string, generation: number): void {
    this.#end({ key: keyOf(stream, consumer), stream, ...(generation > 0 && { generation }) });
  }

  /** For a program that has deleted the stream, or read it from `current`. Its acks may belong to that new source. */
  forgetSources(stream: string, current?: string): void {
    for (const reader of this.#ended.values())
      if (reader.stream === stream && reader.reached?.sourceId !== current)
        reader.reached = current === undefined ? undefined : { sourceId: current, offset: 0 };
  }

  /** Starts a reader, and tracks its generation. */
  run<Item, Options extends ReaderOptions>(
    options: Options,
    start: (options: Options & ReportsGeneration) => Items<Item>,
  ): Items<Item> {
    const { stream, consumer } = options;
    if (consumer === undefined) return start({ ...options, onCursor: this.#sourceWatcher(stream) });
    const commit = completedCommit(options, this.latest(stream, consumer));
    // If its first request fails, the next reader needs these for the same commit.
    const { generation, selection } = commit ?? {};
    const reader: Reader = { key: keyOf(stream, consumer), stream, generation, selection };
    const onGeneration = (stated: number) => {
      reader.generation = stated;
    };
    const onCursor = (cursor: Cursor): void => {
      if (reader.reached === undefined) reader.generation = cursor.generation ?? reader.generation;
      const isRestored =
        reader.reached !== undefined && reader.reached.sourceId !== cursor.sourceId;
      // A negative generation is an offset that the reader had reached, which the restore may have taken back.
      if (isRestored && reader.generation !== undefined)
        reader.generation = Math.max(reader.generation, 0);
      reader.selection = cursor.selection ?? reader.selection;
      reader.reached = cursor;
    };
    const completed = { ...options, ...(commit && { commit: writeCursor(commit) }) };
    return this.#tracked(reader, start({ ...completed, onGeneration, onCursor }));
  }

  /** A follower reports its source with every event, so only a change counts. */
  #sourceWatcher(stream: string): (cursor: Cursor) => void {
    let latest: string | undefined;
    return ({ sourceId }) => {
      if (sourceId !== latest) this.forgetSources(stream, sourceId);
      latest = sourceId;
    };
  }

  async *#tracked<Item>(reader: Reader, items: Items<Item>): Items<Item> {
    this.#readers.add(reader);
    try {
      yield* items;
    } finally {
      this.#readers.delete(reader);
      this.#end(reader);
    }
  }

  #end(reader: Reader): void {
    this.#ended.delete(reader.key);
    this.#ended.set(reader.key, reader);
    const [oldest = ''] = this.#ended.keys();
    if (this.#ended.size > ENDED_MAX) this.#ended.delete(oldest);
  }
}
