/** Reads a stream through the public API, and cuts its messages into files (SPEC AR1, AR5). */

import type { Client, Gap, Message, Page, ReadOptions } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { asFields } from '../../wire/fields.ts';
import type { Reservation, StreamPosition } from './manifests.ts';
import { RowWriter } from './rows.ts';
import { DAY_MS, filePath } from './stored-files.ts';

/** With a size, the client keeps only two pages in memory. */
const PAGE_BYTES = 1024 * 1024;

export interface Source {
  readonly client: Client;
  readonly signal: AbortSignal;
}

export interface NewFile {
  readonly reservation: Reservation;
  readonly rows: number;
  readonly bytes: Buffer;
}

/** Each step moves the stream's position to `next`. */
export interface Step {
  readonly next: number;
  readonly sourceId: string;
  readonly file?: NewFile;
  readonly gap?: Gap;
  readonly isRollback?: true;
}

interface Draft {
  readonly path: string;
  readonly sourceId: string;
  readonly first: number;
  readonly day: number;
  readonly writer: RowWriter;
}

/** Stops only the stream that it concerns. */
export class StreamProblem extends Error {}

export function isVanished(error: unknown): boolean {
  return (
    error instanceof ClientError && ['stream_not_found', 'stream_recreated'].includes(error.code)
  );
}

/** Reads up to the stream's end. The caller applies each step to `stream` before it asks for the next. */
export async function* newSteps(source: Source, stream: StreamPosition): AsyncGenerator<Step> {
  for (;;) {
    const cutter = new FileCutter(stream);
    try {
      const start = { from: stream.next ?? 'first', sourceId: stream.source_id };
      for await (const page of pagesOf(source, stream, start)) yield* cutter.add(page);
      yield* cutter.end();
      return;
    } catch (error) {
      // What was read may exist nowhere else by now.
      yield* cutter.end();
      yield rollbackIn(error);
    }
  }
}

/** A file has consecutive offsets of one source and one day. */
class FileCutter {
  readonly #stream: StreamPosition;
  #draft: Draft | undefined;

  constructor(stream: StreamPosition) {
    this.#stream = stream;
  }

  async *add(page: Page): AsyncGenerator<Step> {
    const { gap, start: next } = page;
    const sourceId = sourceOf(page);
    if (gap || sourceId !== this.#draft?.sourceId) {
      yield* this.end();
      yield { next, sourceId, ...(gap && { gap }) };
    }
    for (const message of page.messages) {
      if (this.#draft && (this.#draft.writer.isFull || this.#draft.day !== dayOf(message)))
        yield* this.end();
      this.#draft ??= this.#begin(message, sourceId);
      if (this.#draft.writer.add(message)) await this.#draft.writer.drain();
    }
  }

  async *end(): AsyncGenerator<Step> {
    if (this.#draft === undefined) return;
    const { path, sourceId, first, writer } = this.#draft;
    this.#draft = undefined;
    const next = first + writer.rows;
    const reservation = { path, source_id: sourceId, first, next };
    yield { next, sourceId, file: { reservation, rows: writer.rows, bytes: await writer.end() } };
  }

  #begin(message: Message, sourceId: string): Draft {
    const { name, stream_id: streamId, rollbacks = 0 } = this.#stream;
    const { offset, timestamp } = message;
    const path = filePath({ name, streamId, rollbacks, offset, timestamp });
    const writer = new RowWriter(name, sourceId);
    return { path, sourceId, first: offset, day: dayOf(message), writer };
  }
}

/** Builds a reserved file again, with those of its messages that the stream still has. */
export async function rebuildFile(
  source: Source,
  stream: StreamPosition,
  reservation: Reservation,
): Promise<NewFile> {
  const { first } = reservation;
  const { next, sourceId } = await survivingEnd(source, stream, reservation);
  const writer = new RowWriter(stream.name, reservation.source_id);
  const range = { from: first, limit: next - first, sourceId };
  for await (const page of next > first ? pagesOf(source, stream, range) : []) {
    if (sourceOf(page) !== sourceId)
      throw new StreamProblem('it was restored during the run; run again');
    for (const message of page.messages)
      if (message.offset < next && writer.add(message)) await writer.drain();
    if (page.next >= next) break;
  }
  return { reservation, rows: writer.rows, bytes: await writer.end() };
}

/** After a restore, the offsets from its point on name other messages than those that were reserved. */
async function survivingEnd(
  source: Source,
  stream: StreamPosition,
  { next, source_id: sourceId }: Reservation,
): Promise<Step> {
  try {
    for await (const page of pagesOf(source, stream, { from: next, sourceId, limit: 1 }))
      return { next, sourceId: sourceOf(page) };
    return { next, sourceId };
  } catch (error) {
    return rollbackIn(error);
  }
}

/** Throws any other error again. */
function rollbackIn(error: unknown): Step {
  if (!(error instanceof ClientError && error.code === 'stream_restored')) throw error;
  const { next, source_id: sourceId } = asFields(error.details);
  if (typeof next !== 'number' || typeof sourceId !== 'string') throw error;
  return { next, sourceId, isRollback: true };
}

function pagesOf(
  { client, signal }: Source,
  { name, stream_id: ifStreamId }: StreamPosition,
  range: Pick<ReadOptions, 'from' | 'sourceId' | 'limit'>,
): AsyncIterable<Page> {
  // Each page states its own gap.
  const guards = { ifStreamId, onFuture: 'error', onGap() {} } as const;
  return client.pages({ stream: name, ...range, ...guards, pageBytes: PAGE_BYTES, signal });
}

function sourceOf({ sourceId, streamId }: Page): string {
  return sourceId ?? streamId;
}

function dayOf({ timestamp }: Message): number {
  return Math.floor(timestamp / DAY_MS);
}
