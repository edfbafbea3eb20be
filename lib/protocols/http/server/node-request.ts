/** Presents Node's request to the routes, which costs a fraction of building a `Request`. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { PlainRequest, RequestHeaders } from '../body/read-body.ts';

/** Parsing would leave such a target as it is. */
const PLAIN_TARGET = /^(?:\/[\w~-][\w%~.-]*)+(?:\?[\w%~.=&+-]*)?$/;
/** Parsing would turn it into a slash, and so address another resource. */
const BACKSLASH_IN_PATH = /^[^?]*\\/;

/** The function returns a request's URL, or undefined if that is invalid or ambiguous. */
export function createUrlParser(
  scheme: 'http' | 'https',
): (incoming: IncomingMessage) => string | undefined {
  let lastHost: string | undefined;
  let origin: string | undefined;
  return ({ url: target = '', headers: { host } }) => {
    if (host !== lastHost) {
      lastHost = host;
      origin =
        host && !/[/\\?#@%\s]/.test(host) ? URL.parse(`${scheme}://${host}`)?.origin : undefined;
    }
    return origin && resolve(target, origin);
  };
}

function resolve(target: string, origin: string): string | undefined {
  if (PLAIN_TARGET.test(target)) return origin + target;
  if (BACKSLASH_IN_PATH.test(target)) return undefined;
  if (target.startsWith('/')) return URL.parse(origin + target)?.href;
  // An absolute target must match `Host`, or it would bypass the host check (SPEC A6).
  const url = /^https?:\/\//.test(target) ? URL.parse(target) : null;
  return url?.host === new URL(origin).host ? url.href : undefined;
}

export class NodeRequest implements PlainRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: RequestHeaders;
  readonly #incoming: IncomingMessage;
  readonly #outgoing: ServerResponse;
  #signal: AbortSignal | undefined;

  constructor(url: string, incoming: IncomingMessage, outgoing: ServerResponse) {
    this.method = incoming.method ?? 'GET';
    this.url = url;
    this.headers = new NodeHeaders(incoming.rawHeaders);
    this.#incoming = incoming;
    this.#outgoing = outgoing;
  }

  /** Aborts if the connection closes before the response is sent. */
  get signal(): AbortSignal {
    if (this.#signal) return this.#signal;
    const [gone, outgoing] = [new AbortController(), this.#outgoing];
    const close = () => outgoing.writableFinished || gone.abort();
    if (outgoing.destroyed) close();
    else outgoing.once('close', close);
    this.#signal = gone.signal;
    return gone.signal;
  }

  get body(): PlainRequest['body'] {
    // A reader that stops early still sends a response.
    return this.#incoming.iterator({ destroyOnReturn: false });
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
export class NodeHeaders implements RequestHeaders {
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
