/**
 * A streaming body, produced on demand: a slow reader applies backpressure and a disconnect cancels the work
 * (SPEC LR5). Servers write the pieces directly, bypassing web streams.
 */
import type { ServerResponse } from 'node:http';
import { linkAbort } from '../../wire/linked-abort.ts';
import type { ResponseHeaders } from '../shared/response.ts';

/**
 * The bytes of one event. Small events are latin1 strings, which a socket sends without a buffer. A buffer per follower
 * would cause a full garbage collection every few seconds.
 */
export type EventBytes = string | readonly Uint8Array[];

/** The next write must wait for a returned promise. */
export type WriteEvent = (event: EventBytes) => Promise<void> | undefined;

export interface LiveBody {
  readonly headers: ResponseHeaders;
  readonly closing: AbortSignal;
  /** Resolves when the body is complete. The signal aborts on disconnect or shutdown. */
  run(signal: AbortSignal, write: WriteEvent): Promise<void>;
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
    await writeLivePieces(outgoing, body, (event) => writeEvent(outgoing, event));
    outgoing.end();
  } catch {
    outgoing.destroy();
  }
}

/**
 * Frames a small event as one HTTP chunk and writes it to the socket at once. `outgoing.write` would queue four
 * writes for the next tick, which costs as much as the system call.
 */
function writeEvent(outgoing: ServerResponse, event: EventBytes): Promise<void> | undefined {
  const { socket, chunkedEncoding } = outgoing;
  if (typeof event !== 'string' || event === '' || socket === null || !chunkedEncoding)
    return writeAll(outgoing, event) ? undefined : drained(outgoing);
  const chunk = `${event.length.toString(16)}\r\n${event}\r\n`;
  return socket.write(chunk, 'latin1') ? undefined : drained(socket);
}

export function toPieces(event: EventBytes): readonly Uint8Array[] {
  return typeof event === 'string' ? [Buffer.from(event, 'latin1')] : event;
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
export function writeAll(outgoing: PieceSink, event: EventBytes): boolean {
  let hasRoom = true;
  for (const piece of toPieces(event)) hasRoom = outgoing.write(piece);
  return hasRoom;
}

/** Runs the body until it ends or `outgoing` closes. Rejects as the body does. */
export async function writeLivePieces(
  outgoing: PieceSink,
  body: LiveBody,
  write: WriteEvent,
): Promise<void> {
  if (outgoing.destroyed) return;
  const lifetime = linkAbort(body.closing);
  outgoing.once('close', lifetime.end);
  try {
    await body.run(lifetime.signal, (event) => (outgoing.destroyed ? undefined : write(event)));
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
    const write: WriteEvent = (event) =>
      isCancelled
        ? undefined
        : new Promise((resolve) => {
            resume = resolve;
            for (const piece of toPieces(event)) controller.enqueue(piece);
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
