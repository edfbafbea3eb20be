/** Writes new files in batches, each after one manifest has reserved all of its files (SPEC AR4). */
import { forEachAtOnce } from './at-once.ts';
import type { Journal } from './journal.ts';
import type { Reservation, StreamPosition } from './manifests.ts';
import { offsetsIn } from './rows.ts';
import { type ArchiveStore, pathFrom, sha256 } from './stored-files.ts';
import { type NewFile, StreamProblem } from './stream-files.ts';

/** These bound the memory, and the work that is left at a deadline. */
const BATCH_BYTES = 8 * 1024 * 1024;
const BATCH_FILES = 500;

/** What this run has written itself. */
export interface Written {
  files: number;
  messages: number;
}

export class FileBatches {
  /** The streams for which `adopt` has reserved a further file. */
  readonly extended = new Set<StreamPosition>();
  readonly #store: ArchiveStore;
  readonly #journal: Journal;
  readonly #written: Written;
  readonly #waiting: { readonly stream: StreamPosition; readonly file: NewFile }[] = [];
  #waitingBytes = 0;
  /** Stays rejected after a failure. */
  #lastFlush: Promise<void> = Promise.resolve();

  constructor(store: ArchiveStore, journal: Journal, written: Written) {
    this.#store = store;
    this.#journal = journal;
    this.#written = written;
  }

  /** Reserves the file before it first waits, so that a manifest has the reservation if it has the new position. */
  async add(stream: StreamPosition, file: NewFile): Promise<void> {
    stream.reserved.push(file.reservation);
    this.#waiting.push({ stream, file });
    this.#waitingBytes += file.bytes.length;
    if (this.#isFull()) await this.#inTurn(() => this.#isFull());
  }

  /** Saves every reservation, and writes the waiting files. */
  flush(): Promise<void> {
    return this.#inTurn(() => this.#waiting.length > 0 || this.extended.size > 0);
  }

  /** The file must be reserved in a stored manifest. If another run has written it, that one counts. */
  async write(stream: StreamPosition, { reservation, rows, bytes }: NewFile): Promise<void> {
    if (await this.#store.create(reservation.path, bytes)) {
      this.#written.files++;
      this.#written.messages += rows;
      this.#record(stream, reservation, { rows, bytes });
    } else if (!(await this.adopt(stream, reservation))) {
      throw new Error(`${reservation.path} was removed during the run; run again`);
    }
  }

  /** Records a reserved file that another run has written. Returns false if none has. */
  async adopt(stream: StreamPosition, reservation: Reservation): Promise<boolean> {
    const { path, first, next } = reservation;
    const bytes = await this.#store.read(path);
    if (bytes === undefined) return false;
    const offsets = await offsetsIn(bytes).catch(() => undefined);
    if (!offsets?.every((offset) => offset >= first && offset < next))
      throw new StreamProblem(`${path} is not the file that a run reserved; move it elsewhere`);
    const end = (offsets.at(-1) ?? next - 1) + 1;
    this.#record(stream, { ...reservation, next: end }, { rows: offsets.length, bytes });
    // Only the service can tell whether the messages after a short file are gone (SPEC AR16).
    if (end < next) {
      stream.reserved.push({ ...reservation, path: pathFrom(path, end), first: end });
      this.extended.add(stream);
    }
    return true;
  }

  #record(
    stream: StreamPosition,
    reservation: Reservation,
    { rows, bytes }: Pick<NewFile, 'rows' | 'bytes'>,
  ): void {
    this.#journal.recordFile(stream, { ...reservation, rows, sha256: sha256(bytes) });
    const { first, next } = reservation;
    const missing = next - first - rows;
    if (missing > 0) this.#journal.recordEvent(stream, { kind: 'gap', first, next, missing });
  }

  #isFull(): boolean {
    return this.#waiting.length >= BATCH_FILES || this.#waitingBytes >= BATCH_BYTES;
  }

  #inTurn(isDue: () => boolean): Promise<void> {
    this.#lastFlush = this.#lastFlush.then(async () => {
      if (!isDue()) return;
      const batch = this.#waiting.splice(0);
      this.#waitingBytes = 0;
      await this.#journal.commit();
      await forEachAtOnce(batch, ({ stream, file }) => this.write(stream, file));
    });
    return this.#lastFlush;
  }
}
