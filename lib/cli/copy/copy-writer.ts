/** Appends a copy's batches so that each message is stored once, also after a lost response or a failed partition (SPEC CP2). */

import type { Stream } from '../../client/resources/stream.ts';
import type { SuperStream } from '../../client/resources/super-stream.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { quote } from '../../core/quote.ts';
import { MESSAGES_PER_REQUEST_MAX } from '../../wire/request-limits.ts';
import { type Line, LineError, type Totals, Upload } from '../shared/upload.ts';
import { destinationHeaders } from './deduplication.ts';
import { type Destination, loadRecords } from './destination.ts';
import { latestRecord, type Records, storedBelow } from './progress.ts';

/** Each partition checks these for itself, if it deduplicates. */
const CONTENT_CODES: readonly string[] = ['too_many_messages', 'invalid_request'];

/** Runs work on the destination, with retries. */
export type Attempt = <Result>(work: () => Promise<Result>) => Promise<Result>;

interface WriterOptions {
  readonly copyId: string;
  readonly records: Records;
  /** The destination's deduplication must skip no message. */
  readonly keepsDuplicates: boolean;
  readonly attempt: Attempt;
  /** Prints each warning once. */
  readonly warn: (message: string) => void;
}

/** The record that holds the highest source offset that is known to be copied or not selected. */
interface LatestRecord {
  readonly partition: number;
  readonly publisher: string;
  /** -1 if there is no record. */
  readonly offset: number;
  readonly epoch: number;
}

interface PartitionResult {
  readonly duplicates: number;
}

/** The results of the other partitions, if one refused the content of its messages. */
function partialResults(error: unknown): readonly PartitionResult[] | undefined {
  if (!(error instanceof ClientError && CONTENT_CODES.includes(error.code))) return undefined;
  const { partitions } = error.details;
  return Array.isArray(partitions) ? partitions : undefined;
}

function isRefusal(error: unknown): boolean {
  return error instanceof ClientError && error.sideEffects === 'none';
}

export class CopyWriter {
  readonly #destination: Destination;
  readonly #options: WriterOptions;
  readonly #upload = new Upload((lines) => this.#send(lines), MESSAGES_PER_REQUEST_MAX);
  #records: Records;
  #duplicates = 0;
  #unanswered = 0;
  #next = 0;
  #latest: LatestRecord;
  #publisher = '';

  constructor(destination: Destination, options: WriterOptions) {
    const { records } = options;
    const latest = latestRecord(records);
    this.#destination = destination;
    this.#options = options;
    this.#records = records;
    this.#latest = {
      partition: latest ? records.indexOf(latest) : -1,
      publisher: latest?.name ?? '',
      offset: latest?.publishing_id ?? -1,
      epoch: latest?.epoch ?? 0,
    };
  }

  get hasProgress(): boolean {
    return this.#latest.offset >= 0;
  }

  get totals(): Totals {
    const { totals } = this.#upload;
    // A batch that only some partitions have taken counts for its duplicates, but not yet as stored.
    const stored = Math.max(totals.stored - this.#duplicates, 0);
    return { ...totals, stored, duplicates: this.#duplicates };
  }

  /** How many messages were in the last request, if its result is unknown. */
  get unanswered(): number {
    return this.#unanswered;
  }

  /** The source offset after the last message that this run has written, or 0. */
  get next(): number {
    return this.#next;
  }

  async write(batch: readonly Line[], publisher: string): Promise<void> {
    this.#publisher = publisher;
    const lines = this.#missing(batch);
    // A request of one message records that the ones before it have reached all their partitions.
    const parts =
      this.#destination.partitions.length > 1 ? [lines.slice(0, -1), lines.slice(-1)] : [lines];
    try {
      for (const part of parts) await this.#upload.send(part);
    } catch (error) {
      if (!(error instanceof LineError)) throw error;
      const advice =
        storedBelow(this.#records) > error.line
          ? 'other partitions already have later messages, which --from would double, so copy to a new super stream that accepts it'
          : `to leave it out, continue with --from ${error.line + 1}`;
      throw new Error(
        `the message at offset ${error.line} was refused: ${error.message}; ${advice}`,
        { cause: error },
      );
    }
  }

  /** Records that every selected message up to this offset is stored. */
  async passOver(offset: number, publisher: string): Promise<void> {
    if (offset <= this.#latest.offset) return;
    // A stream's progress needs no epoch, and a higher one would fence a slower run.
    const epoch = this.#destination.partitions.length > 1 ? offset : this.#latest.epoch;
    try {
      await this.#options.attempt(async () => {
        await this.#requireProgress();
        await this.#target.publish([], { publisher, epoch, skipThrough: offset });
      });
      this.#latest = { partition: 0, publisher, offset, epoch };
    } catch (error) {
      const isOvertaken = error instanceof ClientError && error.code === 'publisher_fenced';
      if (!isOvertaken) throw error;
    }
  }

  get #target(): Stream | SuperStream {
    const { client, name, isSuperStream } = this.#destination;
    return isSuperStream ? client.superStream(name) : client.stream(name);
  }

  /** The service would skip the others too, but would count them as duplicates. */
  #missing(lines: readonly Line[]): readonly Line[] {
    const end = storedBelow(this.#records);
    return lines.filter(
      (line) =>
        line.number >= end ||
        line.number > (this.#records[this.#destination.partitionOf(line)]?.publishing_id ?? -1),
    );
  }

  async #send(lines: readonly Line[]): Promise<Partial<Totals>> {
    const { attempt, copyId } = this.#options;
    let wasSent = false;
    let isStored = false;
    // If only some partitions refuse, the rest is sent alone. Refused as a whole, it is then split by the upload.
    const sendMissing = async (): Promise<boolean> => {
      await this.#requireProgress();
      if (wasSent) this.#records = (await loadRecords(this.#destination, copyId, true)).records;
      wasSent = true;
      const missing = this.#missing(lines);
      if (missing.length < this.#unanswered) await this.#warnOfUncounted();
      this.#unanswered = 0;
      return await this.#publish(missing);
    };
    while (!isStored) isStored = await attempt(sendMissing);
    const last = lines.at(-1);
    if (last) {
      this.#next = last.number + 1;
      const partition = this.#destination.partitionOf(last);
      this.#latest = {
        ...this.#latest,
        partition,
        publisher: this.#publisher,
        offset: last.number,
      };
    }
    return { stored: lines.length };
  }

  /** Returns false if some partitions stored their messages, and one refused the content of its own. */
  async #publish(lines: readonly Line[]): Promise<boolean> {
    const [first] = lines;
    if (first === undefined) return true;
    const { keepsDuplicates } = this.#options;
    const asCopy = { copied: true, ...(keepsDuplicates && { keepDuplicates: true }) };
    const epoch = first.number;
    try {
      const result = await this.#target.publish(
        lines.map(({ message }) => message),
        { publisher: this.#publisher, epoch, ...asCopy },
      );
      this.#countDuplicates([result].flat());
      this.#latest = { ...this.#latest, epoch };
      return true;
    } catch (error) {
      const partitions = partialResults(error);
      if (partitions === undefined) {
        this.#unanswered = isRefusal(error) ? 0 : lines.length;
        throw error;
      }
      this.#countDuplicates(partitions);
      return false;
    }
  }

  /** Only a publish's response tells which of its messages were duplicates. */
  async #warnOfUncounted(): Promise<void> {
    const { keepsDuplicates, warn } = this.#options;
    if (keepsDuplicates || (await destinationHeaders(this.#destination)).length === 0) return;
    warn(
      'a response of the destination was lost; if it skipped duplicates in that request, the summary counts them as copied',
    );
  }

  #countDuplicates(results: readonly PartitionResult[]): void {
    for (const { duplicates } of results) this.#duplicates += duplicates || 0;
  }

  /** Appending to a destination that has lost earlier messages would leave a hole that no later run fills. */
  async #requireProgress(): Promise<void> {
    const { client, partitions } = this.#destination;
    const stream = partitions[this.#latest.partition]?.stream;
    if (stream === undefined) return;
    const record = await client
      .stream(stream)
      .describePublisher(this.#latest.publisher)
      .catch((error: unknown): undefined => {
        if (!(error instanceof ClientError && error.code === 'publisher_not_found')) throw error;
      });
    if (record !== undefined && record.publishing_id >= this.#latest.offset) return;
    throw new Error(
      `${quote(stream)} has lost the progress of this copy: it was evicted, or the destination was recreated or restored; run the command again, which continues only if that is safe`,
    );
  }
}
