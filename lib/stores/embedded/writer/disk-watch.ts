/** Remembers the writes that met an I/O error or a lack of space, to report the state of the disk (SPEC FD7, FD30). */

import type { DatabaseSync } from 'node:sqlite';
import type { Clock } from '../../../ports/clock.ts';
import type { Disk, DiskSpace } from '../../../ports/disk.ts';
import type { Append } from '../../../ports/log-store.ts';
import { isDiskFailure, isDiskFull, unavailableError } from '../../../ports/store-error.ts';
import { REQUEST_BYTES_MAX } from '../../../wire/request-limits.ts';
import { diskSpace, missingBytes, spaceNeedOf } from '../sqlite/disk-space.ts';
import type { StoreWriter } from './store-writer.ts';

/** Smaller publishes can succeed between the retries of a large one, so they clear its refusal only after this time. */
const REFUSAL_KEPT_MS = 60_000;

/** A step is written twice, and several must fit in half of the reserve. */
const DEAD_LETTER_STEPS_IN_RESERVE = 16;

interface DiskWatchDependencies {
  readonly writer: StoreWriter;
  readonly reading: DatabaseSync;
  readonly folder: string;
  readonly clock: Pick<Clock, 'elapsedMs'>;
}

interface Refusal {
  readonly bytes: number;
  /** On the elapsed clock. */
  readonly atMs: number;
}

export class DiskWatch implements StoreWriter, Disk {
  readonly #dependencies: DiskWatchDependencies;
  #hasFailed = false;
  #hasAccepted = false;
  #refusedPublish: Refusal | undefined;
  #refusedDeadLetterBytes = 0;

  constructor(dependencies: DiskWatchDependencies) {
    this.#dependencies = dependencies;
  }

  readonly call: StoreWriter['call'] = (method, ...args) => {
    const writing = this.#dependencies.writer.call(method, ...args);
    const isCommit = method === 'commit' || method === 'commitWithChanges';
    writing.then(
      () => {
        if (isCommit) this.#noteAccepted();
      },
      (error: unknown) => {
        this.#hasFailed ||= isDiskFailure(error);
        if (isCommit && isDiskFull(error)) this.#noteRefused(args[0] as readonly Append[]);
      },
    );
    return writing;
  };

  close(): Promise<void> {
    return this.#dependencies.writer.close();
  }

  /** An unready server gets no other writes, so only this one can show that the disk has recovered. */
  async checkWrites(): Promise<void> {
    if (!this.#hasFailed) return;
    try {
      await this.#dependencies.writer.call('probeDisk');
      this.#hasFailed = false;
    } catch (error) {
      // Consumers can drain a full disk.
      if (!isDiskFull(error)) throw unavailableError('the disk cannot be written', error);
    }
  }

  space(): DiskSpace {
    const { reading, folder } = this.#dependencies;
    const space = diskSpace(folder);
    const refusedBytes = this.#refusedPublish?.bytes;
    // A restart forgets a refusal, so until the first publish there must be room for a large one.
    const assumedBytes = this.#hasAccepted ? 0 : Math.min(REQUEST_BYTES_MAX, space.reserved / 2);
    const publish = { bytes: refusedBytes ?? assumedBytes };
    const deadLetters = { bytes: this.#refusedDeadLetterBytes, isDeadLetter: true };
    return {
      freeBytes: space.free,
      reservedBytes: space.reserved,
      refusedBytes: refusedBytes ?? 0,
      missingForPublish: missingBytes(reading, space, publish),
      missingForDeadLetters: missingBytes(reading, space, deadLetters),
    };
  }

  deadLetterStepBytes(): number {
    const { reserved } = diskSpace(this.#dependencies.folder);
    // Some file systems report no size.
    return reserved > 0 ? reserved / DEAD_LETTER_STEPS_IN_RESERVE : Number.POSITIVE_INFINITY;
  }

  #noteAccepted(): void {
    this.#hasAccepted = true;
    const refusal = this.#refusedPublish;
    if (refusal && this.#dependencies.clock.elapsedMs() - refusal.atMs >= REFUSAL_KEPT_MS)
      this.#refusedPublish = undefined;
  }

  #noteRefused(appends: readonly Append[]): void {
    const { bytes, isDeadLetter } = spaceNeedOf(appends);
    if (isDeadLetter) this.#refusedDeadLetterBytes = bytes;
    else this.#refusedPublish = { bytes, atMs: this.#dependencies.clock.elapsedMs() };
  }
}
