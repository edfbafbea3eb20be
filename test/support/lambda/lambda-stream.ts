/**
 * Mimics the runtime's response stream. It is not a `Writable`. The head is sent with the first write, so ending
 * without a write loses it. Chunks other than strings, `Buffer` and plain `Uint8Array` are serialised as JSON.
 */
import type { ServerResponse } from 'node:http';
import type {
  ResponseHead,
  ResponseStream,
} from '../../../lib/protocols/http/lambda/streamed-response.ts';

export interface RuntimeStream extends ResponseStream {
  readonly writableEnded: boolean;
  destroy(): unknown;
}

const HEADS = new WeakMap<ResponseStream, ResponseHead>();

export const HttpResponseStream = {
  from(stream: ResponseStream, head: ResponseHead): ResponseStream {
    HEADS.set(stream, JSON.parse(JSON.stringify(head)));
    return stream;
  },
};

export function createRuntimeStream(outgoing: ServerResponse): RuntimeStream {
  function begin(head: ResponseHead): void {
    if (outgoing.headersSent) return;
    outgoing.writeHead(head.statusCode, head.headers);
    outgoing.flushHeaders();
  }
  const stream: RuntimeStream = {
    get destroyed() {
      return outgoing.destroyed;
    },
    get writableEnded() {
      return outgoing.writableEnded;
    },
    write(piece) {
      begin(HEADS.get(stream) ?? WITHOUT_HEAD);
      return outgoing.write(isTaken(piece) ? piece : JSON.stringify(piece));
    },
    end() {
      begin(WITHOUT_HEAD);
      outgoing.end();
    },
    destroy: () => outgoing.destroy(),
    on: (event, listener) => outgoing.on(event, listener),
    once: (event, listener) => outgoing.once(event, listener),
    off: (event, listener) => outgoing.off(event, listener),
  };
  return stream;
}

const WITHOUT_HEAD: ResponseHead = {
  statusCode: 200,
  headers: { 'content-type': 'application/octet-stream' },
};

function isTaken(piece: Uint8Array | string): boolean {
  return typeof piece === 'string' || Buffer.isBuffer(piece) || piece.constructor === Uint8Array;
}
