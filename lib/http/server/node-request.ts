/** Reads the headers and body of a request directly from Node's, which costs a fraction of doing so through `Request`. */
import type { IncomingMessage } from 'node:http';
import type { PlainRequest, RequestHeaders } from '../body/read-body.ts';

export class NodeRequest implements PlainRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: RequestHeaders;
  readonly #request: Request;
  readonly #incoming: IncomingMessage;

  constructor(request: Request, incoming: IncomingMessage) {
    this.method = request.method;
    this.url = request.url;
    this.headers = new NodeHeaders(incoming.rawHeaders);
    this.#request = request;
    this.#incoming = incoming;
  }

  get signal(): AbortSignal {
    return this.#request.signal;
  }

  get body(): PlainRequest['body'] {
    return this.#request.body;
  }

  bytes(): Uint8Array | Promise<Uint8Array> {
    const incoming = this.#incoming;
    const { readableLength } = incoming;
    if (readableLength > 0 && `${readableLength}` === this.headers.get('content-length')) {
      const body = incoming.read(readableLength);
      // Lets the stream end.
      incoming.resume();
      if (body) return body;
    }
    return new Promise((resolve, reject) => {
      const parts: Buffer[] = [];
      const add = (part: Buffer) => parts.push(part);
      const close = () => reject(new Error('the upload was aborted'));
      if (incoming.destroyed) close();
      incoming.on('data', add).on('close', close);
      incoming.once('end', () => {
        // The connection keeps its last request, whose listeners would keep the body.
        incoming.off('data', add).off('close', close);
        resolve(Buffer.concat(parts));
      });
    });
  }
}

/** Joins repeated headers as `Headers` does. Node's own object would drop a second `Authorization` or `Content-Type`. */
class NodeHeaders implements RequestHeaders {
  readonly #values = new Map<string, string>();

  constructor(raw: readonly string[]) {
    for (let at = 0; at < raw.length; at += 2) {
      const [name, value = ''] = [raw[at]?.toLowerCase() ?? '', raw[at + 1]];
      const earlier = this.#values.get(name);
      this.#values.set(name, earlier === undefined ? value : `${earlier}, ${value}`);
    }
  }

  get(name: string): string | null {
    return this.#values.get(name) ?? null;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  keys(): Iterable<string> {
    return this.#values.keys();
  }
}
