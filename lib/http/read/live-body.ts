/**
 * A streaming body, produced on demand: a slow reader applies backpressure and a disconnect cancels the work
 * (SPEC LR5). Servers write the pieces directly, bypassing web streams.
 */
import type { ServerResponse } from 'node:http';
import { linkAbort } from '../../wire/linked-abort.ts';
import type { ResponseHeaders } from '../shared/response.ts';

/** Writes the pieces of one event. The next write must wait for a returned promise. */
export type WritePieces = (pieces: readonly Uint8Array[]) => Promise<void> | undefined;

export interface LiveBody {
  readonly headers: ResponseHeaders;
  readonly closing: AbortSignal;
  /** Resolves when the body is complete. The signal aborts on disconnect or shutdown. */
  run(signal: AbortSignal, write: WritePieces): Promise<void>;
}

const LIVE_OF = new WeakMap<Response, LiveBody>();

export function liveResponse(body: LiveBody): Response {
  const response = new Response(streamOf(body), { headers: body.headers });
  LIVE_OF.set(response, body);
  return response;
}

export function liveBodyOf(response: Response): LiveBody | undefined {
  return LIVE_OF.get(response);
}

/** Never rejects; an error destroys the connection. */
export async function writeLive(outgoing: ServerResponse, body: LiveBody): Promise<void> {
  outgoing.writeHead(200, body.headers);
  outgoing.flushHeaders();
  try {
    await writeLivePieces(outgoing, body, (pieces) => writeEvent(outgoing, pieces));
    outgoing.end();
  } catch {
    outgoing.destroy();
  }
}

/** Larger events are cheaper to send in pieces than to copy. */
const COPIED_BYTES_MAX = 16 * 1024;
const CRLF = Buffer.from('\r\n');

/**
 * Frames a small event as one HTTP chunk and writes it to the socket at once. `outgoing.write` would queue four
 * writes per piece for the next tick, which costs as much as the system call.
 */
function writeEvent(
  outgoing: ServerResponse,
  pieces: readonly Uint8Array[],
): Promise<void> | undefined {
  const { socket, chunkedEncoding } = outgoing;
  let size = 0;
  for (const { length } of pieces) size += length;
  if (socket === null || !chunkedEncoding || size === 0 || size > COPIED_BYTES_MAX)
    return writeAll(outgoing, pieces) ? undefined : drained(outgoing);

  const head = `${size.toString(16)}\r\n`;
  const chunk = Buffer.allocUnsafe(head.length + size + CRLF.length);
  let position = chunk.write(head, 'latin1');
  for (const piece of pieces) {
    chunk.set(piece, position);
    position += piece.length;
  }
  chunk.set(CRLF, position);
  return socket.write(chunk) ? undefined : drained(socket);
}

/** A Node response or a Lambda response stream. */
export interface PieceSink {
  readonly destroyed: boolean;
  /** False means wait for `drain`. */
  write(piece: Uint8Array): boolean;
  end(): unknown;
  once(event: 'drain' | 'close', listener: () => void): unknown;
  off(event: 'drain' | 'close', listener: () => void): unknown;
}

/** False means wait for `drain`. */
export function writeAll(outgoing: PieceSink, pieces: readonly Uint8Array[]): boolean {
  let hasRoom = true;
  for (const piece of pieces) hasRoom = outgoing.write(piece);
  return hasRoom;
}

/** Runs the body until it ends or `outgoing` closes. Rejects as the body does. */
export async function writeLivePieces(
  outgoing: PieceSink,
  body: LiveBody,
  write: WritePieces,
): Promise<void> {
  if (outgoing.destroyed) return;
  const lifetime = linkAbort(body.closing);
  outgoing.once('close', lifetime.end);
  try {
    await body.run(lifetime.signal, (pieces) => (outgoing.destroyed ? undefined : write(pieces)));
  } finally {
    lifetime.end();
  }
}

export function drained(outgoing: PieceSink): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      outgoing.off('drain', end);
      outgoing.off('close', end);
      resolve();
    };
    if (outgoing.destroyed) {
      resolve();
      return;
    }
    outgoing.once('drain', end);
    outgoing.once('close', end);
  });
}

/** Fallback for callers that read the `Response`. Allocates nothing before the first pull. */
function streamOf(body: LiveBody): ReadableStream<Uint8Array> {
  let live: { readonly end: () => void; readonly done: Promise<void> } | undefined;
  let isCancelled = false;
  let resume = () => {};

  function begin(controller: ReadableStreamDefaultController<Uint8Array>) {
    const { signal, end } = linkAbort(body.closing);
    const write: WritePieces = (pieces) =>
      isCancelled
        ? undefined
        : new Promise((resolve) => {
            resume = resolve;
            for (const piece of pieces) controller.enqueue(piece);
          });
    const close = () => (isCancelled ? undefined : controller.close());
    const done = body
      .run(signal, write)
      .finally(end)
      .then(close, (error) => controller.error(error));
    return { end, done };
  }

  return new ReadableStream<Uint8Array>(
    {
      pull(controller) {
        resume();
        live ??= begin(controller);
      },
      async cancel() {
        isCancelled = true;
        live?.end();
        resume();
        await live?.done;
      },
    },
    { highWaterMark: 0 },
  );
}
