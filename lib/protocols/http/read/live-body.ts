/**
 * A streaming body, produced on demand: a slow reader applies backpressure and a disconnect cancels the work
 * (SPEC LR5).
 */
import type { ServerResponse } from 'node:http';
import { linkAbort } from '../../../wire/linked-abort.ts';
import type { EventBytes, LiveBody, WriteEvent } from '../shared/response.ts';

/** After this much silence, TCP checks that the reader's machine is still there. */
const PROBE_AFTER_MS = 60_000;

/** Call after `writeHead`. Never rejects; an error destroys the connection. */
export async function writeLive(outgoing: ServerResponse, body: LiveBody): Promise<void> {
  outgoing.flushHeaders();
  keepOpenWhileQuiet(outgoing);
  try {
    await writeLivePieces(outgoing, body, (event) =>
      writeAll(outgoing, event) ? undefined : drained(outgoing),
    );
    outgoing.end();
  } catch {
    outgoing.destroy();
  }
}

/** Lines have no pings. With a listener, the server's idle timeout no longer destroys the socket itself (SPEC LR30). */
function keepOpenWhileQuiet(outgoing: ServerResponse): void {
  outgoing.req.socket.setKeepAlive(true, PROBE_AFTER_MS);
  outgoing.on('timeout', () => {
    if (outgoing.writableLength > 0) outgoing.destroy();
  });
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
