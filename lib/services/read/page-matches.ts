/**
 * Collects matching messages into a page (SPEC F7, LR4). Each run of consecutive matches becomes a chunk, so
 * renderers need no knowledge of filters.
 */
import { offset } from '../../core/log/ids.ts';
import type { ScannedChunks, StoredChunk } from '../../ports/log-store.ts';
import { recordStart, skipRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { detached } from './detached-chunk.ts';
import type { PageBounds, Slices } from './page-slices.ts';

/** Tests the record at the reader's position without advancing the reader. */
export type RecordMatcher = (reader: VarintReader) => boolean;

export class MatchCollector {
  readonly #bounds: PageBounds;
  readonly #matches: RecordMatcher;
  readonly #chunks: StoredChunk[] = [];
  #count = 0;
  #bytes = 0;
  #next: number;
  #nextTimeMs: number | undefined;

  constructor(bounds: PageBounds, matches: RecordMatcher) {
    this.#bounds = bounds;
    this.#matches = matches;
    this.#next = bounds.from;
  }

  /** The first offset not yet scanned. */
  get next(): number {
    return this.#next;
  }

  /** How full the page is, from 0 to 1. */
  get filled(): number {
    return Math.max(this.#count / this.#bounds.limit, this.#bytes / this.#bounds.bytesMax);
  }

  /** Returns the reason that the page ended, or undefined if scanning should continue. */
  add({ chunks, end }: ScannedChunks): Slices['ended'] | undefined {
    for (const chunk of chunks) {
      this.#skipTo(chunk.base);
      if (chunk.timeMs >= (this.#bounds.untilMs ?? Number.POSITIVE_INFINITY)) return 'until';
      const ended = this.#addChunk(chunk);
      if (ended === 'bytes') this.#nextTimeMs = chunk.timeMs;
      if (ended !== undefined) return ended;
    }
    this.#skipTo(end);
    return this.#next >= this.#bounds.end ? 'chunks' : undefined;
  }

  finish(ended: Slices['ended']): Slices {
    return {
      chunks: this.#chunks,
      count: this.#count,
      bytes: this.#bytes,
      next: offset(this.#next),
      ended,
      ...(this.#nextTimeMs !== undefined && { nextTimeMs: this.#nextTimeMs }),
    };
  }

  #skipTo(end: number): void {
    this.#next = Math.max(this.#next, Math.min(end, this.#bounds.end));
  }

  #addChunk(chunk: StoredChunk): Slices['ended'] | undefined {
    const first = this.#next;
    const end = Math.min(chunk.base + chunk.count, this.#bounds.end);
    const reader = new VarintReader(chunk.records, recordStart(chunk.records, first - chunk.base));
    const run = new Run(chunk);
    let ended: Slices['ended'] | undefined;
    for (let at = first; at < end && ended === undefined; at++) {
      if (this.#matches(reader)) {
        ended = this.#take(run, reader, at);
      } else {
        this.#close(run);
        reader.skip(reader.next('record length'), 'record');
      }
      if (ended !== 'bytes') this.#next = at + 1;
    }
    this.#close(run);
    return ended;
  }

  #take(run: Run, reader: VarintReader, at: number): Slices['ended'] | undefined {
    const { limit, bytesMax, firstBytesMax } = this.#bounds;
    const start = reader.position;
    const size = skipRecord(reader);
    const isAllowed = this.#count === 0 && size <= firstBytesMax;
    if (this.#bytes + size > bytesMax && !isAllowed) return 'bytes';
    run.add({ at, size, start, end: reader.position });
    this.#count++;
    this.#bytes += size;
    return this.#count >= limit ? 'limit' : undefined;
  }

  #close(run: Run): void {
    const chunk = run.take();
    if (chunk !== undefined) this.#chunks.push(chunk);
  }
}

interface RunRecord {
  readonly at: number;
  readonly size: number;
  /** Byte range in the chunk's records. */
  readonly start: number;
  readonly end: number;
}

/** Consecutive messages of one chunk. */
class Run {
  readonly #chunk: StoredChunk;
  #base = 0;
  #count = 0;
  #bytes = 0;
  #start = 0;
  #end = 0;

  constructor(chunk: StoredChunk) {
    this.#chunk = chunk;
  }

  add({ at, size, start, end }: RunRecord): void {
    if (this.#count === 0) [this.#base, this.#start] = [at, start];
    this.#count++;
    this.#bytes += size;
    this.#end = end;
  }

  /** Returns the run as a chunk, or undefined if it is empty, and resets it. */
  take(): StoredChunk | undefined {
    const [count, bytes] = [this.#count, this.#bytes];
    if (count === 0) return undefined;
    [this.#count, this.#bytes] = [0, 0];
    if (count === this.#chunk.count) return detached(this.#chunk);
    const records = this.#chunk.records.subarray(this.#start, this.#end);
    const { timeMs, jsonChecked } = this.#chunk;
    return detached({ base: offset(this.#base), timeMs, count, bytes, records, jsonChecked });
  }
}
