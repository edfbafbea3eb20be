/** Encodes server-sent events (SPEC LR3). Bodies with line breaks use base64, so they cannot inject events. */

import type { StoredChunk } from '../../ports/log-store.ts';
import type { FollowEvent, Progress } from '../../services/read/follow-stream.ts';
import { ByteWriter } from './byte-writer.ts';
import { type BodyEncoding, writeChunkMessages } from './message-json.ts';
import { serializeGap } from './page-response.ts';

/** Smaller events are joined into one piece. Larger ones would cost too much to copy. */
const SHARED_FROM_BYTES = 32 * 1024;

const BATCH_START = ascii('event: batch\ndata: {"messages":[');
const COMMA = ascii(',');

export type SentEvent = Exclude<FollowEvent, { kind: 'advance' }>;

/** Returns pieces, so that followers can share everything after the id. */
export function encodeEvent(event: SentEvent, streamId: string, encoding: BodyEncoding): Piece[] {
  const id = idLine(event.progress, streamId);
  switch (event.kind) {
    case 'batch':
      return [ascii(id), ...sharedPieces(event, encoding)];
    case 'ping':
      return [ascii(`${id}event: ping\ndata: {"next":${event.next},"tail":${event.tail}}\n\n`)];
    case 'gap':
      return [ascii(`${id}event: gap\ndata: ${JSON.stringify(serializeGap(event.gap))}\n\n`)];
  }
}

export type Piece = Uint8Array<ArrayBuffer>;
type Batch = Extract<FollowEvent, { kind: 'batch' }>;

/** Followers that share a read get the same array of chunks, and with it the same `next` and `tail`. */
const BATCHES = new WeakMap<Batch['chunks'], ByEncoding<readonly Piece[]>>();

function sharedPieces(batch: Batch, encoding: BodyEncoding): readonly Piece[] {
  const cached = cacheEntry(BATCHES, batch.chunks);
  const name = encodingName(encoding);
  cached[name] ??= encodeBatch(batch, encoding);
  return cached[name];
}

function encodeBatch({ chunks, next, tail }: Batch, encoding: BodyEncoding): Piece[] {
  const pieces = chunks.flatMap((chunk, index) => [
    index === 0 ? BATCH_START : COMMA,
    renderedMessages(chunk, encoding),
  ]);
  pieces.push(ascii(`],"next":${next},"tail":${tail}}\n\n`));
  const size = pieces.reduce((sum, { length }) => sum + length, 0);
  return size >= SHARED_FROM_BYTES ? pieces : [Buffer.concat(pieces, size)];
}

function ascii(text: string): Piece {
  return Buffer.from(text, 'latin1');
}

export function encodeErrorEvent(
  progress: Required<EventPosition>,
  problem: object,
): Uint8Array<ArrayBuffer> {
  const writer = new ByteWriter();
  writer.ascii(`${idLine(progress, progress.streamId)}event: error\ndata: `);
  writer.utf8(JSON.stringify(problem));
  writer.ascii('\n\n');
  return writer.finish();
}

/** EventSource reconnects after any end, so a completed read postpones that by a day (SPEC IN9). */
export function encodeDone(position: Required<EventPosition>, isComplete: boolean): Piece {
  const retry = isComplete ? 'retry: 86400000\n' : '';
  return ascii(`${idLine(position, position.streamId)}${retry}data: [DONE]\n\n`);
}

export interface EventPosition extends Progress {
  /** Keeps a resume from continuing in a recreated stream. Absent in ids issued by version 0.1. */
  readonly streamId?: string;
}

function idLine({ covered, count, bytes }: Progress, streamId: string): string {
  return `id: ${covered},${count},${bytes},${streamId}\n`;
}

/** Undefined for a malformed id. */
export function parseEventId(text: string): EventPosition | undefined {
  const match = /^(-1|[0-9]{1,16}),([0-9]{1,16}),([0-9]{1,16})(?:,([0-9a-f]{32}))?$/.exec(
    text.trim(),
  );
  if (match === null) return undefined;
  const [covered = 0, count = 0, bytes = 0] = match.slice(1).map(Number);
  const isExact = [covered, count, bytes].every(Number.isSafeInteger);
  return isExact && covered < Number.MAX_SAFE_INTEGER
    ? { covered, count, bytes, ...(match[4] && { streamId: match[4] }) }
    : undefined;
}

type ByEncoding<Value> = { [Name in ReturnType<typeof encodingName>]?: Value };

function encodingName({ base64, parsed }: BodyEncoding) {
  return (base64 && 'base64') || (parsed && 'parsed') || 'plain';
}

function cacheEntry<Key extends object, Value>(
  cache: WeakMap<Key, ByEncoding<Value>>,
  key: Key,
): ByEncoding<Value> {
  const entry = cache.get(key) ?? {};
  cache.set(key, entry);
  return entry;
}

const RENDERED = new WeakMap<StoredChunk, ByEncoding<Piece>>();

/** `{…},{…}` on one line. Cached per chunk, because followers that read separately still share chunks. */
function renderedMessages(chunk: StoredChunk, encoding: BodyEncoding): Piece {
  const cached = cacheEntry(RENDERED, chunk);
  const name = encodingName(encoding);
  cached[name] ??= render(chunk, encoding);
  return cached[name];
}

function render(chunk: StoredChunk, encoding: BodyEncoding): Uint8Array<ArrayBuffer> {
  const writer = new ByteWriter();
  const separate = () => writer.ascii(',');
  writeChunkMessages(writer, chunk, { form: { ...encoding, oneLine: true }, separate });
  // Copy, because the writer's buffer may be twice as large.
  return writer.finish().slice();
}
